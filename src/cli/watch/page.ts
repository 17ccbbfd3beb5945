/** Renders the screen of `skein watch` from the cluster data and view settings. Pure. */
import type { ClusterExplanation } from '../../cluster/diagnostics/explanation.js'
import { logLine } from '../agent-lines.js'
import { type Fact, factLines, memberFacts } from '../operate/explain-lines.js'
import { rowLines, type TableSpace, titleLines } from '../operate/members-table.js'
import type { MemberRow, MembersView } from '../operate/members-view.js'
import { type Paint, withoutColours } from '../style.js'
import { wrapText } from '../wrap-text.js'
import type { EventLine } from './event-lines.js'
import { arranged, selectedIndex, type ViewSettings } from './view-settings.js'

export interface Seen {
  readonly view: MembersView
  /** Undefined until the first poll completes. */
  readonly explanation: ClusterExplanation | undefined
  /** Oldest first. */
  readonly events: readonly EventLine[]
  /** Why the view may be stale. Undefined while the node answers. */
  readonly fault: string | undefined
}

interface RenderContext extends TableSpace {
  readonly paint: Paint
  readonly nowMs: number
}

/** Returns exactly `height` lines, so that the footer stays at the bottom. */
export function pageLines(seen: Seen, settings: ViewSettings, context: RenderContext): string[] {
  const { width, height, paint } = context
  const fault = seen.fault === undefined ? [] : brief(seen.fault, width).map((line) => paint('red', line))
  const title = [...titleLines(seen.view, width, paint), ...fault]
  const room = Math.max(0, height - title.length - 1)
  const body = BODIES[settings.page](seen, settings, { ...context, height: room }).slice(0, room)
  const blank = Array.from({ length: room - body.length }, () => '')
  return [...title, ...body, ...blank, footer(settings, context)].slice(-height)
}

const BODIES: Readonly<
  Record<ViewSettings['page'], (seen: Seen, settings: ViewSettings, context: RenderContext) => string[]>
> = {
  members: membersPage,
  member: memberPage,
  events: eventsPage,
  help: (_, __, { width, paint }) => factLines(HELP, width, paint),
}

/** Facts on top, the newest events at the bottom, and all the room that they leave for the members. */
function membersPage(seen: Seen, settings: ViewSettings, context: RenderContext): string[] {
  const facts = factsOf(seen, context)
  const rows = arranged(seen.view.members, settings)
  const room = context.height - facts.length
  const eventsMin =
    seen.events.length === 0 ? 0 : Math.min(seen.events.length + 2, Math.floor(room / EVENTS_SHARE))
  const table = tableOf(rows, settings, { ...context, height: room - eventsMin })
  const left = room - table.length - 2
  if (seen.events.length === 0 || left < 1) return [...facts, ...table]
  return [
    ...facts,
    ...table,
    '',
    context.paint('bold', 'recent events'),
    ...newest(seen.events, left, context),
  ]
}

/** Events get up to a third of the lines, or more if there are few members. */
const EVENTS_SHARE = 3

/** Longer explanations are truncated. `skein explain` prints them in full. */
const BRIEF_LINES_MAX = 2
/** The width of the heading column. */
const FACT_INDENT = 15
/** Shorter terminals omit the explanations. */
const FACTS_FROM_LINES = 14

function factsOf({ view, explanation }: Seen, { width, height, paint }: RenderContext): string[] {
  if (explanation === undefined || height < FACTS_FROM_LINES) return []
  const { leadership, convergence, downing, authority, otherClusters = [] } = explanation
  const short = (why: string) => brief(why, width - FACT_INDENT)
  // The view is newer than its explanation.
  const hasUnreachable = view.members.some((m) => m.reachability === 'unreachable')
  const facts: readonly Fact[] = [
    ['other cluster', otherClusters.slice(0, 1).flatMap((other) => short(other.why))],
    ['authority', authority?.wait === undefined ? [] : short(authority.why)],
    ['leader', short(leadership.why)],
    ['convergence', view.converged || convergence.converged ? [] : short(convergence.why)],
    ['downing', hasUnreachable && downing.undecided.length > 0 ? short(downing.why) : []],
  ]
  return [...factLines(facts, width, paint), '']
}

