import { describe, expect, it } from 'vitest'
import { makeUid, NO_UID } from '../../../src/base/address.js'
import type { Verdicts } from '../../../src/membership/context/verdicts.js'
import { Overlay } from '../../../src/membership/overlay/overlay.js'
import { computeVerdicts, degradedLinks } from '../../../src/membership/reachability/aggregate.js'
import { ReplicatedState } from '../../../src/membership/state/replicated-state.js'

const NAMES = ['A', 'B', 'C', 'D', 'E'] as const
type Name = (typeof NAMES)[number]
const uidOf = (name: string): string => makeUid(1_700_000_000_000 + name.charCodeAt(0), 1)
const nameOf = (uid: string): string => NAMES.find((n) => uidOf(n) === uid) ?? '?'

interface Situation {
  readonly size: number
  readonly self?: Name
  /** `A>B`: A reports B unreachable. `A~B`: A reports B stalled. */
  readonly rows: readonly string[]
  readonly rollCall?: number
  /** The members that have answered the roll call. */
  readonly answered?: string
  readonly down?: string
  /** The observers that have only just become reachable again. */
  readonly stale?: string
  readonly policy?: 'quorum' | 'any'
  readonly over?: boolean
}

interface Outcome extends Verdicts {
  readonly degraded: ReturnType<typeof degradedLinks>
}

function verdictsFor(s: Situation): Outcome {
  const names = NAMES.slice(0, s.size)
  const state = new ReplicatedState(uidOf(s.self ?? 'A'))
  const member = (n: string) => ({
    uid: uidOf(n),
    nodeId: n,
    address: { host: 'h', port: n.charCodeAt(0) },
    roles: [],
    appVersion: '',
    status: s.down?.includes(n) ? ('down' as const) : ('up' as const),
    upNumber: 1,
    cause: 'none' as const,
    downReason: 'none' as const,
    origin: uidOf(n),
    seq: 1,
  })
  state.merge(
    {
      members: names.map(member),
      rows: names.map((observer) => ({
        observer: uidOf(observer),
        seq: 2,
        rollCall: s.rows.some((r) => r.startsWith(observer)) ? (s.rollCall ?? 1) : 0,
        rows: s.rows
          .filter((r) => r.startsWith(observer))
          .map((r) => ({
            subject: uidOf(r.charAt(2)),
            status: r.charAt(1) === '~' ? ('stalled' as const) : ('unreachable' as const),
            quarantine: 'none' as const,
          })),
      })),
      presences: names.map((n) => ({
        uid: uidOf(n),
        seq: 3,
        rollCall: (s.answered ?? '').includes(n) ? (s.rollCall ?? 1) : 0,
        cut: 0,
        reportNumber: 0,
        reportLeader: NO_UID,
        exitConfirmed: false,
        shuttingDown: false,
        floor: NO_UID,
      })),
      metadata: [],
      broadcasts: [],
      vector: names.map((n) => [uidOf(n), 3] as const),
    },
    uidOf('B'),
  )
  const overlay = new Overlay(10)
  overlay.update([...state.members.keys()])
  const timedOut = new Set(s.over ? names.filter((n) => !(s.answered ?? '').includes(n)).map(uidOf) : [])
  const members = [...state.members.values()]
  const stale = new Set([...(s.stale ?? '')].map(uidOf))
  const policy = s.policy ?? 'quorum'
  const verdicts = computeVerdicts({ state, overlay, policy, members, timedOut, stale })
  return { ...verdicts, degraded: degradedLinks(state, verdicts) }
}

function statuses(verdicts: Verdicts): string {
  return [...verdicts.status]
    .map(([uid, status]) => `${nameOf(uid)}:${status}`)
    .sort()
    .join(' ')
}

function links(verdicts: Outcome): string {
  return verdicts.degraded.map(([o, s]) => `${nameOf(o)}>${nameOf(s)}`).join(' ')
}

