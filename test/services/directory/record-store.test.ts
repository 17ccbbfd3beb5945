/** The directory on a disk that is slow, or refuses. */
import { afterEach, expect, it, vi } from 'vitest'
import { RecordStore } from '../../../src/services/directory/live-directory.js'
import { isSettled, settle, turnstile } from '../sessions/promises.js'
import { MemoryPart } from '../sessions/world.js'
import { carried } from './records.js'
import { stagedNode } from './staged-node.js'

afterEach(() => void vi.restoreAllMocks())

function onSlowDisk() {
  const { clock, logger } = stagedNode()
  const writes = turnstile()
  const part = new MemoryPart()
  part.delay = writes.wait
  const store = new RecordStore(part, clock, logger)
  const note = (key: string, value = 1) => store.note(key, carried(key, value))
  return { clock, logger, part, store, note, ...writes }
}

it('changes are batched per turn, with one write at a time', async () => {
  const { store, part, note, pass, waiting } = onSlowDisk()
  const write = vi.spyOn(part, 'write')
  for (const _ of [1, 2]) {
    note('a')
    note('b')
    const first = store.stored()
    expect(await isSettled(first)).toBe(false)
    store.note('a', undefined)
    const second = store.stored()
    await settle()
    expect(waiting).toHaveLength(1)
    await pass()
    expect([await isSettled(first), await isSettled(second)]).toEqual([true, false])
    await pass()
    expect([await isSettled(second), [...part.records.keys()]]).toEqual([true, ['b']])
  }
  expect(await isSettled(store.close())).toBe(true)
  expect(write.mock.calls.map(([changes]) => changes.length)).toEqual([2, 1, 2, 1])
})

it('a failed write is retried after five seconds, and newer changes win', async () => {
  const { store, part, note, pass, waiting, clock, logger } = onSlowDisk()
  for (const round of [1, 2]) {
    part.fault = new Error('full')
    note('a', round)
    note('b', 0)
    await settle()
    note('b', round)
    await pass()
    part.fault = undefined
    note('c', round)
    clock.runFor(4999)
    await settle()
    expect(waiting).toEqual([])
    clock.runFor(1)
    await pass()
    expect(await store.load()).toEqual([...'abc'].map((key) => carried(key, round)))
    expect(logger.warn).toHaveBeenCalledTimes(round)
  }
})

it.each([true, false])('close retries once and leaves no timer (write succeeds: %s)', async (isTaken) => {
  const { store, part, note, pass, clock } = onSlowDisk()
  part.fault = new Error('full')
  note('a')
  await pass()
  if (isTaken) part.fault = undefined
  const closing = store.close()
  expect(await isSettled(closing)).toBe(false)
  await pass()
  expect([await isSettled(closing), part.records.has('a'), clock.nextEventMs()]).toEqual([
    true,
    isTaken,
    undefined,
  ])
})

it('close waits for the running write, even on a disk that keeps failing', async () => {
  const { store, part, note, pass } = onSlowDisk()
  part.fault = new Error('full')
  note('a')
  await settle()
  const closing = store.close()
  for (const isOver of [false, true]) {
    await pass()
    expect(await isSettled(closing)).toBe(isOver)
  }
})

it.each([
  [10_500, 800],
  [0, 0],
])('a tombstone ages on disk, and malformed records are logged (read at %i)', async (wallMs, ageMs) => {
  const { store, part, note, pass, logger } = onSlowDisk()
  const now = vi.spyOn(Date, 'now').mockReturnValue(10_000)
  store.note('a', carried('a', undefined, 1, 300))
  note('b')
  await pass()
  for (const [key, text] of Object.entries({ c: '[null,["c",1,"n2",null,5]]', d: '{}' }))
    part.records.set(key, Buffer.from(text))
  now.mockReturnValue(wallMs)
  expect(await store.load()).toEqual([
    carried('a', undefined, 1, ageMs),
    carried('b', 1),
    carried('c', undefined, 1, 5),
  ])
  expect(logger.warn.mock.calls).toEqual([[{ damaged: 1 }, expect.any(String)]])
})

it('stored() resolves with false when the write fails', async () => {
  const { store, part, note, pass } = onSlowDisk()
  part.fault = new Error('full')
  note('a')
  const stored = store.stored()
  await pass()
  expect([await stored, await store.stored()]).toEqual([false, false])
})
