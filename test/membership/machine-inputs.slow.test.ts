import { describe, expect, it, vi } from 'vitest'
import { NO_UID } from '../../src/base/address.js'
import { keepReferee } from '../../src/membership/downing/strategies/keep-referee.js'
import { Machine } from '../../src/membership/machine.js'
import type { Input } from '../../src/membership/model/machine-io.js'
import type { Message } from '../../src/membership/model/messages.js'
import type { Delta, MemberEntry } from '../../src/membership/model/model.js'
import { settingsOf } from './machines.js'
import { at, delta, entry, numberOf, peer, presence, range, type Setup, summarize, uid } from './scene.js'
import { FULL_STEPS } from './steps.js'

const JOIN: Message = {
  type: 'join',
  request: { roles: [], appVersion: '', configuration: undefined, proof: undefined },
}
const from = (n: number, message: Message): Input => ({ type: 'message', from: uid(n), session: n, message })
const link = (n: number, name = n): Input => ({ type: 'linkUp', peer: peer(n, name), session: n })
const unlink = (n: number): Input => ({ type: 'linkDown', uid: uid(n), session: n })
const gossip = (parts: Partial<Delta>, n = 2): Input => from(n, { type: 'gossip', delta: delta(parts) })
const silence = (n: number): Input => ({ type: 'suspicion', uid: uid(n), suspected: true, cause: 'silence' })
const changed = (n: number, more: Partial<MemberEntry>): Input =>
  gossip({ members: [entry(n, { ...more, seq: 9 })] })

/** Creates node 1, welcomed by node 2 into a cluster of `count`. With 0, it has not joined. */
function setUp(count = 3, setup: Setup = {}, words: Partial<Delta> = {}) {
  const machine = new Machine(settingsOf(peer(1), { seeds: [at(2)], ...setup }))
  let nowMs = 0
  const run = (ms: number, ...inputs: Input[]) => {
    const effects = [...machine.handle(inputs, nowMs)]
    const endMs = nowMs + ms
    while (nowMs < endMs) {
      nowMs = Math.min(endMs, Math.max(nowMs + 1, machine.nextDeadline() ?? endMs))
      effects.push(...machine.handle([{ type: 'deadline' }], nowMs))
    }
    return effects
  }
  const did = (...inputs: Input[]) => run(10, ...inputs).map(summarize)
  const events = (...inputs: Input[]) =>
    run(10, ...inputs).flatMap((e) => (e.type === 'publish' ? e.event : []))
  const state = delta({ members: range(1, count).map((n) => entry(n)), ...words })
  const first =
    count === 0
      ? []
      : did(
          { type: 'join' },
          link(2),
          link(3),
          from(2, { type: 'initJoinAck' }),
          from(2, { type: 'welcome', state }),
        )
  return { machine, run, did, events, first }
}

it.each<Message>([
  { type: 'gossip', delta: delta() },
  { type: 'report', number: 1, leader: uid(1), members: [] },
  { type: 'system', number: 1, notice: 'down' },
])('publishes the reason for dropping $type', (message) => {
  const { did, events } = setUp()
  const reasons = (...inputs: Input[]) =>
    events(...inputs).flatMap((e) => (e.type === 'messageDropped' ? `${numberOf(e.from)} ${e.reason}` : []))
  expect(reasons(link(9), from(9, message), unlink(9), from(9, message))).toEqual([
    '9 notMember',
    '9 staleSession',
  ])
  expect(
    reasons(
      changed(3, { status: 'down' }),
      from(3, message),
      changed(3, { status: 'removed', cause: 'downed' }),
      from(3, message),
    ),
  ).toEqual(['3 senderDown', '3 removedIncarnation'])
  did({ type: 'quarantine', uid: uid(2) })
  expect(reasons(from(2, message), link(2))).toEqual(['2 removedIncarnation', '2 removedIncarnation'])
})

