import { expect, it } from 'vitest'
import { EpochAcks } from '../../../src/membership/convergence/epoch-acks.js'
import { Epochs } from '../../../src/membership/convergence/epochs.js'
import { DowningDriver } from '../../../src/membership/downing/driver.js'
import { LeaseHolder } from '../../../src/membership/downing/lease/holder.js'
import { quorumObservation, timedMembers } from '../../../src/membership/downing/quorum-observation.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import { staticQuorum } from '../../../src/membership/downing/strategies/static-quorum.js'
import { MinorityTimer } from '../../../src/membership/fencing/minority-timer.js'
import { delta, entry, numberOf, peer, range, Scene, type Setup, uid } from '../scene.js'

const LEASE = leaseMajorityRule({ stableAfterMs: 5000 })
const REFUSED = { outcome: 'refused', holder: undefined, detail: 'taken' } as const

function setUp(setup: Setup = {}, isFenced = false) {
  const s = new Scene(5, setup)
  const epochs = new Epochs(
    s.context,
    new EpochAcks(s.context, { children: () => [], towardsRoot: () => undefined }),
  )
  const driver = new DowningDriver(s.context, epochs, () => isFenced)
  const step = s.stepper(() => {
    for (const _ of [1, 2]) {
      driver.observe()
      driver.decideIfDue()
    }
  })
  const miss = (...all: number[]) => {
    s.setVerdicts(all)
    return step()
  }
  const down = () => range(1, 9).filter((n) => s.status(n) === 'down')
  /** Downs the last member by command. The `knowing` members acknowledge it. */
  const downByCommand = (knowing = [2, 3, 4]) => {
    s.move(5, 'down', { downReason: 'operator' })
    epochs.startIfNeeded()
    s.ack(...knowing)
  }
  step()
  return { s, driver, step, miss, down, downByCommand }
}

it('publishes a decision to do nothing once per partition', () => {
  const { step, miss } = setUp({ downing: { ...manual(), stableAfterMs: 5000 } })
  for (const ms of [0, 20_000]) {
    miss(5)
    expect([5000, 5001, 20_000].map((later) => step(ms + later).events().length)).toEqual([0, 1, 0])
    miss()
  }
})

it('warns once each time the cause appears', () => {
  const { s, step, miss } = setUp({ downing: staticQuorum({ quorumSize: 3 }) })
  for (const n of [6, 7]) {
    s.add(n)
    step()
    expect(miss().events()).toMatchObject([{ type: 'downingWarning', strategy: 'staticQuorum' }])
    s.remove(n)
    expect(step().events()).toEqual([])
  }
})

it('extends stableAfterMs by event loop lag, and restarts it after a pause', () => {
  const { s, driver, miss } = setUp()
  miss(5)
  s.time(1000)
  driver.discountPause(300)
  expect(driver.waitsFor()).toEqual({ decideAtMs: 5300, downAllAtMs: 9300, lease: false })
  driver.restart(1)
  expect(driver.nextDeadline()).toBe(6001)
})

it('leaves the decision to the leader on the winning side, and decides again if that side shrinks', () => {
  const { s, step, miss, down } = setUp({
    self: peer(2),
    downing: keepMajority({ stableAfterMs: 5000, downAllWhenUnstableMs: false }),
  })
  miss(5)
  expect(step(5001).effects()).toEqual([])
  miss(3, 4, 5)
  step(10_002)
  expect(down()).toEqual([2])
  expect(s.events()).toMatchObject([{ decision: 'downReachable', down: [peer(2)] }])
})

it.each(['operator', 'strategy', 'replaced'] as const)(
  'treats a newly downed member as a decision, unless it was replaced: %s',
  (downReason) => {
    const { s, driver, step, miss } = setUp({ self: peer(2) })
    for (const n of [5, 4]) {
      miss(n)
      s.move(n, 'down', { downReason })
      step()
      expect(driver.waitsFor().downAllAtMs).toBe(downReason === 'replaced' ? 9000 : undefined)
      miss(3)
      expect(driver.waitsFor().downAllAtMs).toBe(9000)
      s.remove(n)
    }
  },
)

it('does not treat a member that downs itself as a decision', () => {
  const { s, driver, step } = setUp()
  s.state.merge(delta({ members: [entry(2, { status: 'down', downReason: 'strategy' })] }), uid(2))
  step()
  expect(driver.waitsFor().downAllAtMs).toBe(9000)
  s.setPresence(2, { exitConfirmed: true })
  step()
  expect(driver.nextDeadline()).toBeUndefined()
})

