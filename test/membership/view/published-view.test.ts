import { expect, it } from 'vitest'
import { NO_UID } from '../../../src/base/address.js'
import { prepareShutdown } from '../../../src/membership/convergence/cluster-shutdown.js'
import { EpochAcks } from '../../../src/membership/convergence/epoch-acks.js'
import { Epochs } from '../../../src/membership/convergence/epochs.js'
import { DowningDriver } from '../../../src/membership/downing/driver.js'
import { keepMajority } from '../../../src/membership/downing/strategies/keep-majority.js'
import { leaseMajorityRule } from '../../../src/membership/downing/strategies/lease-majority.js'
import { SelfFence } from '../../../src/membership/fencing/self-fence.js'
import { GossipLinks } from '../../../src/membership/gossip/gossip-links.js'
import { Admission } from '../../../src/membership/join/admission.js'
import { ClusterMerge } from '../../../src/membership/merge/cluster-merge.js'
import { LocalSuspicions } from '../../../src/membership/reachability/local-suspicions.js'
import { Quarantine } from '../../../src/membership/reachability/quarantine.js'
import { RollCall } from '../../../src/membership/reachability/roll-call.js'
import { StaleObservers } from '../../../src/membership/reachability/stale-observers.js'
import { explain } from '../../../src/membership/view/explain.js'
import { PublishedView } from '../../../src/membership/view/published-view.js'
import { troublesOf } from '../../../src/membership/view/troubles.js'
import { at, delta, entry, peer, range, Scene, type Setup, uid } from '../scene.js'

function setUp(count = 4, setup: Setup = {}) {
  const s = new Scene(count, setup)
  const { context } = s
  const links = new GossipLinks(context, () => {})
  const epochs = new Epochs(
    context,
    new EpochAcks(context, { children: () => [], towardsRoot: () => undefined }),
  )
  const quarantine = new Quarantine(context)
  const fence = new SelfFence(context, links, { deferredUntilMs: () => undefined, owed: () => [] })
  const clusterMerge = new ClusterMerge(
    context,
    () => epochs.leader(),
    () => false,
    links,
    { absentVoters: [], movedVoters: [] },
  )
  const view = new PublishedView(context, epochs, quarantine, fence, clusterMerge, () => false)
  const rollCall = new RollCall(context, {
    isLinked: () => false,
    staleObservers: new StaleObservers(context),
  })
  const admission = new Admission(context, {
    names: () => ({ named: NO_UID }),
    isLeftOver: () => false,
    seesGone: () => false,
    hears: () => false,
  })
  const components = {
    context,
    view,
    rollCall,
    admission,
    localSuspicions: new LocalSuspicions(context, quarantine, rollCall),
    downing: new DowningDriver(context, epochs, () => false),
  }
  const step = s.stepper(() => {
    context.publishedStatus = context.verdicts.status
    view.refresh()
  })
  epochs.startIfNeeded()
  epochs.conclude()
  step().effects()
  return {
    s,
    ...components,
    epochs,
    quarantine,
    fence,
    clusterMerge,
    step,
    facts: (ms = context.nowMs) => {
      step()
      return explain(components, ms)
    },
  }
}

it('publishes removals first, then other changes by address, with causes and reasons', () => {
  const { s, view, step } = setUp(5, { downing: keepMajority({ downRemovalMarginMs: 77 }) })
  const member = view.member(uid(5))
  s.admit(7, { status: 'weaklyUp' })
  s.admit(6)
  s.add(8)
  s.remove(8)
  s.remove(5, 'left')
  s.move(4, 'removed', { cause: 'downed', downReason: 'operator' })
  s.move(3, 'down', { downReason: 'replaced' })
  s.move(2, 'exiting')
  s.move(1, 'leaving')
  const events = step().events()
  expect(events).toMatchObject([
    { member: peer(4), cause: 'downed', reason: 'operator', downRemovalMarginMs: 77 },
    {},
    { type: 'memberLeft' },
    { type: 'memberExited' },
    { type: 'memberDowned', reason: 'replaced' },
    { type: 'memberJoined' },
    { type: 'memberWeaklyUp' },
  ])
  expect(events[1]).toEqual({
    type: 'memberRemoved',
    member: { ...member, status: 'removed' },
    cause: 'left',
  })
  expect(view.memberCount).toBe(5)
})