describe('node 3 forwards a promotion by node 4', () => {
  const exiting = entry(3, { status: 'exiting', seq: 3 })
  const left = entry(3, { status: 'removed', cause: 'left', seq: 3 })
  const marked = entry(4, { status: 'down', downReason: 'replaced', seq: 4 })
  const removed = entry(4, { status: 'removed', cause: 'downed', seq: 4 })
  const promotion = entry(5, { origin: uid(4) })

  function setUpWith(known: readonly MemberEntry[], setup: Setup = {}) {
    const scene = setUp(4, setup)
    scene.did(gossip({ members: [...known, entry(5, { status: 'joining', upNumber: 0 })] }))
    const status = (n: number) => scene.machine.state().members.find((m) => m.uid === uid(n))?.status
    return { ...scene, status }
  }

  it.each<[string, MemberEntry[], MemberEntry[], string, Setup?]>([
    ['is exiting, and node 4 is marked', [exiting, marked], [promotion], 'joining'],
    ['has left, and node 4 is removed', [left, removed], [promotion], 'joining'],
    ['exits in the same delta', [marked], [exiting, promotion], 'joining'],
    ['stays', [marked], [marked, promotion], 'up'],
    ['is exiting, and node 4 is not marked', [exiting], [promotion], 'up'],
    ['takes only full steps', [exiting, marked], [promotion], 'up', FULL_STEPS],
  ])('and %s', (_, known, members, expected, setup) => {
    const { did, status } = setUpWith(known, setup)
    did(gossip({ members }, 3))
    expect(status(5)).toBe(expected)
  })

  it('or the removal of a member that is not marked', () => {
    const { did, status } = setUpWith([exiting, marked])
    did(gossip({ members: [entry(2, { status: 'removed', cause: 'downed', origin: uid(4) })] }, 3))
    expect(status(2)).toBe('up')
  })

  it.each([
    [[], 'up'],
    [[promotion], 'joining'],
  ])('with its exit confirmation after a mark, unless a delta was dropped before: %#', (before, expected) => {
    const { did, status } = setUpWith([exiting, marked])
    did(gossip({ members: before }, 3), changed(3, { status: 'down' }))
    did(gossip({ members: [promotion], presences: [presence(3, { exitConfirmed: true })] }, 3))
    expect(status(5)).toBe(expected)
  })

  it('and is ignored only from then on, while other members still deliver it', () => {
    const { did, status } = setUpWith([exiting, marked])
    const joiner = (n: number, origin: number) =>
      entry(n, { status: 'joining', upNumber: 0, origin: uid(origin) })
    did(gossip({ members: [entry(2, { origin: uid(4) }), joiner(5, 4), joiner(6, 3)] }, 3))
    did(gossip({ members: [promotion] }, 3), gossip({ members: [joiner(7, 3)] }, 3))
    did(gossip({ members: [promotion] }))
    expect([5, 6, 7].map(status)).toEqual(['up', 'joining', undefined])
  })
})

/** Returns the state in the welcome that this machine sends to a new node. */
function welcomeFor({ run }: ReturnType<typeof setUp>, join = JOIN): Delta | undefined {
  for (const effect of run(1000, link(99), from(99, join)))
    if (effect.type === 'send' && effect.message.type === 'welcome') return effect.message.state
  return undefined
}

it('admits a joiner with unknown labels', () => {
  const unknownLabels = ['\x1cnew']
  const request = { roles: [], appVersion: '', configuration: undefined, proof: undefined, unknownLabels }
  const welcome = welcomeFor(setUp(), { type: 'join', request })
  expect(welcome?.members.at(-1)).toMatchObject({ uid: uid(99), unknownLabels })
})

it.each([
  ['those', 0, true],
  ['only others', 2, false],
])(
  'just after its join, with two open links of which %s fall silent, opens a roll call',
  (_, first, opens) => {
    const { machine, run, did, first: effects } = setUp(31)
    const watched = effects.flatMap((effect) => /^watch (\d+)/.exec(effect)?.slice(1).map(Number) ?? [])
    did(unlink(2), unlink(3), ...watched.slice(0, 2).map((n) => link(n)))
    run(200, ...watched.slice(first).map(silence))
    expect(machine.explain(0).members.some((m) => m.rollCall !== 'answered')).toBe(opens)
  },
)

it('rejects invalid deltas, notices from members that left, and messages from pruned members', () => {
  const { did, events } = setUp()
  const members = [entry(5, { seq: 0 })]
  expect(events(gossip({ members }), from(2, { type: 'welcome', state: delta({ members }) }))).toMatchObject([
    { reason: 'malformed' },
    { reason: 'malformed' },
  ])
  did(changed(3, { status: 'removed', cause: 'left' }))
  expect(events(from(3, { type: 'system', number: 1, notice: 'down' }))).toMatchObject([
    { reason: 'notMember' },
  ])
  expect(
    events(gossip({ presences: [presence(2, { floor: uid(8) })] }), link(7), from(7, { type: 'follow' })),
  ).toEqual([{ type: 'quarantined', node: { ...peer(7), reason: 'removedAfterDown' } }])
})

