/** The choice of neighbours, and the anti-entropy schedule. */
import { expect, it } from 'vitest'
import { ringPosition } from '../../../src/base/hash.js'
import { neighboursOf } from '../../../src/services/directory/replica.js'
import { SyncSchedule } from '../../../src/services/directory/sync-schedule.js'
import { uidOf } from '../../support/members.js'

it.each([9, 10, 40])(
  'of %i members: all others up to eight, else those on either side on four rings',
  (count) => {
    const all = Array.from({ length: count }, (_, at) => uidOf(at + 1))
    const rings = [0, 1, 2, 3].map((ring) =>
      all.toSorted((a, b) => ringPosition(a, ring) - ringPosition(b, ring)),
    )
    for (const self of all) {
      const others = all.filter((uid) => uid !== self)
      const beside = rings.flatMap((ring) =>
        [-1, 1].map((step) => ring.at((ring.indexOf(self) + step) % count)),
      )
      expect(neighboursOf(self, others).all).toEqual(new Set(count === 9 ? others : beside))
    }
  },
)

it('continuous changes delay a comparison by at most five seconds', () => {
  const edges = new SyncSchedule(() => 0.5)
  edges.replace(new Set(['a']), 0)
  const deadlines = [1000, 4000, 6000].map((nowMs) => {
    edges.changed(true, nowMs)
    return edges.nextDeadline()
  })
  expect(deadlines).toEqual([2500, 5000, 6000])
})

it('a new neighbour is asked at once, and the others as before', () => {
  const edges = new SyncSchedule(() => 0.5)
  edges.replace(new Set('ab'), 0)
  edges.due(0)
  for (const uid of 'bx') edges.agrees(uid)
  edges.replace(new Set('abc'), 10)
  expect([edges.nextDeadline(), edges.due(10), edges.nextDeadline(), edges.due(1499)]).toEqual([
    10,
    ['c'],
    1500,
    [],
  ])
})

it('continuous changes cause one comparison every five seconds', () => {
  const edges = new SyncSchedule(() => 0.5)
  edges.replace(new Set(['a']), 0)
  const times = Array.from({ length: 120 }, (_, i) => 100 * i).filter((nowMs) => {
    edges.changed(true, nowMs)
    return edges.due(nowMs).length > 0
  })
  expect(times).toEqual([5000, 10_000])
})

it('a shared list that includes the node itself gives the same neighbours', () => {
  const all = Array.from({ length: 200 }, (_, i) => (i + 1).toString(16).padStart(16, '0'))
  for (const [at, self] of all.entries()) {
    const others = all.toSpliced(at, 1)
    expect(neighboursOf(self, others, all)).toEqual(neighboursOf(self, others))
  }
})