it('publishes the matching event for each change of reachability', () => {
  const { s, step } = setUp()
  const after = (unreachable: number[], stalled: number[]) => {
    s.setVerdicts(unreachable, stalled)
    return step().effects().join()
  }
  expect([after([], [2]), after([2], []), after([], [2]), after([], [])]).toEqual([
    'stalled',
    'unreachable',
    'reachable,stalled,convergenceReached',
    'recovered',
  ])
  s.setVerdicts([2])
  step().effects()
  s.move(2, 'leaving')
  expect(step().effects()).toEqual(['memberLeft'])
})

it("publishes each role's leader, including when there is none left", () => {
  const { s, view, step } = setUp()
  s.add(5, { roles: ['b', 'a'] })
  s.add(6, { roles: ['b'] })
  step().effects()
  s.remove(5)
  expect(step().events().slice(1)).toMatchObject([
    { role: 'a', leader: undefined },
    { role: 'b', leader: peer(6) },
  ])
  expect(Object.keys(view.state().roleLeaders)).toEqual(['b'])
})

it('keeps its snapshot until anything in it changes', () => {
  const { s, view, quarantine, fence, clusterMerge, step } = setUp(4, {
    yieldsToOthers: false,
    metadata: [['k', 'v']],
  })
  const now = () => {
    step()
    return view.state()
  }
  expect(now()).toBe(now())
  quarantine.add(peer(2), 'operator')
  expect(now().quarantined).toHaveLength(1)
  fence.paused(5000)
  expect(now().fenced).toBe(true)
  clusterMerge.receiveCard(peer(9), {})
  clusterMerge.evaluate()
  expect(now().otherClusters).toHaveLength(1)
  s.effects()
  for (const a of ['1', '2']) {
    s.state.putMetadata([['a', a]])
    expect(step().events()).toMatchObject([{ type: 'metadataChanged', member: { metadata: { a } } }])
  }
  s.state.merge(delta({ members: [entry(4, { upNumber: 3 })] }), uid(2))
  s.setVerdicts([4])
  expect(now().unreachable).toMatchObject([{ upNumber: 3 }])
  s.state.merge(delta({ members: [entry(3, { upNumber: 2 })] }), uid(2))
  expect(now().members[2]?.upNumber).toBe(2)
  s.remove(1)
  expect(now().self).toMatchObject({ status: 'removed', upNumber: 1, metadata: { k: 'v' } })
  expect(now().blockers).toEqual([])
})

it('is converged when all members are committed under this leader, ignoring joiners in a shutdown', () => {
  const { s, view, step } = setUp()
  const converged = () => {
    step()
    return view.state().converged
  }
  s.add(5)
  expect(converged()).toBe(false)
  s.state.commit([uid(5)])
  expect(converged()).toBe(true)
  s.setVerdicts([], [1])
  expect(converged()).toBe(false)
  s.setVerdicts([])
  s.admit(6)
  expect(converged()).toBe(false)
  s.effects()
  prepareShutdown(s.context)
  expect(step().effects()).toEqual(['shutdownPreparing', 'convergenceReached'])
  s.move(2, 'down')
  s.move(3, 'exiting')
  s.setVerdicts([4, 5])
  step().effects()
  s.setPresence(6, { shuttingDown: true })
  expect(step().effects()).toEqual(['shutdownReady'])
})

it('publishes the blockers after a delay, when they change, and when blocked again', () => {
  const { s, view, step } = setUp()
  const isPublished = (ms: number) => step(ms).effects().includes('convergenceBlocked')
  s.setVerdicts([2])
  expect([0, 1019, 1020].map(isPublished)).toEqual([false, false, true])
  expect(view.nextDeadline()).toBe(2040)
  s.setVerdicts([2, 3])
  expect([2039, 2040, 5000].map(isPublished)).toEqual([false, true, false])
  expect(view.nextDeadline()).toBeUndefined()
  s.setVerdicts([])
  step()
  s.setVerdicts([2, 3])
  expect([6000, 7019, 7020].map(isPublished)).toEqual([false, false, true])
})