it('obeys system notices, confirms its exit, and then ignores all input', () => {
  const { machine, run, did } = setUp()
  did(from(2, { type: 'system', number: 1, notice: 'leave' }))
  expect(machine.self().status).toBe('leaving')
  expect(run(0, from(2, { type: 'system', number: 2, notice: 'down' })).slice(-2)).toMatchObject([
    { message: { delta: { presences: [{ exitConfirmed: true }] } } },
    { reason: 'downed', detail: 'marked down (operator)' },
  ])
  expect([machine.nextDeadline(), did({ type: 'paused', gapMs: 9000 })]).toEqual([undefined, []])
})

it('terminates when a member quarantines it, and ignores the rest of the batch', () => {
  const { did } = setUp()
  const by = (n: number): Input => ({ type: 'quarantinedBy', ...peer(n), reason: 'operator' })
  expect(did(changed(3, { status: 'down' }), by(3))).not.toContain('thisNodeQuarantined')
  expect(did(by(2), { type: 'paused', gapMs: 1 }).at(-1)).toBe('terminate quarantined')
  const rows = [2, 3].map((n) => ({
    observer: uid(n),
    seq: 5,
    rollCall: 0,
    rows: [{ subject: uid(1), status: 'unreachable', quarantine: 'operator' } as const],
  }))
  expect(setUp().events(gossip({ rows }))).toEqual([
    { type: 'thisNodeQuarantined', by: peer(2), reason: 'operator' },
  ])
  expect(setUp(0).run(0, { type: 'join' }, by(2)).at(-1)).toMatchObject({
    detail: 'removedIncarnation',
    next: { above: uid(1), seeds: [at(2)] },
  })
})

it("survives a death watch's quarantine while the other members are a quorum", () => {
  const { did } = setUp(3, {}, { settled: range(1, 3).map(uid) })
  const by = (n: number): Input => ({ type: 'quarantinedBy', ...peer(n), reason: 'deathWatch' })
  expect(did(by(2), by(2))).not.toContain('terminate quarantined')
  expect(did(by(3))).toContain('terminate quarantined')
})

it('resends a command to its target until acknowledged, and warns if there is no quorum', () => {
  const { run, did, events } = setUp()
  expect(did({ type: 'leave', uid: uid(1) })).not.toContain('connect 1')
  expect(did({ type: 'leave', uid: uid(3) })).toContain('system 3')
  expect(did(link(3))).toContain('system 3')
  expect(run(1000).map(summarize)).toContain('system 3')
  expect(run(1000, from(3, { type: 'systemAck', number: 1 })).map(summarize)).not.toContain('system 3')
  run(2000, silence(2), silence(3))
  expect(did({ type: 'leave', uid: uid(2) })).not.toContain('downingWarning')
  expect(events({ type: 'down', uid: uid(2) })[0]).toMatchObject({
    strategy: 'keepMajority',
    warning: expect.stringMatching(/^n2 .* 1 of 3 /),
  })
})

it('notifies its watchers when its work is done, and terminates five seconds later', () => {
  const { run, did } = setUp(3, { holdExit: true })
  expect(
    did(from(3, { type: 'system', number: 1, notice: 'watch' }), changed(1, { status: 'exiting' })),
  ).not.toContain('system 3')
  expect(run(4999, { type: 'exitReady' }).map(summarize)).toContain('system 3')
  expect(run(1).map(summarize)).toContain('terminate left')
})

it('ends a death watch that times out, and quarantines no member without a quorum', () => {
  const { machine, run, did } = setUp()
  for (const n of [2, 3]) did({ type: 'watchDeath', uid: uid(n), failAfterMs: 100 })
  const effects = run(2000, { type: 'unwatchDeath', uid: uid(2) }, silence(2), silence(3))
  expect(effects.map(summarize).filter((name) => name === 'terminated')).toHaveLength(1)
  run(2000)
  expect(machine.state().quarantined).toEqual([])
})

it('releases its seeds after joining, in a large cluster after the ack timeout', () => {
  expect(setUp(31).first).toContain('disconnect 2')
  const { run } = setUp(32)
  run(1149)
  expect(run(1).map(summarize)).toContain('disconnect 2')
})

