import { describe, expect, it } from 'vitest'
import { explanationOf } from '../../src/cluster/diagnostics/explanation.js'
import { durationText } from '../../src/cluster/text/duration.js'
import type { ClusterFacts, MemberFacts } from '../../src/membership/view/explain.js'
import { aMember } from '../support/members.js'

function member(n: number, change: Partial<MemberFacts> = {}): MemberFacts {
  return {
    ...aMember(n, { address: { host: 'h', port: n } }),
    statusForMs: 60_000,
    reachabilityForMs: 5000,
    observers: ['0000000000000001', '0000000000000002'],
    accusers: [],
    rollCall: 'answered',
    confirmed: true,
    seenHere: undefined,
    waitsFor: undefined,
    ...change,
  }
}

function facts(change: Partial<ClusterFacts> = {}): ClusterFacts {
  return {
    cluster: 'orders',
    self: '0000000000000001',
    phase: { formed: true, minMembers: 1, minMembersByRole: {}, shutdown: 'none', fenced: false },
    convergence: { converged: true, blockedForMs: undefined, blockers: [] },
    leadership: { leader: '0000000000000001', skipped: [] },
    downing: {
      strategy: 'keepMajority',
      stableAfterMs: 20_000,
      undecided: [],
      decidesInMs: undefined,
      downsAllInMs: undefined,
      awaitsLease: false,
      responsible: '0000000000000001',
    },
    members: [member(1), member(2), member(3)],
    badLinks: [],
    admissions: [],
    quarantined: [],
    otherClusters: [],
    ...change,
  }
}

const UID3 = '0000000000000003'
const BLOCKED = {
  converged: false,
  blockedForMs: 12_000,
  blockers: [{ ...member(3), reason: 'unreachable' }],
} as const

describe('an explanation', () => {
  it('keeps the facts and adds a sentence to each', () => {
    const explanation = explanationOf(facts())
    expect(explanation).toMatchObject(facts())
    expect(explanation.leadership.why).toBe('n1 leads as the eligible member with the lowest address')
    expect(explanation.members[1]?.why).toBe('up for 60 s; reachable')
  })

  it('names the blockers, the duration and the remedy', () => {
    const { convergence, members } = explanationOf(
      facts({
        convergence: BLOCKED,
        members: [member(1), member(2, { status: 'joining', waitsFor: 'convergence' }), member(3)],
      }),
    )
    expect(convergence.why).toBe(
      'has waited 12 s for n3 (unreachable). Until then no member comes up or is removed. Restore the unreachable members, or down them',
    )
    expect(members[1]?.why).toMatch(
      /^joining for 60 s, waits for convergence, blocked by n3 \(unreachable\); reachable$/,
    )
  })

  it('says why a member is unreachable', () => {
    const accusers = [{ observer: '0000000000000002', status: 'unreachable', quarantine: 'none' }] as const
    const why = (change: Partial<MemberFacts>) =>
      explanationOf(facts({ members: [member(1), member(2), member(3, change)] })).members[2]?.why
    expect(why({ reachability: 'unreachable', accusers, seenHere: 'gone' })).toContain(
      'unreachable for 5.0 s: suspected by n2 (observers: 2); this node detected that its process has exited',
    )
    expect(why({ reachability: 'unreachable', rollCall: 'unheard', confirmed: false })).toContain(
      'it has not answered the roll call, and no responding member can reach it',
    )
    const refusing = [{ ...accusers[0], quarantine: 'deathWatch' }] as const
    expect(why({ reachability: 'unreachable', accusers: refusing })).toContain(
      'unreachable for 5.0 s: quarantined by n2, so it can return only as a new incarnation: restart its process, or enable `rejoin`',
    )
    expect(why({ reachability: 'stalled' })).toContain('its event loop is blocked or the process is frozen')
    expect(why({ accusers })).toContain('reachable, though suspected by n2')
  })

  it('says what blocks the whole cluster', () => {
    const why = (change: Partial<ClusterFacts['phase']>) =>
      explanationOf(facts({ phase: { ...facts().phase, ...change } })).phase.why
    expect(why({})).toBe('formed')
    expect(why({ formed: false, minMembers: 3, minMembersByRole: { api: 2 } })).toBe(
      'not formed: 3 member(s) and 2 of role api must join before the first one comes up',
    )
    expect(why({ shutdown: 'preparing' })).toMatch(/being shut down, and not all members know it yet/)
    expect(why({ fenced: true })).toMatch(/^formed. This process was paused/)
  })

  it('gives the pending downing decision and the responsible member', () => {
    const downing = (change: Partial<ClusterFacts['downing']>) =>
      explanationOf(facts({ downing: { ...facts().downing, undecided: [UID3], ...change } })).downing.why
    expect(downing({ decidesInMs: 7300 })).toBe(
      'keepMajority decides in 7.3 s about n3, unless something changes; n1 is responsible',
    )
    expect(downing({ decidesInMs: 0, responsible: undefined })).toMatch(
      /may decide now.*no member is responsible/,
    )
    expect(downing({ decidesInMs: 1, downsAllInMs: 30_000 })).toMatch(
      /If the cluster is still unstable in 30 s, all members are downed$/,
    )
    expect(downing({ strategy: 'leaseMajority', decidesInMs: 1, downsAllInMs: 30_000 })).toMatch(
      /all members are downed except the lease holder$/,
    )
    expect(downing({ decidesInMs: 0, awaitsLease: true })).toMatch(/waits for its lease/)
    expect(downing({ strategy: 'manual', stableAfterMs: 0 })).toMatch(
      /never decides by itself: down n3, or wait/,
    )
  })

  it('truncates long lists of names', () => {
    const members = Array.from({ length: 9 }, (_, i) => member(i + 1))
    const undecided = members.slice(2).map((m) => m.uid)
    const { downing } = explanationOf(
      facts({ members, downing: { ...facts().downing, undecided, decidesInMs: 1 } }),
    )
    expect(downing.why).toContain('n7 and 2 more')
  })

  it('gives no remedy for a node that has already restarted', () => {
    const node = { ...member(9), reason: 'removedAfterDown', returnedAs: undefined } as const
    const admissions = [{ ...member(9), uid: UID3, heldBy: [node.uid], forMs: 0 }]
    const { quarantined } = explanationOf(facts({ quarantined: [node], admissions }))
    expect(quarantined[0]?.why).toMatch(/; it is joining again as uid \w+$/)
  })

  it('says how a quarantined node can rejoin', () => {
    const node = { ...member(9), reason: 'removedAfterDown' } as const
    const { quarantined } = explanationOf(
      facts({
        quarantined: [
          { ...node, returnedAs: undefined },
          { ...node, returnedAs: UID3 },
        ],
      }),
    )
    expect(quarantined.map((q) => q.why)).toEqual([
      'it was removed after having been down; it can return only as a new incarnation: restart its process, or enable `rejoin`',
      `it was removed after having been down; it is back as uid ${UID3}`,
    ])
  })
})

it('durations have one unit, never rounded up', () => {
  const texts = [0, 999.9, 1000, 9999, 10_000, 119_999, 120_000, 7_199_999, 7_200_000, 172_800_000]
  expect(texts.map(durationText)).toEqual([
    '0 ms',
    '999 ms',
    '1.0 s',
    '9.9 s',
    '10 s',
    '119 s',
    '2 min',
    '119 min',
    '2 h',
    '2 d',
  ])
})
