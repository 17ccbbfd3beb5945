/** Convergence and false positives, as derived from node events. */
import { beforeEach, describe, expect, it } from 'vitest'
import type { ShellEvent } from '../../../src/cluster/events/events.js'
import { Observer } from '../../../src/lab/load/observer.js'
import type { Member } from '../../../src/membership/model/model.js'
import { aMember } from '../../support/members.js'

const [A, B, C] = ['a', 'b', 'c'].map((digit) => digit.repeat(16)) as [string, string, string]

const member = (uid: string): Member => aMember(1, { uid, nodeId: `node-${uid[0]}` })
const listening = (uid: string): ShellEvent => ({ type: 'listening', self: member(uid), transport: 'net' })
const up = (uid: string): ShellEvent => ({ type: 'memberUp', member: member(uid) })
const eventOf = (type: 'unreachable' | 'reachable', ...uids: string[]): ShellEvent => ({
  type,
  members: uids.map(member),
})
const removed = (uid: string): ShellEvent => ({
  type: 'memberRemoved',
  member: member(uid),
  cause: 'left',
})
const closed = { type: 'closed', reason: 'left', detail: '' } as ShellEvent
const all = { up: [A, B, C], unreachable: [], excused: [] }

let observer: Observer

function see(node: string, atMs: number, ...events: readonly ShellEvent[]): void {
  for (const event of events) observer.note(node, event, atMs)
  observer.settle(atMs)
}

/** Starts observers A and B, which both see all three members. */
function formed(): void {
  observer.begin(1000)
  for (const node of [A, B]) observer.note(node, listening(node), 1000)
  see(A, 1100, up(A), up(B), up(C))
  see(B, 1150, up(C), up(A))
  see(B, 1300, up(B))
}

beforeEach(() => {
  observer = new Observer()
})

describe('convergence', () => {
  it('dates from the last view change, even if the expectation is set later', () => {
    formed()
    observer.expect(all)
    const { agreedMs, disagreeing, disagreedMs } = observer.observed(2000)
    expect([agreedMs, disagreeing, disagreedMs]).toEqual([[1100, 1300], 0, 400])
  })

  it('persists when failed members are downed and removed', () => {
    formed()
    observer.expect({ up: [A, B, C], unreachable: [C], excused: [C] })
    see(A, 1400, eventOf('unreachable', C))
    see(B, 1500, eventOf('unreachable', C))
    see(A, 5000, { type: 'memberDowned', member: member(C), reason: 'strategy' })
    observer.sample(5500)
    expect(observer.observed(5500).sizes).toEqual([{ atMs: 5500, members: 2, nodes: 2 }])
    see(A, 6000, removed(C))
    expect(observer.observed(7000)).toMatchObject({ agreedMs: [1400, 1500], disagreeing: 0 })
  })

  it('resolves when the last node has the expected view', async () => {
    formed()
    observer.expect({ up: [A, B, C], unreachable: [C], excused: [C] })
    let isAgreed = false
    const agreed = observer.agreed().then(() => {
      isAgreed = true
    })
    see(A, 1400, eventOf('unreachable', C))
    await Promise.resolve()
    expect([isAgreed, observer.share()]).toEqual([false, { nodes: 2, agreeing: 1 }])
    see(B, 1500, eventOf('unreachable', C))
    await agreed
    expect(observer.observed(1600).agreedMs).toEqual([1400, 1500])
  })

  it('compares incarnations, not only the member count', () => {
    formed()
    observer.expect({ ...all, up: [A, B, 'd'.repeat(16)] })
    expect(observer.observed(2000)).toMatchObject({ agreedMs: [], disagreeing: 2, disagreedMs: 2000 })
  })

  it('ignores a closed node', () => {
    formed()
    see(A, 1400, removed(B))
    observer.expect({ ...all, up: [A, C] })
    expect(observer.observed(1500).disagreeing).toBe(1)
    see(B, 1500, closed)
    expect(observer.observed(1600)).toMatchObject({ agreedMs: [1400], disagreeing: 0 })
  })

  it('counts a temporary divergence as disagreement', () => {
    formed()
    observer.begin(2000)
    observer.expect(all)
    see(A, 2100, eventOf('unreachable', C))
    see(A, 2400, eventOf('reachable', C))
    expect(observer.observed(3000)).toMatchObject({ agreedMs: [2400, 2000], disagreedMs: 300 })
  })
})

describe('false positives', () => {
  it('count once per observer and exclude fault targets', () => {
    formed()
    observer.expect({ ...all, excused: [B] })
    see(A, 1400, eventOf('unreachable', B, C))
    see(B, 1400, eventOf('unreachable', C))
    const { suspicions, falseReports } = observer.observed(1500)
    expect(suspicions).toMatchObject([{ uid: C, reports: 2 }])
    expect(falseReports[0]).toEqual({ atMs: 1400, observer: 'node-a', subject: 'node-c' })
    observer.excuse([C])
    see(A, 1600, eventOf('reachable', C), eventOf('unreachable', C))
    expect(observer.observed(1700).suspicions).toMatchObject([{ uid: C, reports: 2 }])
  })

  it('count as flaps when repeated within a scenario', () => {
    formed()
    const away = [eventOf('unreachable', C), eventOf('reachable', C)]
    see(A, 1400, ...away)
    expect(observer.observed(1500).flaps).toBe(0)
    see(A, 1600, ...away)
    expect(observer.observed(1700).flaps).toBe(1)
    observer.begin(2000)
    see(A, 2100, ...away)
    expect(observer.observed(2200)).toMatchObject({ flaps: 0, suspicions: [{ uid: C, reports: 1 }] })
  })
})

it('changes in one batch count as one view', () => {
  formed()
  observer.begin(2000)
  see(A, 2100, eventOf('unreachable', B), eventOf('unreachable', C))
  expect(observer.observed(2200).views).toHaveLength(2)
})

it('samples count the nodes per reachable cluster size', () => {
  formed()
  see(A, 1400, eventOf('unreachable', C))
  observer.sample(1500)
  expect(observer.observed(1600).sizes).toEqual([
    { atMs: 1500, members: 2, nodes: 1 },
    { atMs: 1500, members: 3, nodes: 1 },
  ])
})
