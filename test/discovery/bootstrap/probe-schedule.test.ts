/** When each contact point is probed, and how long its answer is valid. */

import { expect, it } from 'vitest'
import { ContactPoints } from '../../../src/discovery/bootstrap/contact-points.js'
import { uidOf } from '../../support/members.js'
import { answerOf, point } from './answers.js'

function rig(count: number, probeIntervalMs = 1000) {
  const points = new ContactPoints({
    probeIntervalMs,
    probeTimeoutMs: 3000,
    random: () => 0,
  })
  points.replace(
    Array.from({ length: count }, (_, n) => point(n)),
    0,
  )
  const at = (n: number) => points.get(point(n))!
  const hear = (n: number, nowMs = 0, answer = answerOf(n)) => {
    points.asked(at(n), nowMs)
    points.answered(at(n), answer, nowMs)
  }
  return { points, at, hear }
}

it.each([
  [25, 1000],
  [50, 4000],
  [100, 8000 / 1.2],
  [250, 10_000],
  [1000, 30_000],
])('%i contact points are probed every %i ms', (count, ms) => {
  const { points } = rig(count)
  expect(points.intervalMs()).toBe(ms)
})

it('one answer per node is valid until the next is overdue or a probe fails', () => {
  const { points, at, hear } = rig(2)
  hear(0)
  hear(1, 0, answerOf(0, { mayFound: false }))
  expect([points.fresh(4000), points.silent(4000)]).toEqual([[answerOf(0)], []])
  expect([points.fresh(4001), points.silent(4001)]).toEqual([[], points.all()])
  points.failed(at(0), 'x', 1)
  expect([points.silent(1), at(0).isOpen]).toEqual([[at(0)], false])
})

it('a regular probe may be sent a tenth of an interval early', () => {
  const { points, at, hear } = rig(1)
  const isFirstDueAt = (ms: number) => points.due(ms - 1).length === 0 && points.due(ms).length === 1
  hear(0)
  points.hasten(at(0), 1000)
  expect(isFirstDueAt(900)).toBe(true)
  points.hasten(at(0), 0)
  expect(isFirstDueAt(100)).toBe(true)
  hear(0)
  points.failed(at(0), 'x', 0)
  expect(isFirstDueAt(500)).toBe(true)
  at(0).isSelf = true
  expect([points.due(9000), points.nextDueMs()]).toEqual([[], Number.POSITIVE_INFINITY])
})

it('open connections bypass the dial limit, and the most overdue probe goes first', () => {
  const { points, at, hear } = rig(10)
  hear(0)
  expect(points.due(1000)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 0].map(at))
  for (const each of points.due(0)) points.asked(each, 0)
  expect(points.nextDueMs()).toBe(1000)
  points.asked(at(0), 1000)
  points.failed(at(1), 'x', 1000)
  expect(points.due(1000)).toEqual([at(9)])
})

it('only the expected founder is probed at the full rate', () => {
  const { points, at, hear } = rig(2, 2000)
  for (const _ of [1, 2]) {
    points.expectFounder(uidOf(0))
    hear(0)
    hear(1)
    points.expectFounder(uidOf(9))
    expect([at(0).dueMs, at(1).dueMs, at(1).isOpen]).toEqual([2000, 8000, true])
    points.expectFounder(undefined)
    expect(at(1).dueMs).toBe(2000)
  }
  points.failed(at(1), 'x', 5000)
  points.expectFounder(undefined)
  expect(at(1).dueMs).toBe(6000)
})

it('caps the probe interval of long lists at 30 s', () => {
  const { points, at, hear } = rig(1000)
  points.expectFounder(uidOf(0))
  hear(1)
  points.failed(at(2), 'x', 0)
  expect([at(1), at(2)]).toMatchObject([{ dueMs: 30_000, isOpen: false, slackMs: 0 }, { dueMs: 15_000 }])
})
