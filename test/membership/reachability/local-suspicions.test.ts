import { expect, it } from 'vitest'
import { FlapDamping } from '../../../src/membership/reachability/flap-damping.js'
import { LocalSuspicions } from '../../../src/membership/reachability/local-suspicions.js'
import { Quarantine } from '../../../src/membership/reachability/quarantine.js'
import { RollCall } from '../../../src/membership/reachability/roll-call.js'
import { StaleObservers } from '../../../src/membership/reachability/stale-observers.js'
import { numberOf, peer, range, Scene, type Setup, uid } from '../scene.js'

function setUp(count = 5, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const quarantine = new Quarantine(s.context)
  const suspicions = new LocalSuspicions(
    s.context,
    quarantine,
    new RollCall(s.context, { isLinked: () => true, staleObservers: new StaleObservers(s.context) }),
  )
  const step = s.stepper(() => {
    suspicions.updateRows()
    suspicions.reconcileWatches()
  })
  step().effects()
  const rows = (ms?: number) =>
    (step(ms).state.rows.get(uid(1))?.rows ?? [])
      .map((row) => `${numberOf(row.subject)} ${row.status}`)
      .join()
  const flap = (n: number) => {
    for (const suspected of [true, false, true, false]) suspicions.suspicion(uid(n), suspected, 'silence')
  }
  return { s, suspicions, quarantine, step, rows, flap }
}

it('reports the most severe suspicion of a peer, and none once it recovers', () => {
  const { suspicions } = setUp()
  const sights = []
  suspicions.stalled(uid(2), true, 0)
  for (const [suspected, cause] of [
    [true, 'silence'],
    [true, 'gone'],
    [false, 'gone'],
  ] as const) {
    suspicions.suspicion(uid(2), suspected, cause)
    sights.push(suspicions.suspicionOf(uid(2)), suspicions.seesGone(uid(2)))
  }
  expect(sights).toEqual(['silent', false, 'gone', true, 'stalled', false])
  suspicions.stalled(uid(2), false, 0)
  expect(suspicions.suspicionOf(uid(2))).toBeUndefined()
})

it('damps a flapping peer, but not one whose process was reported gone', () => {
  const { suspicions, rows, flap } = setUp()
  flap(2)
  expect([rows(4999), suspicions.suspicionOf(uid(2)), suspicions.nextDeadline()]).toEqual([
    '2 unreachable',
    'flapping',
    5000,
  ])
  expect([rows(5000), suspicions.nextDeadline()]).toEqual(['', undefined])
  suspicions.suspicion(uid(2), true, 'gone')
  suspicions.suspicion(uid(2), false, 'gone')
  expect(rows()).toBe('')
  flap(2)
  flap(2)
  expect(suspicions.nextDeadline(), 'flaps during a hold add nothing').toBe(18_503)
  for (const atMs of [19_000, 49_000, 72_000, 102_000]) {
    expect(rows(atMs)).toBe('')
    flap(2)
  }
  expect(suspicions.nextDeadline()).toBe(126_777)
  suspicions.suspicion(uid(2), true, 'silence')
  expect(suspicions.nextDeadline()).toBeUndefined()
})

it.each([
  [4, true],
  [5, false],
])('does not damp among %i members with dampsFlapping %s', (count, dampsFlapping) => {
  const { rows, flap } = setUp(count, { dampsFlapping })
  flap(2)
  expect(rows()).toBe('')
})

it('counts no flap for the first peer that a partition silences', () => {
  const { suspicions, rows } = setUp()
  for (const suspected of [true, false, true, false])
    for (const n of [2, 3]) suspicions.suspicion(uid(n), suspected, 'silence')
  expect(rows()).toBe('')
})

it('halves the penalty every minute after the last flap', () => {
  const damping = new FlapDamping()
  for (const _ of range(1, 4)) damping.recordFlap(600_000)
  expect([660_000, 720_000, 780_000].map((ms) => damping.holdMs(ms))).toEqual([5000, 0, 0])
})

it.each(['leaving', 'exiting'] as const)('suspects a member that is %s only for silence', (status) => {
  const { s, suspicions, rows } = setUp()
  s.move(2, status)
  suspicions.suspicion(uid(2), true, 'gone')
  expect(rows()).toBe('')
  suspicions.suspicion(uid(2), true, 'silence')
  expect(rows()).toBe('2 unreachable')
})

it.each([
  [0, 50],
  [100, 500],
  [9000, 10_100],
])('with %i ms of local lag, reports a stall after %i ms, and finally unreachability', (lagMs, ms) => {
  const { s, suspicions, rows } = setUp()
  s.context.worstLagMs = lagMs
  s.time(10)
  suspicions.stalled(uid(2), true, 10)
  expect(suspicions.nextDeadline()).toBe(ms)
  expect([ms - 1, ms, 29_999].map(rows)).toEqual(['', '2 stalled', '2 stalled'])
  expect([suspicions.nextDeadline(), rows(30_000)]).toEqual([30_000, '2 unreachable'])
})

it('does not add a jump of the local clock to the stall of a peer', () => {
  const { s, suspicions, rows } = setUp(5, { maxLoopStallMs: 20_000 })
  suspicions.stalled(uid(2), true, 0)
  s.time(5000)
  suspicions.paused(4000)
  expect([rows(23_999), rows(24_000)]).toEqual(['2 stalled', '2 unreachable'])
})

