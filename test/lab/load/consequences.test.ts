/** Unit ownership, downings, clock offsets and packet rules in load tests. */
import { describe, expect, it } from 'vitest'
import { ruleLines } from '../../../src/lab/live/port-filter.js'
import { ClockComparison } from '../../../src/lab/load/machines/coordinator.js'
import type { NodeEvent } from '../../../src/lab/load/work/journal.js'
import { downingsSince } from '../../../src/lab/load/work/ledger.js'
import { type ProcessSignal, unitFigures } from '../../../src/lab/load/work/owners.js'

const of = (uid: string, atMs: number) => ({ uid, nodeId: uid[0]!, atMs })
const starts = (uid: string, atMs: number, fence: number): NodeEvent => ({
  type: 'unitStarted',
  unit: 'u',
  fence,
  ...of(uid, atMs),
})
const stops = (uid: string, atMs: number): NodeEvent => ({ type: 'unitStopped', unit: 'u', ...of(uid, atMs) })
const ends = (uid: string, atMs: number, isUnasked = true): NodeEvent => ({
  type: 'ended',
  reason: 'downed',
  isUnasked,
  ...of(uid, atMs),
})
const decides = (uid: string, atMs: number, decision: string, ...down: string[]): NodeEvent => ({
  ...{ type: 'decided', strategy: 'keepMajority', decision, why: '', ...of(uid, atMs) },
  down: down.map((uid) => ({ uid, nodeId: uid[0]! })),
})
const signalled = (type: ProcessSignal['type'], uid: string, atMs: number): ProcessSignal => ({
  type,
  uid,
  atMs,
})

describe('unit ownership', () => {
  it('has one owner during a handover, in any event order', () => {
    const history = [starts('b1', 1300, 2), starts('a1', 0, 1), stops('a1', 1200)]
    expect(unitFigures(history, 1000, 2000)).toEqual({
      ...{ units: 1, starts: 1, ownersMax: 1, twoOwnersMs: 0, doubleStarts: 0, ownerlessMs: 100 },
      ...{ fencesFallen: 0, withoutOwner: 0, ownersStopped: 0 },
    })
    expect(unitFigures(history, 1500, 2000)).toMatchObject({ starts: 0, ownersMax: 1, ownerlessMs: 0 })
    expect(unitFigures([], 0, 1)).toBeUndefined()
  })

  it('detects overlapping owners and a repeated fencing token', () => {
    const history = [starts('a1', 0, 5), starts('b1', 1100, 5), ends('a1', 1400)]
    expect(unitFigures(history, 1000, 2000)).toMatchObject({
      ownersMax: 2,
      twoOwnersMs: 300,
      doubleStarts: 1,
      fencesFallen: 1,
    })
  })

  it('counts the owners that were stopped, but not other nodes', () => {
    const stopped = (...history: (NodeEvent | ProcessSignal)[]) =>
      unitFigures([starts('a1', 0, 1), ...history], 1000, 2000)!.ownersStopped
    expect(stopped(signalled('stood', 'a1', 1100))).toBe(1)
    expect(stopped(stops('a1', 1100), ends('a1', 1200, false))).toBe(1)
    expect(stopped(stops('a1', 900), ends('a1', 1200, false))).toBe(0)
    expect(stopped(ends('b1', 1100))).toBe(0)
  })

  it('excludes a paused process until it resumes', () => {
    const history = [starts('a1', 0, 1), signalled('stood', 'a1', 1000)]
    expect(unitFigures(history, 1000, 1500)).toMatchObject({ ownerlessMs: 500, withoutOwner: 1 })
    history.push(starts('b1', 1600, 2), signalled('wentOn', 'a1', 1800), stops('a1', 1810))
    expect(unitFigures(history, 1000, 2000)).toMatchObject({
      ownerlessMs: 600,
      twoOwnersMs: 10,
      doubleStarts: 0,
      withoutOwner: 0,
    })
  })
})

it('reports who downed each member, whether it was running, and when it rejoined', () => {
  const { downed, decisions } = downingsSince(
    [
      decides('a1', 500, 'downUnreachable', 'x1'),
      decides('a1', 1200, 'downUnreachable', 'b1', 'c1'),
      decides('b1', 1100, 'downReachable', 'b1'),
      ends('b1', 1300),
      ends('d1', 1300, false),
      { type: 'joined', ...of('b2', 1900) },
    ],
    1000,
  )
  expect(downed).toEqual([
    { nodeId: 'b', by: ['itself', 'a'], afterMs: 100, endedAfterMs: 300, backAfterMs: 900 },
    { nodeId: 'c', by: ['a'], afterMs: 200, endedAfterMs: null, backAfterMs: null },
  ])
  expect(decisions.map(({ by, members }) => [by, members])).toEqual([
    ['b', 1],
    ['a', 2],
  ])
})

it('estimates a clock offset within its error bound despite asymmetry and drift', () => {
  const clock = new ClockComparison()
  const behindMs = (atMs: number): number => 5000 + 40e-6 * atMs
  for (let i = 0; i < 600; i++) {
    const [askedMs, thereMs, backMs] = [1000 * i, 1 + ((7 * i) % 40), 1 + ((11 * i) % 3)]
    const [readMs, nowMs] = [askedMs + thereMs, askedMs + thereMs + backMs]
    clock.add(askedMs, readMs - behindMs(readMs), nowMs)
    expect(Math.abs(clock.offsetMs - behindMs(nowMs))).toBeLessThanOrEqual(clock.errorAt(nowMs))
  }
  expect(clock.errorAt(600_000)).toBeLessThan(4)
})

it('filters only node ports and rejects rule injection', () => {
  expect(ruleLines({ from: ['10.0.0.2'], ports: [20001, 20002], share: 1 })).toEqual([
    'ip saddr 10.0.0.2 tcp sport { 20001, 20002 } drop',
    'ip saddr 10.0.0.2 tcp dport { 20001, 20002 } drop',
  ])
  expect(ruleLines({ from: ['fd00::2'], ports: [1], share: 0.01 })[0]).toMatch(
    /^ip6 .* mod 10000 < 100 drop$/,
  )
  expect(() => ruleLines({ from: ['10.0.0.2 accept'], ports: [1], share: 1 })).toThrow('IP addresses')
})