it('joins through the given seeds, and then offers admission to waiting peers', () => {
  const { machine, did } = setUp(0, { metadata: [['a', 'b']] })
  expect(did({ type: 'setMetadata', metadata: [] }, { type: 'join', seeds: [at(5)] })).toEqual(['connect 5'])
  did(link(8), from(8, { type: 'initJoin' }))
  expect(did({ type: 'found' })).toContain('initJoinAck 8')
  expect(machine.self().metadata).toEqual({ a: 'b' })
})

it('forgets a joiner and another cluster when their links close', () => {
  const { machine, did } = setUp(3, { yieldsToOthers: false })
  const evidence = { isVouched: true, seeds: [], incarnations: [] }
  did(link(8, 3), from(8, JOIN), link(9), from(9, { type: 'initJoinAck', evidence }))
  expect(machine.explain(100)).toMatchObject({
    admissions: [{ ...peer(8, 3), heldBy: [uid(3)], forMs: 90 }],
    otherClusters: [peer(9)],
  })
  did(unlink(8), unlink(9), { type: 'exitReady' })
  expect(machine.explain(100)).toMatchObject({ admissions: [], otherClusters: [] })
})

it.each<Input>([unlink(2), { type: 'sendFailed', to: uid(2) }])(
  'resends its epoch ack after $type',
  (input) => {
    const { did, run } = setUp(
      32,
      {},
      {
        members: [entry(1, { status: 'joining', upNumber: 0 }), ...range(2, 32).map((n) => entry(n))],
        presences: [presence(2, { cut: 1 })],
      },
    )
    // Its parent in the gossip tree never connects, so it syncs with the other linked member.
    run(1050)
    did(
      from(3, { type: 'follow' }),
      from(3, { type: 'vector', vector: [[uid(3), 1]], floor: NO_UID, reply: false }),
    )
    expect(did(input)).toContain('report 3')
  },
)

describe('a member of a large cluster', () => {
  function follower() {
    const members = range(1, 40).map((n) => entry(n, n === 1 ? { status: 'weaklyUp', upNumber: 0 } : {}))
    const node = setUp(40, {}, { members, presences: [presence(2, { cut: 1 })] })
    const observe = vi.spyOn(node.machine['components'].verdictCache, 'evaluate')
    const decide = vi.spyOn(node.machine['components'].downing, 'decideIfDue')
    return { ...node, stages: () => [observe, decide].map(({ mock }) => mock.calls.length > 0) }
  }
  const rows = [{ subject: uid(9), status: 'unreachable', quarantine: 'none' }] as const

  it.each<[string, Input]>([
    ['a duplicate', gossip({ members: [entry(5)] })],
    ['an ack that it forwards', from(3, { type: 'report', number: 1, leader: uid(2), members: [uid(3)] })],
    ['a digest', from(3, { type: 'digest', high: 1, low: 1, isLazy: true })],
  ])('evaluates no rule for %s', (_, input) => {
    const { machine, did } = follower()
    const { evaluations } = machine.work
    did(input)
    expect(machine.work.evaluations).toBe(evaluations)
  })

  it.each<[string, boolean[], Input]>([
    ['metadata', [false, false], gossip({ metadata: [{ uid: uid(3), seq: 2, metadata: [['a', 'b']] }] })],
    ['an epoch', [false, false], gossip({ presences: [presence(2, { cut: 2, seq: 3 })] })],
    ['one suspicion', [true, false], gossip({ rows: [{ observer: uid(3), seq: 2, rollCall: 0, rows }] })],
    ['a status', [true, true], changed(5, { status: 'leaving' })],
  ])('after %s, runs verdicts and downing: %j', (_, expected, input) => {
    const { machine, run, stages } = follower()
    const { evaluations } = machine.work
    run(100, input)
    expect(machine.work.evaluations).toBeGreaterThan(evaluations)
    expect(stages()).toEqual(expected)
  })

  it('requests a second admission only after the first has had time to spread', () => {
    const { did, run } = follower()
    expect(did(from(3, { type: 'initJoinAck' }))).not.toContain('join 3')
    run(1200)
    expect(did(from(3, { type: 'initJoinAck' }))).toContain('join 3')
  })

  it('fences itself after a block that began long before its next deadline', () => {
    const { machine, run } = setUp(40, { random: () => 0.5 })
    run(11_990)
    expect(machine.nextDeadline()).toBeGreaterThan(13_000)
    expect(machine.handle([{ type: 'deadline' }], 18_000).map(summarize)).toContain('selfFenced')
  })
})