it.each([
  ['quorum', [1]],
  ['any', [2, 3, 4, 5, 1]],
] as const)('under %s, downs %j at an explicit down-all deadline', (aggregation, all) => {
  const downing = keepMajority({ stableAfterMs: 5000, downAllWhenUnstableMs: 4000 })
  const { s, step, miss } = setUp({ aggregation, downing })
  miss(5)
  s.time(4500)
  miss(4)
  expect(step(9001).events()).toMatchObject([{ decision: 'downAll', down: all.map((n) => peer(n)) }])
})

it.each(['quorum', 'any'] as const)(
  'under %s, downs each member of an unstable cluster only after its own stableAfterMs',
  (aggregation) => {
    const { s, driver, step, miss, down } = setUp({ aggregation })
    miss(5)
    s.time(4500)
    miss(4, 5)
    step(7000)
    expect([down(), driver.nextDeadline()]).toEqual([[], 7001])
    expect(step(7001).events()).toMatchObject([{ down: [peer(5)], evidence: { unstable: true } }])
    expect(step(9500).events()).toEqual([])
    step(9501)
    expect(down()).toEqual([4, 5])
  },
)

it.each(['quorum', 'any'] as const)(
  'under %s, downs only itself at the default deadline if it has no quorum',
  (aggregation) => {
    const { s, step, miss, down } = setUp({ aggregation })
    miss(4, 5)
    s.time(4500)
    miss(3, 4, 5)
    expect(step(9000).events()).toEqual([])
    expect(step(9001).events()).toMatchObject([{ decision: 'downAll' }])
    expect(down()).toEqual([1])
  },
)

it('downs no member with a quorum that has only just come over from the other side', () => {
  const { s, step, miss, down } = setUp()
  miss(3, 4, 5)
  s.time(4500)
  miss(2, 3, 4, 5)
  s.time(8000)
  miss(2, 5)
  step(13_000)
  expect(down()).toEqual([])
  step(13_001)
  expect(down()).toEqual([2, 5])
})

it('has a new deadline if it loses its quorum after the first', () => {
  const { s, step, miss, down } = setUp({ self: peer(2) })
  const flap = (atMs: number, ...missed: number[]) => {
    s.time(atMs)
    miss(...missed)
  }
  flap(0, 5)
  flap(4500, 4, 5)
  step(9001)
  flap(9200, 3, 4, 5)
  flap(14_000, 1, 3, 4, 5)
  step(18_200)
  expect(down()).toEqual([])
  step(18_201)
  expect(down()).toEqual([2])
})

it('takes an overridden default as explicit', () => {
  const downing = { ...keepMajority({ stableAfterMs: 5000 }), downAllWhenUnstableMs: 3000 }
  const { s, step, miss, down } = setUp({ downing })
  miss(5)
  s.time(4500)
  miss(4, 5)
  step(8001)
  expect(down()).toEqual([1])
})

it('does not take over from the leader once the deadline has passed', () => {
  const { step, miss, down } = setUp({ downing: LEASE, self: peer(2) })
  miss(5)
  expect(step(13_001).effects()).not.toContain('acquireLease')
  expect(down()).toEqual([2])
})

it('waits for a lease holder only until one member has been unreachable for the whole deadline', () => {
  const { s, step, miss, down } = setUp({ downing: LEASE, self: peer(2) })
  miss(5)
  for (const [atMs, missed] of [
    [4000, [4]],
    [8000, [4, 5]],
    [12_500, [4]],
  ] as const) {
    s.time(atMs)
    miss(...missed)
  }
  step(17_000)
  expect(down()).toEqual([])
  step(17_001)
  expect(down()).toEqual([2])
})

it.each(['quorum', 'any'] as const)(
  'under %s, downs once, including joiners unreachable for stableAfterMs',
  (aggregation) => {
    const { s, step, miss, down } = setUp({ aggregation })
    s.admit(6)
    s.admit(7)
    miss(5, 6)
    s.time(1)
    miss(5, 6, 7)
    step(5001).effects()
    expect(down()).toEqual([5, 6])
    miss(5, 6)
    expect(step(11_000).effects()).toEqual([])
  },
)