describe('verdicts under quorum', () => {
  it.each<[string, Situation, string, string]>([
    ['no member is suspected', { size: 5, rows: [] }, '', ''],
    [
      '{A,B,C,D} | {E}: all four suspect E',
      { size: 5, rows: ['A>E', 'B>E', 'C>E', 'D>E'], answered: 'ABCD' },
      'E:unreachable',
      '',
    ],
    [
      'three of four suffice',
      { size: 5, rows: ['A>E', 'B>E', 'C>E'], answered: 'ABCD' },
      'E:unreachable',
      '',
    ],
    ['half is not more than half', { size: 5, rows: ['A>E', 'B>E'], answered: 'ABCDE' }, '', 'A>E B>E'],
    [
      'one bad link A-B: neither end is believed',
      { size: 5, rows: ['A>B', 'B>A'], answered: 'ABCDE' },
      '',
      'A>B B>A',
    ],
    ['one bad link among three', { size: 3, rows: ['A>B', 'B>A'], answered: 'ABC' }, '', 'A>B B>A'],
    [
      'a node without inbound traffic causes no verdict',
      { size: 5, rows: ['E>A', 'E>B', 'E>C', 'E>D'], answered: 'ABCDE' },
      '',
      'E>A E>B E>C E>D',
    ],
    [
      'a node without inbound traffic causes no verdict among three',
      { size: 3, rows: ['C>A', 'C>B'], answered: 'ABC' },
      '',
      'C>A C>B',
    ],
    ['two partitioned nodes: the only observer decides', { size: 2, rows: ['A>B'] }, 'B:unreachable', ''],
    [
      '{A,B,C} | {D,E} as A sees it',
      { size: 5, rows: ['A>D', 'A>E', 'B>D', 'B>E', 'C>D', 'C>E'], answered: 'ABC' },
      'D:unreachable E:unreachable',
      '',
    ],
    [
      '{A,B,C} | {D,E} as E sees it',
      { size: 5, self: 'E', rows: ['D>A', 'D>B', 'D>C', 'E>A', 'E>B', 'E>C'], answered: 'DE' },
      'A:unreachable B:unreachable C:unreachable',
      '',
    ],
    [
      'a crash beside a bad link',
      { size: 5, rows: ['A>E', 'B>E', 'C>E', 'D>E', 'A>B', 'B>A'], answered: 'ABCD' },
      'E:unreachable',
      'A>B B>A',
    ],
    ['stalled by all', { size: 5, rows: ['A~E', 'B~E', 'C~E', 'D~E'], answered: 'ABCDE' }, 'E:stalled', ''],
    ['a downed observer does not count', { size: 3, rows: ['B>C'], down: 'B', answered: 'ABC' }, '', ''],
  ])('%s', (_, situation, expected, degraded) => {
    const verdicts = verdictsFor(situation)
    expect(statuses(verdicts)).toBe(expected)
    expect(links(verdicts)).toBe(degraded)
  })

  it('ignores a stalled observer, so that of three members the other one decides alone', () => {
    expect(statuses(verdictsFor({ size: 3, rows: ['A~B', 'A>C'], answered: 'A' }))).toBe(
      'B:stalled C:unreachable',
    )
  })

  it('does not let a stalled member vouch for members behind a partition', () => {
    const rows = ['A~C', 'B~C', 'A>D', 'A>E', 'B>D', 'B>E']
    const verdicts = verdictsFor({ size: 5, rows, answered: 'ABC' })
    expect([...verdicts.confirmed].map(nameOf).sort().join('')).toBe('ABC')
    expect(statuses(verdicts)).toBe('C:stalled D:unreachable E:unreachable')
  })

  it('treats a single suspicion as a bad link if the subject has answered the roll call', () => {
    expect(statuses(verdictsFor({ size: 3, rows: ['A>B', 'A~C', 'B~C'], answered: 'AB' }))).toBe('C:stalled')
    expect(statuses(verdictsFor({ size: 3, rows: ['A>B', 'A~C', 'B~C'], answered: 'A' }))).toBe(
      'B:unreachable C:stalled',
    )
  })

  it('remembers a roll call whose opener has left: answers keep its number', () => {
    const rows = ['A>E', 'B>E']
    const verdicts = verdictsFor({ size: 5, rows, rollCall: 7, answered: 'AB', over: true })
    expect([...verdicts.confirmed].map(nameOf).sort().join('')).toBe('ABCD')
  })

  it('after the roll call times out, marks members unreachable that no confirmed member hears', () => {
    const rows = ['A>D', 'A>E', 'B>D', 'B>E', 'C>D', 'C>E']
    const verdicts = verdictsFor({ size: 5, rows, answered: 'ABC', over: true })
    expect([...verdicts.confirmed].map(nameOf).sort().join('')).toBe('ABC')
    expect(statuses(verdicts)).toBe('D:unreachable E:unreachable')
  })

  it('ignores the suspicions of stale observers', () => {
    // {A,B} | {C,D,E} has healed. C, D and E have answered, but have not heard B yet.
    const healed = { size: 5, rows: ['C>B', 'D>B', 'E>B'], answered: 'ABCDE' }
    expect(statuses(verdictsFor(healed))).toBe('B:unreachable')
    expect(statuses(verdictsFor({ ...healed, stale: 'CDE' }))).toBe('')
    const dead = { size: 5, rows: ['A>B', 'C>B', 'D>B', 'E>B'], answered: 'ACDE' }
    expect(statuses(verdictsFor({ ...dead, stale: 'CDE' }))).toBe('B:unreachable')
  })

  it('marks all timed-out members unreachable if one of them has lost inbound traffic', () => {
    // {D,E} do not hear {A,B,C}, which hear them. E watches none of the three.
    const oneWay = { size: 5, rows: ['D>A', 'D>B', 'D>C'], answered: 'ABC' }
    expect(statuses(verdictsFor(oneWay))).toBe('')
    expect(statuses(verdictsFor({ ...oneWay, over: true }))).toBe('D:unreachable E:unreachable')
    // No live member is suspected, so the slow member D stays reachable.
    expect(
      statuses(verdictsFor({ size: 5, rows: ['A>E', 'B>E', 'C>E', 'D>E'], answered: 'ABC', over: true })),
    ).toBe('E:unreachable')
  })

  it('never marks itself unreachable', () => {
    expect(verdictsFor({ size: 3, rows: ['B>A', 'C>A'], answered: 'ABC' }).status.has(uidOf('A'))).toBe(false)
  })
})