it('as a seed, stops questioning joiners once there are many, but still asks the other seeds', () => {
  const { did } = setUp(0, { seeds: [at(1), at(2), at(3)] })
  const questions = (effects: string[]) => effects.filter((effect) => effect.startsWith('initJoin '))
  expect(questions(did({ type: 'join' }, ...range(10, 110).map((n) => link(n))))).toHaveLength(31)
  expect(questions(did(link(2)))).toEqual(['initJoin 2'])
})

it('as a joiner, asks less often while its event loop lags', () => {
  const { machine, did } = setUp(0)
  did({ type: 'join' }, link(2))
  const lateMs = (machine.nextDeadline() as number) + 2000
  expect(machine.handle([{ type: 'deadline' }], lateMs).map(summarize)).toContain('initJoin 2')
  expect(machine.nextDeadline()).toBeGreaterThan(lateMs + 4000)
})

it('stops pushing to a peer after a failed send', () => {
  const { did } = setUp()
  const news: Input = { type: 'setMetadata', metadata: [] }
  did(from(2, { type: 'vector', vector: [[uid(2), 2]], floor: NO_UID, reply: false }))
  expect(did(news)).toContain('gossip 2')
  expect(did({ type: 'sendFailed', to: uid(2) }, news)).not.toContain('gossip 2')
})

it("invites a new incarnation at a member's address, and greets the seeds that it searches for", () => {
  const { did } = setUp(3, { seeds: [at(2), at(7)] })
  expect(did({ type: 'identityChanged', expected: uid(3), actual: peer(9, 3) })).toContain('connect 3')
  expect(did(link(9, 3), link(7), link(6))).toEqual(['initJoinAck 9', 'initJoinAck 7'])
  expect(did(from(6, { type: 'initJoinAck', founder: uid(6) }))).toEqual(['initJoinAck 6'])
})

it.each<[Input, boolean]>([
  [{ type: 'paused', gapMs: 4999 }, true],
  [{ type: 'paused', gapMs: 5000 }, false],
  [silence(2), false],
])('has proof of a restart after %o: %s', (input, isProven) => {
  const { machine, run, did } = setUp(2, { downing: keepReferee({ address: at(2), stableAfterMs: 5000 }) })
  run(1300, input)
  did(link(9, 2), from(9, JOIN), { type: 'identityChanged', expected: uid(2), actual: peer(9, 2) })
  expect(machine.downingObservation().members.some((m) => m.uid === uid(2))).toBe(!isProven)
})

it.each([true, false])(
  'treats its own probe as proof of a restart unless it was refused: %s',
  (isRefused) => {
    const { machine, did } = setUp()
    did(changed(3, { status: 'down', downReason: 'replaced' }))
    did({ type: 'dialFailed', address: at(3), isRefused }, { type: 'probed', uid: uid(3), outcome: 'gone' })
    expect(machine.downingObservation().members).toHaveLength(isRefused ? 3 : 2)
  },
)

it.each([
  [499, 0],
  [500, 500],
  [5000, 5000],
])('with a timer %i ms late, postpones downing by %i ms', (lateMs, excusedMs) => {
  const { machine, run } = setUp(2)
  const decidesMs = () => machine.explain(0).downing.decidesInMs ?? 0
  run(2000, silence(2))
  const before = decidesMs()
  const nowMs = (machine.nextDeadline() ?? 0) + lateMs
  machine.handle([{ type: 'deadline' }], nowMs)
  expect(decidesMs() - before).toBeCloseTo(excusedMs)
  expect(machine.state().fenced).toBe(lateMs === 5000)
  expect(machine.handle([{ type: 'paused', gapMs: 1 }], nowMs)[0]).toMatchObject({
    event: { type: 'selfPaused', gapMs: 1 },
  })
  expect(decidesMs()).toBe(nowMs + 5000)
})