it('downs itself as a joiner on the losing side', () => {
  const { s, step, miss } = setUp({ self: peer(6) })
  s.state.merge(delta({ members: [entry(6, { status: 'joining', upNumber: 0 })] }), uid(2))
  miss(1, 2, 3)
  expect(step(5001).status(6)).toBe('down')
})

it.each([
  ['quorum', [1]],
  ['any', [1, 2, 6, 7]],
] as const)('under %s, does not win with uncommitted members', (aggregation, expected) => {
  const { s, step, miss, down } = setUp({ aggregation })
  s.add(6)
  s.add(7)
  miss(3, 4, 5)
  expect(step(5001).events()).toMatchObject([{ decision: 'downReachable' }])
  expect(down()).toEqual(expected)
})

it('under any, starts an epoch halfway through stableAfterMs', () => {
  const { driver, step, miss } = setUp({ aggregation: 'any' })
  miss(5)
  expect(driver.nextDeadline()).toBe(2500)
  expect([2499, 2500, 3000].map((ms) => step(ms).state.ownPresence.cut)).toEqual([0, 1, 1])
  expect(driver.nextDeadline()).toBe(5001)
})

it.each([
  ['restart', 5000, true, true],
  ['discountPause', 5000, true, true],
  ['restart', 4999, true, false],
  ['restart', 5000, false, false],
] as const)(
  'after %s of %i ms, with forgetsRemoved %s, downs itself: %s',
  (how, gapMs, forgetsRemoved, ends) => {
    const { driver, step, miss } = setUp({ downing: { ...LEASE, forgetsRemoved } })
    miss(5)
    driver[how](gapMs)
    expect(step(5001).effects()).toEqual([ends ? 'downingDecision' : 'acquireLease'])
  },
)

it.each([true, false])('considers a pause from before this partition only while fenced: %s', (isFenced) => {
  const { driver, step, miss } = setUp({ downing: { ...LEASE, forgetsRemoved: true } }, isFenced)
  miss(5)
  driver.restart(5000)
  miss()
  driver.restart(5000)
  miss(5)
  expect(step(5001).effects()).toEqual([isFenced ? 'downingDecision' : 'acquireLease'])
})

it("acts once the lease has recorded the targets, and releases it to the next partition's majority", () => {
  const { s, driver, step, miss } = setUp({ downing: LEASE })
  miss(5)
  step(5001).effects()
  expect([driver.nextDeadline(), driver.waitsFor().lease]).toEqual([undefined, true])
  driver.leaseAnswered({ outcome: 'granted', token: 7, removed: [] })
  expect(step().effects()).toEqual([])
  s.ack(2, 3)
  expect(step().effects()).toEqual(['noteLease'])
  for (const _ of [1, 2]) driver.leaseAnswered({ outcome: 'noted', removed: [uid(5)] })
  expect(step().events()).toMatchObject([{ down: [peer(5)], evidence: { leaseToken: 7 } }])
  expect([s.status(5), driver.nextDeadline()]).toEqual(['down', undefined])
  s.remove(5)
  step()
  expect(driver.nextDeadline()).toBe(45_001)
  expect(miss(4).effects()).toEqual([])
  expect(miss(2, 3, 4).effects()).toEqual(['releaseLease'])
})

/** Only two of the four members that the leader counts on its side acknowledge. */
function giveBack() {
  const all = setUp({ downing: LEASE })
  const { s, driver, step, miss } = all
  miss(5)
  step(5001).effects()
  driver.leaseAnswered({ outcome: 'granted', token: 7, removed: [] })
  step()
  s.ack(2)
  expect([step().effects(), driver.nextDeadline()]).toEqual([[], 9001])
  expect(step(9001).effects()).toEqual(['releaseLease'])
  return all
}

it('releases the lease if too few acknowledge, and requests it again when more do', () => {
  const { s, step } = giveBack()
  expect(step(10_000).effects()).toEqual([])
  s.ack(3)
  expect(step().effects()).toEqual(['acquireLease'])
})

it.each([
  [{ outcome: 'granted', token: 8, removed: [] }, []],
  [REFUSED, [1]],
] as const)('requests a released lease again at the down-all deadline: %o', (answer, ended) => {
  const { driver, step, miss, down } = giveBack()
  miss(3, 4, 5)
  expect(step(13_001).effects()).toEqual(['acquireLease'])
  driver.leaseAnswered(answer)
  expect(step().effects()).not.toContain('releaseLease')
  expect(down()).toEqual(ended)
})

