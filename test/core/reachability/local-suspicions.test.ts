import { expect, it } from 'vitest'
import { Quarantine } from '../../../src/core/leave/quarantine.js'
import { FlapDamping } from '../../../src/core/reachability/flap-damping.js'
import { Observation } from '../../../src/core/reachability/local-suspicions.js'
import { RollCall } from '../../../src/core/reachability/roll-call.js'
import { Returns } from '../../../src/core/reachability/stale-observers.js'
import { numberOf, peer, range, Scene, type Setup, uid } from '../scene.js'

function setUp(count = 5, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const quarantine = new Quarantine(s.env)
  const eyes = new Observation(
    s.env,
    quarantine,
    new RollCall(s.env, { isLinked: () => true, returns: new Returns(s.env) }),
  )
  const step = s.stepper(() => {
    eyes.updateRows()
    eyes.reconcileWatches()
  })
  step().did()
  const rows = (ms?: number) =>
    (step(ms).state.rows.get(uid(1))?.rows ?? [])
      .map((row) => `${numberOf(row.subject)} ${row.status}`)
      .join()
  const flap = (n: number) => {
    for (const suspected of [true, false, true, false]) eyes.suspicion(uid(n), suspected, 'silence')
  }
  return { s, eyes, quarantine, step, rows, flap }
}

it('reports the most severe suspicion of a peer, and none once it recovers', () => {
  const { eyes } = setUp()
  const sights = []
  eyes.stalled(uid(2), true, 0)
  for (const [suspected, cause] of [
    [true, 'silence'],
    [true, 'gone'],
    [false, 'gone'],
  ] as const) {
    eyes.suspicion(uid(2), suspected, cause)
    sights.push(eyes.sees(uid(2)), eyes.seesGone(uid(2)))
  }
  expect(sights).toEqual(['silent', false, 'gone', true, 'stalled', false])
  eyes.stalled(uid(2), false, 0)
  expect(eyes.sees(uid(2))).toBeUndefined()
})

it('damps a flapping peer, but not one whose process was reported gone', () => {
  const { eyes, rows, flap } = setUp()
  flap(2)
  expect([rows(4999), eyes.sees(uid(2)), eyes.nextDeadline()]).toEqual(['2 unreachable', 'flapping', 5000])
  expect([rows(5000), eyes.nextDeadline()]).toEqual(['', undefined])
  eyes.suspicion(uid(2), true, 'gone')
  eyes.suspicion(uid(2), false, 'gone')
  expect(rows()).toBe('')
  flap(2)
  flap(2)
  expect(eyes.nextDeadline(), 'flaps during a hold add nothing').toBe(18_503)
  for (const atMs of [19_000, 49_000, 72_000, 102_000]) {
    expect(rows(atMs)).toBe('')
    flap(2)
  }
  expect(eyes.nextDeadline()).toBe(126_777)
  eyes.suspicion(uid(2), true, 'silence')
  expect(eyes.nextDeadline()).toBeUndefined()
})

it.each([
  [4, true],
  [5, false],
])('does not damp among %i members with dampsFlapping %s', (count, dampsFlapping) => {
  const { rows, flap } = setUp(count, { dampsFlapping })
  flap(2)
  expect(rows()).toBe('')
})

it('halves the penalty every minute after the last flap', () => {
  const damping = new FlapDamping()
  for (const _ of range(1, 4)) damping.fall(600_000)
  expect([660_000, 720_000, 780_000].map((ms) => damping.holdMs(ms))).toEqual([5000, 0, 0])
})

it.each(['leaving', 'exiting'] as const)('suspects a member that is %s only for silence', (status) => {
  const { s, eyes, rows } = setUp()
  s.move(2, status)
  eyes.suspicion(uid(2), true, 'gone')
  expect(rows()).toBe('')
  eyes.suspicion(uid(2), true, 'silence')
  expect(rows()).toBe('2 unreachable')
})

it.each([
  [0, 50],
  [100, 500],
  [9000, 10_100],
])('with %i ms of local lag, reports a stall after %i ms, and finally unreachability', (lagMs, ms) => {
  const { s, eyes, rows } = setUp()
  s.env.worstLagMs = lagMs
  s.time(10)
  eyes.stalled(uid(2), true, 10)
  expect(eyes.nextDeadline()).toBe(ms)
  expect([ms - 1, ms, 29_999].map(rows)).toEqual(['', '2 stalled', '2 stalled'])
  expect([eyes.nextDeadline(), rows(30_000)]).toEqual([30_000, '2 unreachable'])
})

it('batches stalls, and reports recoveries at once', () => {
  const { eyes, rows } = setUp()
  eyes.stalled(uid(3), true, 50)
  rows()
  eyes.stalled(uid(2), true, 50)
  expect([rows(99), eyes.nextDeadline(), rows(100)]).toEqual(['3 stalled', 100, '2 stalled,3 stalled'])
  eyes.stalled(uid(2), false, 0)
  expect(rows()).toBe('3 stalled')
})