it('counts a process pause neither against the join timeout nor as event loop lag', () => {
  const outside = setUp(0)
  outside.run(20_000, { type: 'join' })
  expect(outside.run(14_000, { type: 'paused', gapMs: 5000 }).map(summarize)).toEqual([
    'selfPaused',
    ...Array(14).fill('probe 2'),
  ])
  const { machine } = setUp(2)
  machine.handle(
    [
      { type: 'paused', gapMs: 4000 },
      { type: 'stalled', uid: uid(2), stalled: true, loopAgeMs: 1000 },
    ],
    4000,
  )
  expect(machine.state().stalled).toHaveLength(1)
})

it('batches evaluation after gossip, but not after a command', () => {
  const { machine } = setUp(20)
  machine.handle([{ type: 'exitReady' }], 10)
  machine.handle([changed(21, {})], 10)
  expect([machine.memberCount(), machine.nextDeadline()]).toEqual([20, 11.05])
  machine.handle([{ type: 'exitReady' }, { type: 'deadline' }], 10)
  expect(machine.memberCount()).toBe(21)
})

it('asks a member that owes a roll call answer, or was probed, as soon as it is linked', () => {
  const { run } = setUp(5)
  run(600, gossip({ presences: [presence(2, { rollCall: 1 })] }))
  expect(run(0, link(4)).map(summarize)).toContain('digest 4')
  const cut = setUp(4)
  expect(
    cut.run(3500, gossip({ presences: [presence(2, { rollCall: 1 })] }), link(4), silence(3)).map(summarize),
  ).toContain('connect 4')
  expect(cut.run(0, link(4)).map(summarize)).toContain('digest 4')
})

it('nominates the asking peer in its first answer, and waits for a member that is verifying', () => {
  const { run } = setUp(0)
  expect(
    run(0, { type: 'join' }, link(2), from(2, { type: 'initJoin', isAboutToFound: true })).at(-1),
  ).toMatchObject({
    message: { named: uid(2) },
  })
  run(5000, from(2, { type: 'initJoinAck' }))
  expect(run(5000, from(2, { type: 'joinPending', reason: 'verifying' })).map(summarize)).not.toContain(
    'initJoin 2',
  )
})

it('greets searched seeds again, and redials an address where a quarantined node answered', () => {
  const { run, did } = setUp(3, { seeds: [2, 7, 8].map(at) })
  run(2000)
  did(link(7))
  expect(run(5000).map(summarize)).toContain('initJoinAck 7')
  expect(run(10_000, { type: 'quarantinedAnswers', address: at(8) }).map(summarize)).toContain('probe 8')
})

it('replaces a member that it sees gone, but not one that it still hears', () => {
  const { run, did } = setUp(3, { aggregation: 'any' })
  run(
    100,
    gossip({
      rows: [
        {
          observer: uid(2),
          seq: 5,
          rollCall: 0,
          rows: [{ subject: uid(3), status: 'unreachable', quarantine: 'none' }],
        },
      ],
    }),
  )
  expect(did(link(9, 3), from(9, JOIN))).not.toContain('memberDowned')
  expect(
    setUp(5).did(
      { type: 'suspicion', uid: uid(3), suspected: true, cause: 'gone' },
      link(9, 3),
      from(9, JOIN),
    ),
  ).toContain('memberDowned')
})

it('resumes in the step that confirms it, and admits no joiner when left without a quorum', () => {
  const { run, did } = setUp(2, { downing: keepReferee({ address: at(2) }) })
  const paused: Input = { type: 'paused', gapMs: 5000 }
  did(paused)
  expect(run(0, from(2, { type: 'digest', high: 0, low: 0, answers: 1 })).map(summarize)).toContain(
    'selfConfirmed',
  )
  expect(did(paused, { type: 'down', uid: uid(2) }, link(9), from(9, { type: 'initJoin' }))).toContain(
    'initJoinNack 9',
  )
})

it('forwards an ack that arrives with its epoch at once, and the next after the rate limit', () => {
  const { machine, run, did } = setUp(32)
  const report = (n: number) => from(3, { type: 'report', number: 9, leader: uid(2), members: [uid(n)] })
  did(changed(1, { status: 'exiting' }))
  expect(run(1, gossip({ presences: [presence(2, { cut: 9 })] }), report(3))).toContainEqual({
    type: 'send',
    to: uid(2),
    message: { type: 'report', number: 9, leader: uid(2), members: [uid(3)] },
  })
  expect(run(3, report(4)).map(summarize)).not.toContain('report 2')
  expect(machine.nextDeadline()).toBeCloseTo(25.64)
  expect(did()).toContain('report 2')
})
