import { expect, test } from 'vitest'
import { RequestRate } from '../../../src/operate/management/request-rate.js'

test('each address has its own count, which resets every second', () => {
  const rate = new RequestRate(2, 10)
  const turn = (nowMs: number) => ['a', 'a', 'a', 'b'].map((remote) => rate.admits(remote, nowMs))
  expect(turn(5000)).toEqual([true, true, false, true])
  expect(rate.admits('b', 5999)).toBe(true)
  expect(rate.admits('b', 5999)).toBe(false)
  expect(turn(6000)).toEqual([true, true, false, true])
})

test('addresses beyond the bound share one count, and those known before keep theirs', () => {
  const rate = new RequestRate(1, 2)
  const admitted = ['a', 'b', 'c', 'd', 'a', 'b'].map((remote) => rate.admits(remote, 0))
  expect(admitted).toEqual([true, true, true, false, false, false])
  expect(rate.admits('d', 1000)).toBe(true)
})