it('batches silent peers in a large cluster, and reports crashed processes at once', () => {
  const { eyes, rows } = setUp(40, { observersMax: 40 })
  const count = (n: number, cause: 'gone' | 'silence') => {
    eyes.suspicion(uid(n), true, cause)
    return rows().split(',').length
  }
  expect([count(2, 'gone'), count(3, 'silence'), count(4, 'gone'), count(5, 'silence')]).toEqual([1, 2, 3, 3])
  expect(eyes.nextDeadline()).toBe(20)
  expect(rows(20)).toContain('5 unreachable')
})

it('opens a roll call only if a row gets worse', () => {
  const { s, eyes, rows } = setUp()
  eyes.suspicion(uid(2), true, 'silence')
  rows()
  eyes.suspicion(uid(2), false, 'silence')
  eyes.stalled(uid(2), true, 50)
  expect([rows(), s.state.rows.get(uid(1))?.rollCall]).toEqual(['2 stalled', 1])
})

it('writes quarantines to its rows, and stops watching quarantined and removed members', () => {
  const { s, eyes, quarantine, step, rows } = setUp()
  for (const n of [2, 3]) eyes.suspicion(uid(n), true, 'gone')
  step()
  quarantine.add(peer(3), 'operator')
  expect(step().did()).toEqual(['quarantine 3', 'unwatch 3'])
  expect(s.state.rows.get(uid(1))?.rows).toMatchObject([{ quarantine: 'none' }, { quarantine: 'operator' }])
  s.remove(2)
  s.remove(3)
  expect([rows(), s.did(), eyes.sees(uid(2)), eyes.isWatching(uid(2))]).toEqual([
    '',
    ['unwatch 2'],
    undefined,
    false,
  ])
})

it('keeps watching a suspect that the overlay no longer assigns to it', () => {
  const { s, eyes, step, flap } = setUp(6)
  flap(2)
  eyes.suspicion(uid(3), true, 'gone')
  eyes.suspicion(uid(4), true, 'silence')
  eyes.stalled(uid(5), true, 0)
  s.remove(1)
  expect(step().did()).toEqual(['unwatch 6'])
})

it('watches past stalled members while they are few', () => {
  const { s, eyes, step } = setUp(20, { observersMax: 2 })
  const watched = () => range(2, 20).filter((n) => eyes.isWatching(uid(n)))
  const first = watched()
  const rest = range(2, 20).filter((n) => !first.includes(n))
  s.misses([], [...first, ...rest.slice(0, 2)])
  step()
  expect(watched().length).toBeGreaterThan(2)
  s.misses([], [...first, ...rest.slice(0, 3)])
  step()
  step(5000)
  expect(watched()).toEqual(first)
})

it('batches recoveries in a large cluster until all are back or a delay has passed', () => {
  const { s, eyes, rows, step } = setUp(100)
  const [a, b, c] = s.env.overlay.subjectsOf(uid(1)).toSorted() as [string, string, string]
  for (const subject of [a, b, c]) eyes.suspicion(subject, true, 'silence')
  const all = rows(1000)
  eyes.suspicion(a, false, 'silence')
  expect(rows(2000)).toBe(all)
  expect(eyes.nextDeadline()).toBe(2050)
  eyes.suspicion(b, false, 'silence')
  expect([2049, 2050].map(rows)).toEqual([all, `${numberOf(c)} unreachable`])
  eyes.suspicion(c, false, 'silence')
  expect(step().state.rowCount).toBe(0)
})

it('forgives the flaps before a first verdict, but not before a second one', () => {
  const damping = new FlapDamping()
  const holdAfterVerdict = (atMs: number) => {
    for (const _ of range(1, 4)) damping.fall(atMs)
    const isFirst = damping.told(true, atMs)
    damping.told(false, atMs)
    return [isFirst, damping.holdMs(atMs)]
  }
  expect([0, 119_999, 239_999].map(holdAfterVerdict)).toEqual([
    [true, 0],
    [false, 30_000],
    [true, 0],
  ])
})

it.each([
  [2, 5000],
  [8, 0],
])('with %i observers, keeps watching a reassigned subject for %i ms', (observersMax, forMs) => {
  const { s, eyes, step } = setUp(6, { observersMax })
  const before = s.env.overlay.subjectsOf(uid(1))
  for (const n of range(7, 20)) s.add(n)
  const passed = before.filter((subject) => !s.env.overlay.subjectsOf(uid(1)).includes(subject))
  const isWatching = (ms: number) => step(ms) && passed.some((subject) => eyes.isWatching(subject))
  expect(passed).not.toEqual([])
  expect([isWatching(0), eyes.nextDeadline() ?? 0]).toEqual([forMs > 0, forMs])
  expect([isWatching(4999), isWatching(5000)]).toEqual([forMs > 0, false])
})

it('does not treat a verdict right after a long one as a first verdict', () => {
  const damping = new FlapDamping()
  damping.told(true, 0)
  damping.told(false, 600_000)
  expect(damping.told(true, 601_000)).toBe(false)
})
