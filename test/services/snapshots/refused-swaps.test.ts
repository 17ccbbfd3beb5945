import { expect, test } from 'vitest'
import { objectSnapshots } from '../../../src/services/snapshots/object/object-snapshots.js'
import { errorOf } from '../../support/errors.js'
import { makeObjects } from './objects.js'

const OWNER = { nodeId: 'a', uid: '0000000000000001' }

test.each([
  ['a stale etag', () => 'stale', 'refuses every conditional write'],
  ['ever new etags', (read: number) => `${read}`, 'too many concurrent updates'],
])('a claim in a store that returns %s names that cause', async (_, etagOf, text) => {
  const objects = makeObjects()
  await objectSnapshots(objects).claim('job', OWNER)
  let reads = 0
  const get = (key: string) => objects.get(key).then((found) => found && { ...found, etag: etagOf(reads++) })
  expect(await errorOf(objectSnapshots({ ...objects, get }).claim('job', OWNER))).toMatchObject({
    code: 'ERR_SKEIN_STORAGE',
    retryable: true,
    message: expect.stringContaining(text),
  })
})
