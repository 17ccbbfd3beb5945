/** Which records share a commit. */
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { RecordGroups } from '../../../../src/services/snapshots/changes/record-groups.js'
import { Deferred } from '../../../../src/time/deferred.js'

test.each([
  { isSerial: true, sizes: [1, 2] },
  { isSerial: false, sizes: [1, 1, 1] },
])('records that arrive during a failing commit: %j', async ({ isSerial, sizes }) => {
  const first = new Deferred<never>()
  const committed: number[] = []
  const commit = async (records: readonly Uint8Array[]) =>
    committed.push(records.length) === 1 ? first.promise : records.map(([byte]) => byte)
  const groups = new RecordGroups(undefined, commit, isSerial)
  const results = []
  for (const byte of [1, 2, 3]) {
    results.push(groups.add(Uint8Array.of(byte)).catch(() => 'failed'))
    await setImmediate()
    await setImmediate()
  }
  first.reject(new Error('full'))
  expect(await Promise.all(results)).toEqual(['failed', 2, 3])
  expect(committed).toEqual(sizes)
})
