/**
 * Builds the demo's member table, with one row per incarnation. Reachability combines the views of all
 * responsive agents; membership is the first agent's view.
 */
import { formatAddress } from '../../../base/address.js'
import { tableLines } from '../../../cli/table.js'
import type { ClusterState, Member, MemberStatus, RemovalCause } from '../../../membership/model/model.js'

export interface MemberRow {
  readonly nodeId: string
  readonly address: string
  readonly uid: string
  readonly membership: MemberStatus
  /** `reachable`, or the worst verdict and how many agents report it. `-` after removal. */
  readonly reachability: string
  /** For example `leader`, `quarantined` or `left`. */
  readonly note: string
}

/** The contents of a `memberRemoved` event. */
export interface Departed {
  readonly member: Member
  readonly cause: RemovalCause
}

/** Rows by nodeId, then by incarnation. The first state is the viewpoint; none gives no rows. */
export function memberRows(states: readonly ClusterState[], departed: readonly Departed[]): MemberRow[] {
  const [view] = states
  if (view === undefined) return []
  const rows = view.members.map((member) =>
    rowOf(
      member,
      member.status,
      verdict(states, member.uid),
      view.leader?.uid === member.uid ? 'leader' : '',
    ),
  )
  const gone = departed
    .filter(({ member }) => !view.members.some((m) => m.uid === member.uid))
    .map(({ member, cause }) =>
      rowOf(
        member,
        'removed',
        '-',
        view.quarantined.some((q) => q.uid === member.uid) ? 'quarantined' : cause,
      ),
    )
  return [...rows, ...gone].sort((a, b) => compareText(a.nodeId, b.nodeId) || compareText(a.uid, b.uid))
}

function rowOf(member: Member, membership: MemberStatus, reachability: string, note: string): MemberRow {
  const { nodeId, address, uid } = member
  return { nodeId, address: formatAddress(address), uid, membership, reachability, note }
}

/** Ignores the member's own view, in which it is always reachable. */
function verdict(states: readonly ClusterState[], uid: string): string {
  const others = states.filter((state) => state.self.uid !== uid)
  const verdicts = others.map((state) => state.members.find((m) => m.uid === uid)?.reachability)
  for (const status of ['unreachable', 'stalled'] as const) {
    const count = verdicts.filter((s) => s === status).length
    if (count > 0) return `${status} (${count} of ${others.length})`
  }
  return 'reachable'
}

function compareText(a: string, b: string): number {
  return a < b ? -1 : a > b ? 1 : 0
}

const HEADINGS = ['node', 'address', 'incarnation', 'membership', 'reachability', 'note'] as const

export type Paint = (text: string, row: MemberRow, column: (typeof HEADINGS)[number]) => string

/** Lines of the table. `paint` may colour a cell that has already been padded. */
export function memberLines(rows: readonly MemberRow[], paint: Paint = (text) => text): string[] {
  const cells = rows.map((m) => [m.nodeId, m.address, m.uid, m.membership, m.reachability, m.note])
  return tableLines(HEADINGS, cells, (text, row, column) => paint(text, rows[row]!, HEADINGS[column]!))
}