function brief(text: string, width: number): string[] {
  const lines = wrapText(text, '', width)
  if (lines.length <= BRIEF_LINES_MAX) return lines
  const last = lines[BRIEF_LINES_MAX - 1]!.slice(0, width - MORE.length)
  return [...lines.slice(0, BRIEF_LINES_MAX - 1), `${last}${MORE}`]
}

const MORE = ' ...'

/** Renders the rows around the selection. */
function tableOf(
  rows: readonly MemberRow[],
  settings: ViewSettings,
  { width, height, paint, nowMs }: RenderContext,
): string[] {
  if (rows.length === 0) return ['  no matching members']
  const [heading, ...lines] = rowLines(rows, width - MARK.length, paint, nowMs)
  const allRowsFit = lines.length < height
  const room = Math.max(1, height - (allRowsFit ? 1 : 2))
  const selected = selectedIndex(settings, rows)
  const from = Math.max(0, Math.min(selected - Math.floor(room / 2), lines.length - room))
  const shown = lines.slice(from, from + room).map((line, i) => {
    return from + i === selected ? paint('inverse', `${MARK}${withoutColours(line)}`) : `${NO_MARK}${line}`
  })
  const rangeLine = allRowsFit
    ? []
    : [paint('dim', `${NO_MARK}${from + 1} to ${from + shown.length} of ${lines.length}`)]
  return [paint('bold', `${NO_MARK}${heading}`), ...shown, ...rangeLine]
}

const MARK = '> '
const NO_MARK = '  '

/** Renders the same details as `skein explain <node>`. */
function memberPage(
  { view, explanation }: Seen,
  { selected }: ViewSettings,
  { width, paint }: RenderContext,
): string[] {
  const isMember = view.members.some((m) => m.uid === selected)
  const member = explanation?.members.find((m) => m.uid === selected)
  if (explanation === undefined || member === undefined || !isMember)
    return ['', isMember ? 'loading...' : 'no longer a member']
  return ['', ...factLines(memberFacts(explanation, member), width, paint)]
}

/** Renders wrapped events, with the newest at the bottom. */
function eventsPage({ events }: Seen, { skipped }: ViewSettings, { width, height }: RenderContext): string[] {
  const lines: string[] = []
  for (let i = events.length - 1 - skipped; i >= 0 && lines.length < height; i--)
    lines.unshift(...wrapText(lineOf(events[i]!), '', width))
  return lines.slice(-height)
}

/** Renders events truncated to one line each. */
function newest(events: readonly EventLine[], count: number, { width }: RenderContext): string[] {
  return events.slice(-count).map((event) => lineOf(event).slice(0, width))
}

function lineOf({ atMs, ...event }: EventLine): string {
  return logLine(atMs, event)
}

function footer(settings: ViewSettings, { width, paint }: RenderContext): string {
  const { page, isTyping, filter, sort } = settings
  if (isTyping) return `/${filter}_`.slice(0, width)
  const filterNote = filter === '' ? '' : `"${filter}" (esc: all)  `
  const keys =
    page === 'members'
      ? `q quit  ? help  enter details  / filter  s sort: ${sort}  e events`
      : 'q quit  esc back'
  return paint('dim', `${filterNote}${keys}`.slice(0, width))
}

const HELP: readonly Fact[] = [
  ['up, down', ['select a member; also k and j, page up and down, home and end']],
  ['enter', ['show details of the member: its observers and their suspicions']],
  ['/', ['filter by name, address, role, version, uid or state, for example "api unreachable"']],
  ['s', ['sort by problems first, address, name or age']],
  ['e', ['show all events; up scrolls back in time']],
  ['esc', ['go back, or clear the filter']],
  ['Ctrl-Z', ['suspend; resume with fg']],
  ['q', ['quit (also Ctrl-C)']],
  ['', ['']],
  ['status', ['the membership state; a member is removed only after it leaves or is downed']],
  ['reachability', ['whether it responds now; an unreachable member is still a member, and may recover']],
]
