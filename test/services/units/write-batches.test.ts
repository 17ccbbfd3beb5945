/** Which writes of a node begin together. */
import { expect, test } from 'vitest'
import { VirtualClock } from '../../../src/base/time/virtual-clock.js'
import { WriteBatches } from '../../../src/services/units/lifecycle/write-batches.js'
import { UNIT_LIMITS } from '../../../src/services/units/limits.js'
import { settled } from './scripted-node.js'

function batchesOf() {
  const clock = new VirtualClock()
  const batches = new WriteBatches(clock)
  const ends = new Map<string, () => void>()
  /** Adds a write for each letter, and returns those that have begun. A capital has nothing to write. */
  const add = async (names: string) => {
    for (const name of names)
      batches.add((onEnd) => {
        ends.set(name, onEnd)
        return name >= 'a'
      })
    await settled()
    return [...ends.keys()].join('')
  }
  return { clock, batches, add, end: (name: string) => ends.get(name)!() }
}

test('a few slow writes delay no other', async () => {
  const { add, end, clock } = batchesOf()
  await add('abXY')
  end('X')
  expect([await add('c'), clock.nextEventMs()]).toEqual(['abXYc', undefined])
})

test('after a larger batch, the next waits for its first write that ends', async () => {
  const { add, end } = batchesOf()
  await add('abc')
  expect([await add('d'), await add('ef')]).toEqual(['abc', 'abc'])
  end('b')
  expect(await add('')).toBe('abcdef')
  end('a')
  expect(await add('g')).toBe('abcdef')
})

test('a batch that hangs delays the next only briefly', async () => {
  const { add, clock } = batchesOf()
  await add('abc')
  await add('d')
  clock.runFor(UNIT_LIMITS.batchWaitMs)
  expect(await add('')).toBe('abcd')
})

test('a batch that has ended leaves no timer', async () => {
  const { add, end, clock } = batchesOf()
  await add('abc')
  end('a')
  expect(clock.nextEventMs()).toBeUndefined()
})

test('a batch sets no timer if the next one is already due', async () => {
  const { add, batches, clock } = batchesOf()
  batches.add(() => {
    void add('d')
    return false
  })
  await add('abc')
  expect([await add(''), clock.nextEventMs()]).toEqual(['abcd', undefined])
})

test('under load, the next batch gathers the writes that follow the responses', async () => {
  const { add, end, clock } = batchesOf()
  await add('abcde')
  await add('fgh')
  for (const name of 'ab') end(name)
  expect(await add('i')).toBe('abcde')
  clock.runFor(UNIT_LIMITS.gatherMs)
  expect(await add('')).toBe('abcdefghi')
})

test('writes that end while the next batch gathers do not extend that time', async () => {
  const { add, end, clock } = batchesOf()
  await add('abcdefgh')
  await add('i')
  for (const name of 'ab') {
    end(name)
    clock.runFor(UNIT_LIMITS.gatherMs / 2)
  }
  expect([await add(''), clock.nextEventMs()]).toEqual(['abcdefghi', undefined])
})

test.each([
  ['as soon as it has its usual share', 'stuv', 2],
  ['after the longest wait', '', UNIT_LIMITS.gatherMaxMs],
])('under lasting load, a small batch begins %s', async (_, further, waitMs) => {
  const { add, end, clock } = batchesOf()
  for (let i = 0; i < 20; i += 1) {
    clock.runFor(UNIT_LIMITS.gatherMaxMs)
    await add('abcdefgh')
    end('a')
  }
  await add('r')
  clock.runFor(waitMs - 1)
  expect(await add(further)).toBe('abcdefgh')
  clock.runFor(1)
  expect(await add('')).toBe(`abcdefghr${further}`)
})
