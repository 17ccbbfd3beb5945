import { describe, expect, it } from 'vitest'
import { makeUid } from '../../src/base/address.js'
import { changeLines } from '../../src/cli/operate/members-command.js'
import { membersLines, type TableSpace } from '../../src/cli/operate/members-table.js'
import { membersView } from '../../src/cli/operate/members-view.js'
import type { ClusterState, Member } from '../../src/membership/model/model.js'
import { aMember, aState } from '../support/members.js'

const STARTED_MS = 1_700_000_000_000
const NOW_MS = STARTED_MS + 90_000
const ANY: TableSpace = { width: Number.POSITIVE_INFINITY, height: Number.POSITIVE_INFINITY }

function member(n: number, change: Partial<Member> = {}): Member {
  return aMember(n, { uid: makeUid(STARTED_MS, n), address: { host: '10.0.0.1', port: 7000 + n }, ...change })
}

function state(...members: Member[]): ClusterState {
  return aState(members)
}

function table(view: ClusterState, space: Partial<TableSpace> = {}): string[] {
  return membersLines(membersView(view), { ...ANY, ...space }, (_, text) => text, NOW_MS)
}

describe('the member table', () => {
  it('has columns for status and reachability, and marks the leader and the oldest', () => {
    const second = member(1, { nodeId: 'b', address: { host: 'h', port: 2 }, reachability: 'stalled' })
    expect(table(state(member(2, { roles: ['api', 'web'] }), second))).toEqual([
      'orders, seen from n2: 2 members, 1 stalled, converged',
      'node  address        status  reachability  up no.  age   roles    note',
      'n2    10.0.0.1:7002  up      reachable     2       90 s  api,web  leader',
      'b     h:2            up      stalled       1       90 s           oldest',
    ])
  })

  it('an unreachable member keeps its place as the oldest', () => {
    const [, , first, second] = table(state(member(1, { reachability: 'unreachable' }), member(2)))
    expect(first).toMatch(/^n1 .*unreachable.*oldest$/)
    expect(second).not.toContain('oldest')
  })

  it('omits empty columns, and then the least important', () => {
    const named = member(1, { nodeId: '10.0.0.1:7001', upNumber: 0, status: 'joining' })
    expect(table(state(named))[1]).toBe('node           status   reachability  age   note')
    const wide = state(member(1, { roles: ['api'] }), member(2))
    const headings = (width: number) => table(wide, { width }).find((line) => line.startsWith('node'))
    expect(headings(80)).toBe('node  address        status  reachability  up no.  age   roles  note')
    expect(headings(70)).toBe('node  address        status  reachability  age   roles  note')
    expect(headings(40)).toBe('node  status  reachability  note')
    for (const width of [48, 60, 80]) {
      for (const line of table(wide, { width })) expect(line.length).toBeLessThanOrEqual(width)
    }
  })

  it('fits the page, and prefers unhealthy members', () => {
    const members = Array.from({ length: 100 }, (_, i) => member(i + 1))
    members[49] = member(50, { reachability: 'unreachable' })
    members[98] = member(99, { status: 'leaving' })
    const lines = table(state(...members), { width: 80, height: 10 })
    expect(lines).toHaveLength(10)
    expect(lines.slice(2, -1).map((line) => line.split(' ')[0])).toEqual([
      'n1',
      'n2',
      'n3',
      'n4',
      'n5',
      'n50',
      'n99',
    ])
    expect(lines.at(-1)).toBe('and 93 more')
    expect(table(state(...members.slice(0, 8)), { height: 10 })).toHaveLength(10)
  })
})

describe('changes between two views', () => {
  it('are a line each, and none where nothing changed', () => {
    const before = membersView(state(member(1), member(2), member(3)))
    expect(changeLines(before, membersView(state(member(1), member(2), member(3))))).toEqual([])
    const after = state(
      member(2, { status: 'leaving' }),
      member(3, { reachability: 'unreachable' }),
      member(4, { status: 'joining' }),
    )
    expect(changeLines(before, membersView(after))).toEqual([
      'n1 (10.0.0.1:7001): removed',
      'n2 (10.0.0.1:7002): up -> leaving',
      'n3 (10.0.0.1:7003): reachable -> unreachable',
      'n4 (10.0.0.1:7004): new, joining, reachable',
      'leader: n1 (10.0.0.1:7001) -> n2 (10.0.0.1:7002)',
    ])
  })
})
