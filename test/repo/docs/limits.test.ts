/** Checks the documented membership limits against the code, and the README against the guarantees. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { CORE_LIMITS } from '../../../src/membership/model/limits.js'
import { ROOT } from '../source/tree.js'

const SIZES: Readonly<Record<string, number>> = {
  'members of a cluster': CORE_LIMITS.membersMax,
  seeds: CORE_LIMITS.seedsMax,
  'roles of a member': CORE_LIMITS.rolesPerMemberMax,
  'metadata of a member': CORE_LIMITS.metadataBytesMax,
  'metadata pairs of a member': CORE_LIMITS.metadataPairsMax,
  'a metadata key': CORE_LIMITS.metadataKeyBytesMax,
  'a metadata value': CORE_LIMITS.metadataValueBytesMax,
  'a broadcast': CORE_LIMITS.broadcastBytesMax,
  'broadcasts of a member in ten seconds': CORE_LIMITS.broadcastsMax,
}

it('has the bounds of membership', () => {
  const page = readFileSync(join(ROOT, 'docs/reference/limits.md'), 'utf8')
  const written = [...page.matchAll(/^\| ([a-z ]+) \| ([\d,]+)(?: bytes)? \|$/gm)].map(([, what, size]) => [
    what,
    Number(size!.replaceAll(',', '')),
  ])
  expect(Object.fromEntries(written)).toEqual(SIZES)
})

it("the README's failover time is that of the guarantees", () => {
  const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')
  const row = /^\| The owner is silent.*\| (\d+ s) \| \d+ s \|$/m
  const [, byDefault] = row.exec(read('docs/guarantees.md'))!
  expect(read('README.md')).toContain(`[within ${byDefault}](docs/guarantees.md#failover-times)`)
})
