/** Which records share a commit. */
import { setImmediate } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { Deferred } from '../../../../src/base/time/deferred.js'
import { RecordGroups } from '../../../../src/services/snapshots/changes/record-groups.js'

test('records that arrive during a failing commit share the next', async () => {
  const first = new Deferred<never>()
  const groups = new RecordGroups(undefined, async (items) => (items[0] === 1 ? first.promise : items.join()))
  const results = []
  for (const item of [1, 2, 3]) {
    results.push(groups.add(item, 1).catch(() => 'failed'))
    await setImmediate()
    await setImmediate()
  }
  first.reject(new Error('full'))
  expect(await Promise.all(results)).toEqual(['failed', '2,3', '2,3'])
})

test('a lone record waits for no turn of the event loop', async () => {
  const groups = new RecordGroups({ nextTurn: () => expect.fail('it waits') }, async (items) => items)
  for (const item of [1, 2]) expect(await groups.add(item, 1)).toEqual([item])
})

test.each([
  [300, 1, [256, 44]],
  [3, 400_000, [2, 1]],
])('%i records of %i bytes form groups of %j', async (count, bytes, sizes) => {
  const groups = new RecordGroups(undefined, async ({ length }) => length)
  expect(await Promise.all(new Set(Array.from({ length: count }, () => groups.add(0, bytes))))).toEqual(sizes)
})

test('a group stays open until the later of two running commits ends', async () => {
  const slow = new Deferred<string>()
  const groups = new RecordGroups(undefined, async (items) => (items[0] === 2 ? slow.promise : items.join()))
  await Promise.race([groups.add(1, 1_000_000), groups.add(2, 1_000_000)])
  const next = groups.add(3, 1)
  await setImmediate()
  void groups.add(4, 1)
  slow.resolve('')
  expect(await next).toBe('3,4')
})