it('keeps a lease without a record, and decides with it even if another node leads', () => {
  const { s, driver, step, miss, down } = setUp({ downing: LEASE, self: peer(2) })
  miss(1, 5)
  step(5001)
  driver.leaseAnswered({ outcome: 'granted', token: 7 })
  s.effects()
  expect(miss(3, 4, 5).effects()).toEqual([])
  step(10_002)
  expect(down()).toEqual([3, 4, 5])
})

it('drops a decision if the lease is lost before recording it', () => {
  const { s, driver, step, miss, down } = setUp({ downing: LEASE })
  miss(5)
  step(5001)
  driver.leaseAnswered({ outcome: 'granted', token: 7, removed: [] })
  step()
  s.ack(2, 3)
  step()
  driver.leaseAnswered({ outcome: 'lost', detail: 'late' })
  expect(s.events()).toEqual([
    { type: 'downingWarning', strategy: 'leaseMajority', warning: 'the lease was lost: late' },
  ])
  expect([step().effects(), down()]).toEqual([['acquireLease'], []])
  driver.leaseAnswered({ outcome: 'granted', token: 8, removed: [uid(4)] })
  expect(down()).toEqual([4])
})

it('requests the lease once each time a member downed by command becomes unreachable', () => {
  const { s, driver, step, miss, downByCommand } = setUp({ downing: LEASE })
  downByCommand()
  expect(miss(4).effects()).toEqual([])
  expect(miss(5).effects()).toEqual(['acquireLease'])
  driver.leaseAnswered(REFUSED)
  expect(step().effects()).toEqual([])
  miss()
  expect(miss(5).effects()).toEqual(['acquireLease'])
  driver.leaseAnswered({ outcome: 'granted', token: 1, removed: [] })
  expect([step().effects(), s.status(5)]).toEqual([['noteLease'], 'down'])
  driver.leaseAnswered({ outcome: 'noted', removed: [uid(5)] })
  expect([step().status(5), driver.nextDeadline()]).toEqual(['removed', 40_000])
})

it('removes a member downed by command with a lease that it holds, even if another node leads', () => {
  const { s, driver, step, miss, downByCommand } = setUp({ downing: LEASE, self: peer(2) })
  s.setVerdicts([5], [1])
  downByCommand([1, 3, 4])
  expect(step().effects()).toEqual(['acquireLease'])
  driver.leaseAnswered({ outcome: 'granted', token: 1 })
  s.move(4, 'down', { downReason: 'operator' })
  expect(miss(4, 5).status(4)).toBe('removed')
})

it('does not request the lease for a down command until all have acknowledged it', () => {
  const { s, step, miss, downByCommand } = setUp({ downing: LEASE })
  downByCommand([2, 3])
  expect(miss(5).effects()).toEqual([])
  s.ack(4)
  expect(step().effects()).toEqual(['acquireLease'])
})

it.each<Setup>([{}, { downing: LEASE, self: peer(2) }])(
  'requests the lease for a down command only as the leader under a lease strategy: %#',
  (setup) => {
    const { s, miss } = setUp(setup)
    s.move(5, 'down', { downReason: 'operator' })
    expect(miss(5).effects()).toEqual([])
  },
)

it('under any, downs only itself if the lease is refused', () => {
  const { s, driver, step, miss, down } = setUp({ downing: LEASE, aggregation: 'any' })
  miss(4, 5)
  step(2500).ack(4)
  step(5001)
  driver.leaseAnswered(REFUSED)
  expect(down()).toEqual([1])
  expect(s.events()).toMatchObject([{ evidence: { lease: 'refused', why: 'without the lease: taken' } }])
})

it("does not hold a new lease for the previous lease's targets", () => {
  const s = new Scene(3)
  const hold = new LeaseHolder(s.context)
  hold.holdUntilRemoved([uid(2)])
  hold.request({ acquireDelayMs: 0, releaseAfterMs: 100 }, 'verdict')
  hold.answered({ outcome: 'granted', token: 1, removed: [uid(2)] })
  hold.tick()
  expect(hold.nextDeadline()).toBe(100)
  expect([hold.canReleaseEarly, hold.ensureRecorded([uid(2), uid(3)]), hold.canReleaseEarly]).toEqual([
    true,
    false,
    false,
  ])
  hold.answered({ outcome: 'noted', removed: [uid(3)] })
  expect(hold.ensureRecorded([uid(3)])).toBe(true)
})

