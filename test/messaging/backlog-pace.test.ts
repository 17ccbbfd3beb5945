/** When the backlog opens, and how it adapts its batch size. */

import { describe, expect, it } from 'vitest'
import { Backlog } from '../../src/messaging/requests/backlog.js'

function paced() {
  const time = { nowMs: 1000, idleMs: 500 }
  const turns: (() => void)[] = []
  const backlog = new Backlog(() => time.nowMs, {
    idleMs: () => time.idleMs,
    nextTurn: (task) => turns.push(task),
  })
  let ran = 0
  const add = (count: number, takesMs = 0, isInTime = true) => {
    const run = () => {
      ran += 1
      time.nowMs += takesMs
      return isInTime
    }
    for (let added = 0; added < count; added += 1) backlog.add({ bytes: new Uint8Array(1), run })
  }
  /** Runs the next batch after `ms` and returns its size. */
  const turnAfter = (ms: number) => {
    ran = 0
    time.nowMs += ms
    turns.shift()!()
    return ran
  }
  return { backlog, time, add, turnAfter }
}

describe('the backlog', () => {
  it.each([
    [20, 1, 399, true],
    [19, 0, 0, false],
    [20, 2, 0, false],
    [20, 0, 400, false],
  ])('after %i ms, %i of them idle, with %i requests is open: %s', (passedMs, idleMs, requests, isOpen) => {
    const { backlog, time } = paced()
    backlog.sample(0, 0)
    time.idleMs += 900
    backlog.sample(1000, 5000)
    time.idleMs += idleMs
    backlog.sample(1000 + passedMs, 5000 + requests)
    expect(backlog.isOpen).toBe(isOpen)
  })

  it('keeps its batch size for iterations of 4 to 8 ms, and runs at least one request', () => {
    const { add, turnAfter } = paced()
    add(100)
    expect([0, 4, 8, 9, 9, 9, 9, 3].map(turnAfter)).toEqual([8, 8, 8, 4, 2, 1, 1, 2])
  })

  it('closes when empty and resets its batch size', () => {
    const { backlog, add, turnAfter } = paced()
    for (let round = 0; round < 2; round += 1) {
      backlog.isOpen = true
      add(24)
      expect([turnAfter(100), backlog.isOpen, turnAfter(0), backlog.isOpen]).toEqual([8, true, 16, false])
    }
  })

  it('ends a batch at its time limit and does not count expired requests', () => {
    const { add, turnAfter } = paced()
    add(20, 0, false)
    add(8, 2)
    expect(turnAfter(0)).toBe(22)
  })
})
