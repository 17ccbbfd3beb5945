/** Which measurements make a disk slow. */
import { expect, test } from 'vitest'
import { systemClock } from '../../../../src/base/time/clock.js'
import { DiskSpeeds } from '../../../../src/services/snapshots/model/disk-speeds.js'
import { startDiskTime } from '../../../../src/services/snapshots/replication/disk-time.js'

function disksOf(members: number) {
  const speeds = new DiskSpeeds()
  let nowMs = 0
  /** Stores `count` saves that take these times on each disk, and returns the speed of `a`. */
  const save = (count: number, times: Record<string, number>, gapMs = 1000) => {
    const fastestMs = Math.min(...Object.values(times))
    for (let left = count; left > 0; left--) {
      nowMs += gapMs
      for (const [uid, ms] of Object.entries(times))
        speeds.record(uid, nowMs, { diskMs: ms, totalMs: ms, fastestMs })
    }
    return speeds.speedOf('a', nowMs, members)
  }
  return save
}

const FAST = { a: 2, b: 2, c: 2 }
const SLOW = { ...FAST, a: 300 }

test('a disk is slow after three slow periods, and normal after five others', () => {
  const save = disksOf(3)
  expect([save(5, FAST), save(2, SLOW), save(1, SLOW)]).toEqual(['normal', 'unsteady', 'slow'])
  expect([save(4, FAST), save(1, FAST)]).toEqual(['recovering', 'normal'])
})

test('one spike does not make a disk slow, however many writes it delays', () => {
  const save = disksOf(3)
  save(5, FAST)
  expect([save(900, { ...FAST, a: 900 }, 1), save(1, FAST), save(1, FAST)]).not.toContain('slow')
})

test('a few milliseconds do not count, whatever their ratio', () => {
  expect(disksOf(3)(9, { a: 25, b: 0, c: 0 })).toBe('normal')
})

test('the holders of a large state are not slow beside those of small ones', () => {
  const save = disksOf(9)
  save(5, { d: 2, e: 2, f: 2, g: 2, h: 2, i: 2 })
  expect(save(9, { a: 900, b: 700, c: 800 })).toBe('normal')
})

test.each([
  [2, 'slow'],
  [300, 'normal'],
])('two slow disks of three are judged by replacements that take %i ms', (ms, speed) => {
  const save = disksOf(9)
  expect(save(5, { a: 300, b: 300, c: 2 })).toBe('suspect')
  expect(save(1, { c: 2, d: ms, e: ms })).toBe(speed)
})

test('a disk that was slow long ago sets no standard', () => {
  const save = disksOf(5)
  save(5, { b: 300, c: 300, d: 300, e: 300 })
  expect([save(9, SLOW), save(300, SLOW)]).toEqual(['normal', 'slow'])
})

test('a blocked event loop adds no disk time', () => {
  const diskTime = startDiskTime(systemClock)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
  expect(diskTime()).toBe(0)
})