it.each([
  ['quorum', ['1 4']],
  ['any', ['1 2', '1 4', '5 3']],
] as const)('under %s, passes the suspicions %j to the strategy', (aggregation, expected) => {
  const { s, driver } = setUp({ aggregation })
  s.suspects(5, [4, 3])
  s.suspects(1, [4, 2])
  s.suspects(2, [5], 'stalled')
  s.setVerdicts([4, 5])
  expect(
    driver.observation().accusations.map((a) => `${numberOf(a.observer)} ${numberOf(a.subject)}`),
  ).toEqual(expected)
})

it('shows all voters as up, and reachable joiners as joining', () => {
  const { s, driver } = setUp()
  s.move(2, 'leaving')
  s.move(3, 'down')
  s.move(4, 'exiting')
  s.move(5, 'exiting')
  s.setPresence(5, { exitConfirmed: true })
  s.admit(6, { status: 'leaving' })
  s.admit(7, { status: 'down' })
  expect(driver.observation().members.map((m) => `${m.nodeId} ${m.status} ${m.reachable}`)).toEqual([
    'n1 up true',
    'n2 up true',
    'n3 up false',
    'n4 up true',
    'n6 joining true',
  ])
  expect(timedMembers(s.context).map((m) => m.status)).toEqual(['up', 'leaving', 'up', 'up', 'joining'])
  expect(quorumObservation(s.context).unreachableJoiners).toEqual([])
})

it('neither decides nor fences before the cluster has formed', () => {
  const s = new Scene(0)
  const driver = new DowningDriver(
    s.context,
    new Epochs(s.context, new EpochAcks(s.context, { children: () => [], towardsRoot: () => undefined })),
    () => false,
  )
  const minority = new MinorityTimer(s.context, { owed: () => [] })
  s.admit(1)
  s.admit(2)
  s.state.commit([uid(2)])
  s.setVerdicts([2])
  driver.observe()
  minority.check()
  s.time(60_000)
  driver.decideIfDue()
  expect([s.effects(), minority.check()]).toEqual([[], undefined])
})

it('waits another stableAfterMs if the lease holder is on its own side', () => {
  const { driver, step, miss } = setUp({ downing: LEASE })
  miss(5)
  step(5001)
  driver.leaseAnswered({ ...REFUSED, holder: uid(2) })
  expect(driver.waitsFor()).toEqual({ decideAtMs: 10_001, downAllAtMs: 13_000, lease: false })
})

it('removes a member downed by command at once under a lease without a record', () => {
  const { driver, step, miss, downByCommand } = setUp({ downing: LEASE })
  downByCommand()
  miss(5)
  driver.leaseAnswered({ outcome: 'granted', token: 1 })
  expect(step().status(5)).toBe('removed')
})

it('downs itself if the lease is refused for a decision, after a refusal for a command', () => {
  const { s, driver, step, miss, downByCommand } = setUp({ downing: LEASE })
  downByCommand()
  miss(5)
  driver.leaseAnswered(REFUSED)
  step(5001)
  driver.leaseAnswered(REFUSED)
  expect(s.status(1)).toBe('down')
})

it.each([
  { missed: [3, 4, 5], lateMs: 19_000, forgetsRemoved: true, ends: false },
  { missed: [3, 4, 5], lateMs: 19_001, forgetsRemoved: true, ends: true },
  { missed: [3, 4, 5], lateMs: 19_001, forgetsRemoved: false, ends: false },
  { missed: [4, 5], lateMs: 30_000, forgetsRemoved: true, ends: false },
  { missed: [3, 4, 5], lateMs: 1, forgetsRemoved: true, releaseAfterMs: 1000, ends: false },
])('as a late minority, requests only a lease that records removals: %j', (given) => {
  const { missed, lateMs, forgetsRemoved, releaseAfterMs, ends } = given
  const rule = leaseMajorityRule({ stableAfterMs: 5000, downAllWhenUnstableMs: false, releaseAfterMs })
  const { driver, step, miss, down } = setUp({ downing: { ...rule, forgetsRemoved } })
  miss(...missed)
  step(5000 + lateMs)
  expect(down()).toEqual(ends ? [1] : [])
  expect(driver.waitsFor().lease).toBe(!ends)
})
