/** Formats the member table. Status and reachability are independent, so each has a column. */
import { durationText } from '../../cluster/text/duration.js'
import { type Paint, visibleLength } from '../style.js'
import { columnWidths, tableLines } from '../table.js'
import { attentionRank, type MemberRow, type MembersView } from './members-view.js'

export interface TableSpace {
  /** In characters; `Infinity` without a terminal. */
  readonly width: number
  /** In lines, including the title. */
  readonly height: number
}

interface Column {
  readonly heading: string
  readonly text: (row: MemberRow, nowMs: number) => string
  /** On a narrow terminal, columns with the highest value are dropped first. 0 is never dropped. */
  readonly dropOrder: number
}

const COLUMNS: readonly Column[] = [
  { heading: 'node', text: (row) => row.nodeId, dropOrder: 0 },
  { heading: 'address', text: (row) => (row.address === row.nodeId ? '' : row.address), dropOrder: 2 },
  { heading: 'zone', text: (row) => row.zone ?? '', dropOrder: 1 },
  { heading: 'host', text: (row) => row.host ?? '', dropOrder: 6 },
  { heading: 'status', text: (row) => row.status, dropOrder: 0 },
  { heading: 'reachability', text: (row) => row.reachability, dropOrder: 0 },
  { heading: 'up no.', text: (row) => (row.upNumber === 0 ? '' : String(row.upNumber)), dropOrder: 4 },
  { heading: 'age', text: (row, nowMs) => durationText(Math.max(0, nowMs - row.startedAtMs)), dropOrder: 3 },
  { heading: 'version', text: (row) => row.appVersion, dropOrder: 5 },
  { heading: 'roles', text: (row) => row.roles.join(','), dropOrder: 1 },
  { heading: 'note', text: ({ leader, oldest }) => notes({ leader, oldest }), dropOrder: 0 },
]

function notes(held: Readonly<Record<string, boolean>>): string {
  return Object.keys(held)
    .filter((note) => held[note])
    .join(', ')
}

/** Formats the title and table. If not all members fit, unhealthy ones take priority. */
export function membersLines(view: MembersView, space: TableSpace, paint: Paint, nowMs: number): string[] {
  const title = titleLines(view, space.width, paint)
  const room = space.height - title.length - 1
  // One line says how many are missing.
  const shown = view.members.length <= room ? view.members : mostImportant(view, Math.max(1, room - 1))
  const table = rowLines(shown, space.width, paint, nowMs)
  const missing = view.members.length - shown.length
  return [...title, ...table, ...(missing === 0 ? [] : [paint('dim', `and ${missing} more`)])]
}

/** Formats the cluster name, viewpoint and summary, on two lines if necessary. */
export function titleLines(view: MembersView, width: number, paint: Paint): string[] {
  const self = view.members.find((m) => m.uid === view.self)
  const viewpoint = `${paint('bold', view.cluster)}, seen from ${self?.nodeId ?? 'outside'}:`
  const counts = summary(view, paint).join(', ')
  return visibleLength(`${viewpoint} ${counts}`) <= width ? [`${viewpoint} ${counts}`] : [viewpoint, counts]
}

export function rowLines(rows: readonly MemberRow[], width: number, paint: Paint, nowMs: number): string[] {
  const columns = fittingColumns(rows, width, nowMs)
  return tableLines(
    columns.map(({ heading }) => heading),
    rows.map((row) => columns.map((column) => column.text(row, nowMs))),
    (text, row, column) => paintCell(paint, text, rows[row]!, columns[column]!.heading),
  )
}

/** Lists the counts of unhealthy members, then the convergence state. */
function summary(view: MembersView, paint: Paint): string[] {
  const { members, blockers, otherClusters } = view
  const count = (holds: (row: MemberRow) => boolean) => members.filter(holds).length
  const parts = [`${members.length} member${members.length === 1 ? '' : 's'}`]
  if (otherClusters.length > 0) parts.push(paint('red', 'another cluster of this name'))
  const pending = count((m) => m.status !== 'up')
  if (pending > 0) parts.push(paint('cyan', `${pending} not up`))
  const unreachable = count((m) => m.reachability === 'unreachable')
  if (unreachable > 0) parts.push(paint('red', `${unreachable} unreachable`))
  const stalled = count((m) => m.reachability === 'stalled')
  if (stalled > 0) parts.push(paint('yellow', `${stalled} stalled`))
  if (view.fenced) parts.push(paint('yellow', 'fenced'))
  if (view.shutdown !== 'none') parts.push(paint('yellow', `shutdown ${view.shutdown}`))
  if (!view.formed) return [...parts, 'waiting for minMembers']
  const waits = blockers.length === 0 ? 'converging' : `convergence waits for ${blockers.length}`
  return [...parts, view.converged ? 'converged' : waits]
}

/** Selects the members that most need attention, in their original order. */
function mostImportant({ members }: MembersView, room: number): readonly MemberRow[] {
  const kept = new Set(members.toSorted((a, b) => attentionRank(a) - attentionRank(b)).slice(0, room))
  return members.filter((m) => kept.has(m))
}

/** Drops optional columns that are empty or do not fit. The rest may still exceed the width. */
function fittingColumns(rows: readonly MemberRow[], width: number, nowMs: number): readonly Column[] {
  let columns = COLUMNS.filter(
    ({ dropOrder, text }) => dropOrder === 0 || rows.some((row) => text(row, nowMs) !== ''),
  )
  const lineWidth = () =>
    columnWidths(
      columns.map(({ heading }) => heading),
      rows.map((row) => columns.map(({ text }) => text(row, nowMs))),
    ).reduce((sum, column) => sum + column + 2, -2)
  while (lineWidth() > width) {
    const last = Math.max(...columns.map(({ dropOrder }) => dropOrder))
    if (last === 0) break
    columns = columns.filter(({ dropOrder }) => dropOrder !== last)
  }
  return columns
}

/** Colours only abnormal values. */
function paintCell(paint: Paint, text: string, row: MemberRow, heading: string): string {
  if (heading === 'status' && row.status !== 'up') return paint(row.status === 'down' ? 'red' : 'cyan', text)
  if (heading !== 'reachability' || row.reachability === 'reachable') return text
  return paint(row.reachability === 'stalled' ? 'yellow' : 'red', text)
}