it('batches stalls, and reports recoveries at once', () => {
  const { suspicions, rows } = setUp()
  suspicions.stalled(uid(3), true, 50)
  rows()
  suspicions.stalled(uid(2), true, 50)
  expect([rows(99), suspicions.nextDeadline(), rows(100)]).toEqual(['3 stalled', 100, '2 stalled,3 stalled'])
  suspicions.stalled(uid(2), false, 0)
  expect(rows()).toBe('3 stalled')
})

it('batches silent peers in a large cluster, and reports crashed processes at once', () => {
  const { suspicions, rows } = setUp(40, { observersMax: 40 })
  const count = (n: number, cause: 'gone' | 'silence') => {
    suspicions.suspicion(uid(n), true, cause)
    return rows().split(',').length
  }
  expect([count(2, 'gone'), count(3, 'silence'), count(4, 'gone'), count(5, 'silence')]).toEqual([1, 2, 3, 3])
  expect(suspicions.nextDeadline()).toBe(20)
  expect(rows(20)).toContain('5 unreachable')
})

it('opens a roll call only if a row gets worse', () => {
  const { s, suspicions, rows } = setUp()
  suspicions.suspicion(uid(2), true, 'silence')
  rows()
  suspicions.suspicion(uid(2), false, 'silence')
  suspicions.stalled(uid(2), true, 50)
  expect([rows(), s.state.rows.get(uid(1))?.rollCall]).toEqual(['2 stalled', 1])
})

it('writes quarantines to its rows, and stops watching quarantined and removed members', () => {
  const { s, suspicions, quarantine, step, rows } = setUp()
  for (const n of [2, 3]) suspicions.suspicion(uid(n), true, 'gone')
  step()
  quarantine.add(peer(3), 'operator')
  expect(step().effects()).toEqual(['quarantine 3', 'unwatch 3'])
  expect(s.state.rows.get(uid(1))?.rows).toMatchObject([{ quarantine: 'none' }, { quarantine: 'operator' }])
  s.remove(2)
  s.remove(3)
  expect([rows(), s.effects(), suspicions.suspicionOf(uid(2)), suspicions.isWatching(uid(2))]).toEqual([
    '',
    ['unwatch 2'],
    undefined,
    false,
  ])
})

it('keeps watching a suspect that the overlay no longer assigns to it', () => {
  const { s, suspicions, step, flap } = setUp(6)
  flap(2)
  suspicions.suspicion(uid(3), true, 'gone')
  suspicions.suspicion(uid(4), true, 'silence')
  suspicions.stalled(uid(5), true, 0)
  s.remove(1)
  expect(step().effects()).toEqual(['unwatch 6'])
})

it('watches past stalled members while they are few', () => {
  const { s, suspicions, step } = setUp(20, { observersMax: 2 })
  const watched = () => range(2, 20).filter((n) => suspicions.isWatching(uid(n)))
  const first = watched()
  const rest = range(2, 20).filter((n) => !first.includes(n))
  s.setVerdicts([], [...first, ...rest.slice(0, 2)])
  step()
  expect(watched().length).toBeGreaterThan(2)
  s.setVerdicts([], [...first, ...rest.slice(0, 3)])
  step()
  step(5000)
  expect(watched()).toEqual(first)
})

it('batches recoveries in a large cluster until all are back or a delay has passed', () => {
  const { s, suspicions, rows, step } = setUp(100)
  const [a, b, c] = s.context.overlay.subjectsOf(uid(1)).toSorted() as [string, string, string]
  for (const subject of [a, b, c]) suspicions.suspicion(subject, true, 'silence')
  const all = rows(1000)
  suspicions.suspicion(a, false, 'silence')
  expect(rows(2000)).toBe(all)
  expect(suspicions.nextDeadline()).toBe(2050)
  suspicions.suspicion(b, false, 'silence')
  expect([2049, 2050].map(rows)).toEqual([all, `${numberOf(c)} unreachable`])
  suspicions.suspicion(c, false, 'silence')
  expect(step().state.rowCount).toBe(0)
})

it('forgives the flaps before a first verdict, but not before a second one', () => {
  const damping = new FlapDamping()
  const holdAfterVerdict = (atMs: number) => {
    for (const _ of range(1, 4)) damping.recordFlap(atMs)
    const isFirst = damping.recordVerdict(true, atMs)
    damping.recordVerdict(false, atMs)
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
  const { s, suspicions, step } = setUp(6, { observersMax })
  const before = s.context.overlay.subjectsOf(uid(1))
  for (const n of range(7, 20)) s.add(n)
  const passed = before.filter((subject) => !s.context.overlay.subjectsOf(uid(1)).includes(subject))
  const isWatching = (ms: number) => step(ms) && passed.some((subject) => suspicions.isWatching(subject))
  expect(passed).not.toEqual([])
  expect([isWatching(0), suspicions.nextDeadline() ?? 0]).toEqual([forMs > 0, forMs])
  expect([isWatching(4999), isWatching(5000)]).toEqual([forMs > 0, false])
})

it('does not treat a verdict right after a long one as a first verdict', () => {
  const damping = new FlapDamping()
  damping.recordVerdict(true, 0)
  damping.recordVerdict(false, 600_000)
  expect(damping.recordVerdict(true, 601_000)).toBe(false)
})