describe('verdicts under any', () => {
  it.each<[string, Situation, string]>([
    ['one observer suffices', { size: 5, rows: ['B>E'], answered: 'ABCDE', policy: 'any' }, 'E:unreachable'],
    ['unless it is down', { size: 5, rows: ['B>E'], down: 'B', answered: 'ABCDE', policy: 'any' }, ''],
    [
      'an observer that suspects two live members is at fault',
      { size: 5, rows: ['B>E', 'B>D'], answered: 'ABCDE', policy: 'any' },
      'B:unreachable',
    ],
    [
      'a member that two observers suspect is at fault',
      { size: 5, rows: ['B>E', 'C>E'], answered: 'ABCDE', policy: 'any' },
      'E:unreachable',
    ],
    [
      'unless the suspicions are mutual',
      { size: 5, rows: ['B>E', 'B>D', 'E>B', 'D>B'], answered: 'ABCDE', policy: 'any' },
      'B:unreachable D:unreachable E:unreachable',
    ],
    [
      'this node trusts its own rows even if reported stalled',
      { size: 3, rows: ['B~A', 'A>B'], answered: 'ABC', policy: 'any' },
      'B:unreachable',
    ],
    [
      'one report of a stall suffices',
      { size: 5, rows: ['B~E'], answered: 'ABCDE', policy: 'any' },
      'E:stalled',
    ],
  ])('%s', (_, situation, expected) => {
    expect(statuses(verdictsFor(situation))).toBe(expected)
  })
})
