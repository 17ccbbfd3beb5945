import { expect, test } from 'vitest'
import { WritePacer } from '../../../src/services/storage/write-pacer.js'

const delays = (pacer: WritePacer, count: number, isOverdue: boolean) =>
  Array.from({ length: count }, () => pacer.delayMs(2 ** 20, isOverdue))

test('a burst of deletions delays no write of an ordinary step', () => {
  expect(Math.max(...delays(new WritePacer(), 32, true))).toBe(0)
})

test('a long step delays writes only once garbage is overdue, gradually, and for a bounded time', () => {
  const pacer = new WritePacer()
  expect(Math.max(...delays(pacer, 1000, false))).toBe(0)
  const paced = delays(pacer, 32, true)
  expect([paced[0], paced.at(-1), pacer.isExhausted]).toEqual([1, 20, false])
  delays(pacer, 300, true)
  expect(pacer.isExhausted).toBe(true)
})
