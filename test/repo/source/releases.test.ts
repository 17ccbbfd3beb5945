/** Only the readers of stored data, and the one module for the previous release, name a release of skein. */
import { expect, test } from 'vitest'
import { sourceFiles } from './tree.js'

const PREVIOUS_RELEASE = 'src/wire/previous-release.ts'

const READERS_OF_STORED_DATA: readonly string[] = [
  'src/membership/merge/cluster-identity.ts',
  'src/membership/model/settings.ts',
  'src/messaging/values/structured.ts',
  'src/services/authority/codec.ts',
  'src/services/authority/protocol/record.ts',
  'src/services/authority/protocol/record-patch.ts',
  'src/services/sessions/store.ts',
  'src/services/snapshots/object/redis-key-spaces.ts',
  'src/services/storage/held-logs.ts',
  'src/services/storage/store-files.ts',
  'src/services/units/sharding/shard-count.ts',
  'src/services/units/state-versions.ts',
  'src/services/units/state/stored-record.ts',
]

/** It names the versions of other packages. */
const OTHER_PACKAGES = 'src/integrations/frameworks/versions.ts'

const VERSION = /(?<![\d.])0\.[1-9]\d?\.\d(?!\.?\d)/
const IN_WORDS =
  /\b(earlier|older|previous|old|former)[\s*/]+releases?\b|\breleases?[\s*/]+(before|up to) \d/i
/** The commits of 0.1.0 to 0.9.0. */
const COMMIT = /9bb8f11|0aa0a70|d4e5976|ae04a1f|8bd1117|e16dd79|5dfc898|0ef30a5|33ee12b/

test('no other source file names a release', () => {
  const naming = sourceFiles('src', 'native')
    .filter(({ text }) => [VERSION, IN_WORDS, COMMIT].some((pattern) => pattern.test(text)))
    .map(({ path }) => path)
    .filter((path) => path !== OTHER_PACKAGES)
  expect(naming.toSorted()).toEqual([...READERS_OF_STORED_DATA, PREVIOUS_RELEASE].toSorted())
})
