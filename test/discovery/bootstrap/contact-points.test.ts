/** Back-off, dial limits and list changes of contact points. */
import { expect, it } from 'vitest'
import type { ContactAnswer } from '../../../src/discovery/bootstrap/contact.js'
import { type ContactPoint, ContactPoints } from '../../../src/discovery/bootstrap/contact-points.js'
import { BOOTSTRAP_LIMITS } from '../../../src/discovery/bootstrap/limits.js'
import { uidOf } from '../../support/members.js'

const at = (number: number) => ({ host: `10.0.0.${number}`, port: 7626 })
const times = { probeIntervalMs: 1000, probeTimeoutMs: 3000, random: () => 1 }
const answerOf = (number: number): ContactAnswer => ({
  ...{ cluster: 'w', uid: uidOf(number), nodeId: `n${number}`, address: at(number) },
  ...{ members: [], mayFound: true },
})

function pointsOf(count: number): { points: ContactPoints; all: readonly ContactPoint[] } {
  const points = new ContactPoints(times)
  points.replace(
    Array.from({ length: count }, (_, i) => at(i + 1)),
    0,
  )
  return { points, all: points.all() }
}

it('backs off after failures, and resets the back-off after an answer', () => {
  const { points, all } = pointsOf(1)
  const [point] = all as [ContactPoint]
  let nowMs = 0
  for (const _ of [1, 2]) {
    const pauses: number[] = []
    for (let failure = 0; failure < 9; failure += 1) {
      points.asked(point, nowMs)
      expect(points.due(nowMs)).toEqual([])
      points.failed(point, 'refused', nowMs)
      pauses.push(point.dueMs - nowMs)
      nowMs = point.dueMs
    }
    expect(pauses.slice(0, 4)).toEqual([1000, 2000, 4000, 8000])
    expect(pauses.at(-1)).toBe(BOOTSTRAP_LIMITS.backoffMaxMs)
    expect(points.silent(nowMs)).toEqual([point])
    points.asked(point, nowMs)
    points.answered(point, answerOf(1), nowMs)
    expect([point.dueMs - nowMs, point.fault, points.silent(nowMs)]).toEqual([1200, '', []])
    nowMs = point.dueMs
  }
})

it('limits concurrent dials', () => {
  const { dialsMax } = BOOTSTRAP_LIMITS
  const { points, all } = pointsOf(dialsMax + 5)
  const due = points.due(0)
  expect(due).toHaveLength(dialsMax)
  for (const point of due) points.asked(point, 0)
  for (const [done, point] of due.slice(0, 4).entries()) {
    expect([points.due(0), points.nextDueMs() > 0]).toEqual([[], true])
    if (done % 2 === 0) points.failed(point, 'refused', 0)
    else points.answered(point, answerOf(done), 0)
    const [next] = points.due(0)
    expect(next).toBe(all[dialsMax + done])
    points.asked(next!, 0)
  }
})

it('drops a contact point that discovery no longer lists, and reports each change', () => {
  const { points, all } = pointsOf(3)
  expect(points.replace([at(1)], 1)).toEqual({ gone: all.slice(1), hasChanged: true })
  expect(points.replace([at(1)], 2)).toEqual({ gone: [], hasChanged: false })
  expect(points.replace([at(1), at(2)], 6000).hasChanged).toBe(true)
  expect(points.get(at(2))).toMatchObject({ failures: 0, dueMs: 6000 })
})