it('publishes a link that has been bad for three seconds, and its recovery, each time', () => {
  const { s, view, step, facts } = setUp()
  s.suspects(2, [3])
  step(1)
  expect(view.nextDeadline()).toBe(500)
  step(500)
  s.suspects(2, [])
  expect(step(1000).effects()).toEqual([])
  for (const ms of [10_000, 20_000]) {
    s.suspects(2, [3])
    step(ms)
    s.setVerdicts([])
    expect([step(ms + 2999).effects(), view.nextDeadline(), facts().badLinks]).toEqual([
      [],
      ms + 3000,
      [{ observer: uid(2), subject: uid(3), forMs: 2999 }],
    ])
    expect(step(ms + 3000).events()).toMatchObject([
      { type: 'linkDegraded', observer: peer(2), subject: peer(3) },
    ])
    expect(view.nextDeadline()).toBeUndefined()
    s.setVerdicts([], [], [2])
    expect([step(ms + 3498).effects(), step(ms + 3499).effects()]).toEqual([[], ['linkRestored']])
    s.setVerdicts([])
  }
})

it.each([2, 3])('does not publish linkRestored if member %i of the link is removed', (n) => {
  const { s, step } = setUp()
  s.suspects(2, [3])
  step(500)
  step(3500).effects()
  s.remove(n)
  s.setVerdicts([])
  expect(step().effects()).toEqual(['memberRemoved'])
})

it('tracks the ages of status and reachability separately', () => {
  const { s, view, step, facts } = setUp()
  s.setVerdicts([2])
  step(100)
  s.setVerdicts([2, 3], [4])
  step(200)
  s.move(2, 'leaving')
  step(300)
  expect(troublesOf(s.context, view, 1000)).toEqual({
    blockedForMs: 900,
    unreachableForMs: 900,
    stalledForMs: 800,
  })
  expect(facts(1000).members.map((m) => `${m.statusForMs} ${m.reachabilityForMs}`)).toEqual([
    '1000 1000',
    '700 900',
    '1000 800',
    '1000 800',
  ])
  expect(facts(0).convergence.blockedForMs).toBe(0)
  s.setVerdicts([])
  s.remove(2)
  s.move(3, 'down')
  s.move(4, 'exiting')
  s.admit(5)
  s.admit(6, { status: 'weaklyUp' })
  s.add(7)
  step(400)
  expect(range(2, 7).map((n) => s.context.statusTimes.of(uid(n)))).toEqual(
    [0, 400, 400, 400, 400, 400].map((ms) => ({ statusSinceMs: ms, reachabilitySinceMs: ms })),
  )
  expect(troublesOf(s.context, view, 1000)).toEqual({ blockedForMs: 0, unreachableForMs: 0, stalledForMs: 0 })
})

it('explains what each member waits for, and a missing quorum', () => {
  const { s, downing, facts } = setUp(6)
  for (const n of range(2, 6)) s.move(n, n < 4 ? 'down' : 'exiting', n < 4 ? { downReason: 'replaced' } : {})
  s.setPresence(6, { exitConfirmed: true })
  s.admit(7, { status: 'weaklyUp' })
  s.setVerdicts([3, 5])
  prepareShutdown(s.context)
  downing.observe()
  expect(facts().members.map((m) => m.waitsFor)).toEqual([
    undefined,
    'itsEnd',
    'leader',
    'itsConfirmation',
    'leader',
    'leader',
    'shutdown',
  ])
  expect(facts(6000).downing).toEqual({
    strategy: 'keepMajority',
    stableAfterMs: 5000,
    undecided: [],
    decidesInMs: 0,
    downsAllInMs: 3000,
    awaitsLease: false,
    responsible: uid(1),
    notEnough: { reached: 2, counted: 5 },
  })
})

it('explains roll calls, suspicions, quarantines and why a joiner leads', () => {
  const { s, rollCall, quarantine, facts } = setUp(3, { downing: leaseMajorityRule() })
  s.move(1, 'exiting')
  s.admit(4, { address: at(0) })
  s.setPresence(4, { rollCall: 1 })
  s.suspects(4, [2])
  s.suspects(3, [2], 'stalled')
  s.setVerdicts([2], [3])
  quarantine.add(peer(2), 'operator')
  rollCall.evaluate()
  s.time(1000)
  expect(facts()).toMatchObject({
    members: [
      { rollCall: 'answered', waitsFor: 'convergence' },
      {},
      { rollCall: 'unheard', confirmed: false, accusers: [{ observer: uid(3) }, { observer: uid(4) }] },
      { rollCall: 'awaited', confirmed: true },
    ],
    leadership: { skipped: [{ reason: 'unreachable' }, { reason: 'stalled' }] },
    quarantined: [{ returnedAs: undefined }],
    downing: { notEnough: undefined },
  })
})
