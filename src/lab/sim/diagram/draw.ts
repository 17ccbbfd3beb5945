/** Draws a recording as a self-contained SVG, with time from left to right and a lane per node. */
import type { Uid } from '../../../base/address.js'
import { hasSides, ONE_WAY } from '../injector.js'
import type { Act, Injected, Life, PeerView, Recording, Span } from './recording.js'

/** The widths of the two layouts. The style shows the one that fits the screen. */
const WIDTHS = { wide: 1280, narrow: 390 }
/** The left end of the lanes, and the margin of all other content. */
const LEFT = 50
const MARGIN = 10

/** One row, with incarnations of one node that do not overlap in time. */
interface Lane {
  readonly nodeId: string
  readonly lives: readonly Life[]
}

/** Diagram layout: assigns incarnations to lanes, and maps time to x coordinates. */
class Scale {
  constructor(
    readonly window: Span,
    /** The right end of the lanes. */
    readonly right: number,
  ) {}

  /** Clamped to the window. */
  x(atMs: number): number {
    const { fromMs, toMs } = this.window
    const part = (Math.min(Math.max(atMs, fromMs), toMs) - fromMs) / (toMs - fromMs)
    return Math.round((LEFT + part * (this.right - LEFT)) * 10) / 10
  }

  shows({ fromMs, toMs }: Span): boolean {
    return toMs >= this.window.fromMs && fromMs <= this.window.toMs
  }
}

/** The time until which the incarnation runs or any node lists it. */
function seenUntilMs({ toMs, views }: Life): number {
  const last = views.findLast((view) => Object.keys(view.status).length > 0)
  const next = last === undefined ? undefined : views[views.indexOf(last) + 1]
  return Math.max(toMs, last === undefined ? 0 : (next?.atMs ?? Number.POSITIVE_INFINITY))
}

function lanesOf({ lives }: Recording, scale: Scale): readonly Lane[] {
  const lanes: { nodeId: string; lives: Life[] }[] = []
  for (const life of lives) {
    if (!scale.shows({ fromMs: life.fromMs, toMs: seenUntilMs(life) })) continue
    const free = lanes.find(
      ({ nodeId, lives: [...all] }) =>
        nodeId === life.nodeId && all.every((other) => seenUntilMs(other) <= life.fromMs),
    )
    if (free === undefined) lanes.push({ nodeId: life.nodeId, lives: [life] })
    else free.lives.push(life)
  }
  return lanes.sort((a, b) => a.nodeId.localeCompare(b.nodeId, 'en', { numeric: true }))
}

/** The row of each incarnation that is shown. */
function rowsOf(lanes: readonly Lane[]): ReadonlyMap<Uid, number> {
  return new Map(lanes.flatMap(({ lives }, row) => lives.map(({ uid }) => [uid, row] as const)))
}

const FAULT_HEIGHT = 18
/** The height of a lane without the rows of labels below it. */
const LANE_HEIGHT = 44
const LABEL_HEIGHT = 13
const LINE_HEIGHT = 16
const TICK_WIDTH = 50
const STATUS_HEIGHT = 16
const REACH_HEIGHT = 12
const STATUSES = ['up', 'leaving', 'exiting', 'weaklyUp', 'joining', 'down'] as const
const REACHABILITIES = ['unreachable', 'stalled', 'reachable'] as const

export function drawDiagram(recording: Recording, { fromMs, toMs }: Span): string {
  const window = { fromMs, toMs: Math.max(toMs, fromMs + 1) }
  const layouts = Object.entries(WIDTHS).map(([name, width]) => {
    const { parts, height } = layOut(recording, new Scale(window, width - 2 * MARGIN))
    const start = `<svg class="${name}" viewBox="0 0 ${width} ${height}" preserveAspectRatio="xMinYMin">`
    return { height, svg: [start, ...parts, '</svg>'].join('\n') }
  })
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTHS.wide}" height="${layouts[0]!.height}" role="img">`,
    `<title>${escapeText(recording.title)}</title>`,
    style(layouts[1]!.height),
    ...layouts.map(({ svg }) => svg),
    '</svg>\n',
  ].join('\n')
}

function layOut(recording: Recording, scale: Scale): { parts: string[]; height: number } {
  const lanes = lanesOf(recording, scale)
  const rows = rowsOf(lanes)
  const shown = recording.faults.filter(({ fromMs }) => fromMs <= scale.window.toMs)
  const faults = rowsOfLabels(
    shown.map((fault) => faultLabel(fault, scale)),
    scale,
  )
  const acts = recording.acts.filter((a) => scale.shows({ fromMs: a.atMs, toMs: a.atMs }))
  const labels = lanes.map((lane, row) => {
    const own = acts.filter((act) => labelRowOf(act, rows) === row)
    return rowsOfLabels(withoutRepeats(laneLabels(lane, own, scale)), scale)
  })
  const { title, violation } = recording
  const broken =
    violation && `${violation.rule} at ${round(violation.atMs / 1000)} s: ${violation.detail.split('\n')[0]}`
  const heading = [...linesOf(title, 'head', scale), ...linesOf(broken ?? '', 'bad', scale)]
  const faultsTop = 20 + heading.length * LINE_HEIGHT
  const top = faultsTop + faults.length * FAULT_HEIGHT + 26
  const tops = [top]
  for (const { length } of labels) tops.push(tops.at(-1)! + LANE_HEIGHT + length * LABEL_HEIGHT)
  const bottom = tops.at(-1)!
  const key = legend(scale, bottom + 20)
  const y = (uid: Uid): number | undefined => {
    const row = rows.get(uid)
    return row === undefined ? undefined : tops[row]! + STATUS_HEIGHT + 6
  }
  const parts = [
    ...heading.map((draw, i) => draw(22 + i * LINE_HEIGHT)),
    ...axis(scale, top, bottom),
    ...faults.flatMap((row, i) => row.map((label) => drawFault(label, faultsTop + i * FAULT_HEIGHT))),
    ...lanes.map((lane, i) => drawLane(lane, scale, tops[i]!)),
    ...acts.map((act) => drawAct(act, scale, y)),
    drawViolation(recording, scale, top, bottom),
    ...labels.flatMap((own, lane) =>
      own.flatMap((row, i) =>
        row.map((label) => drawLaneLabel(label, tops[lane]! + LANE_HEIGHT - 4 + i * LABEL_HEIGHT)),
      ),
    ),
    ...key.parts,
  ]
  return { parts, height: key.bottom }
}

function axis(scale: Scale, top: number, bottom: number): string[] {
  const { fromMs, toMs } = scale.window
  const steps = [100, 200, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000, 300_000, 600_000, 3_600_000]
  const step = steps.find((ms) => (toMs - fromMs) / ms <= (scale.right - LEFT) / TICK_WIDTH) ?? 86_400_000
  const lines: string[] = []
  for (let atMs = Math.ceil(fromMs / step) * step; atMs <= toMs; atMs += step) {
    const x = scale.x(atMs)
    lines.push(`<line class="grid" x1="${x}" x2="${x}" y1="${top - 6}" y2="${bottom}"/>`)
    lines.push(`<text class="small" x="${x}" y="${top - 10}" text-anchor="middle">${atMs / 1000} s</text>`)
  }
  return lines
}

/** A fault that began before the window is at its left edge, with its time. */
function faultLabel({ fault, fromMs, toMs, isSkipped }: Injected, scale: Scale): Label {
  const [nodes, others] = [fault.nodes, fault.others].map((numbers) => numbers.map((n) => `n${n}`).join(' '))
  const side = hasSides(fault) ? ` ${ONE_WAY.has(fault.kind) ? '\u2190' : '|'} ${others || 'the rest'}` : ''
  const time = fromMs < scale.window.fromMs ? ` at ${round(fromMs / 1000)} s` : ''
  const text = `${fault.kind}${isSkipped ? '*' : ''}${time}: ${nodes}${side}`
  return { text, from: scale.x(fromMs), to: scale.x(toMs) }
}

function drawFault(label: Placed, top: number): string {
  const { from, to } = label
  return `<rect class="fault" x="${from}" y="${top}" width="${width(from, to)}" height="${FAULT_HEIGHT - 4}"/>${drawLabel(label, top + 11)}`
}

/** A decision is labelled at the node that made it, and any other act at its target. */
function labelRowOf({ kind, by, on }: Act, rows: ReadonlyMap<Uid, number>): number | undefined {
  const targets = kind === 'decision' ? [] : on
  return [...targets, by].map((uid) => rows.get(uid)).find((row) => row !== undefined)
}

function laneLabels({ lives }: Lane, acts: readonly Act[], scale: Scale): Label[] {
  const at = (text: string, atMs: number): Label => ({ text, from: scale.x(atMs), to: scale.x(atMs) })
  return [
    ...acts.map(({ what, atMs }) => at(what, atMs)),
    ...lives.flatMap((life) => (endsWithin(life, scale) ? at(life.end!, life.toMs) : [])),
  ]
}

function endsWithin({ end, toMs }: Life, scale: Scale): boolean {
  return end !== undefined && scale.shows({ fromMs: toMs, toMs })
}

/** Covers the lines that cross the label. A tick shows the time. */
function drawLaneLabel(label: Placed, top: number): string {
  const tick = `<path class="tick" d="M${label.from} ${top}v11"/>`
  const paper = `<rect class="paper" x="${label.x}" y="${top}" width="${round(label.text.length * CHARACTER_WIDTH)}" height="${LABEL_HEIGHT}"/>`
  return paper + tick + drawLabel(label, top + 10)
}

function drawLabel({ text, x }: Placed, y: number): string {
  return `<text class="label halo" x="${x}" y="${y}">${escapeText(text)}</text>`
}

function drawLane({ nodeId, lives }: Lane, scale: Scale, top: number): string {
  return [
    `<text x="${MARGIN}" y="${top + 15}">${escapeText(nodeId)}</text>`,
    `<text class="small" x="${MARGIN}" y="${top + 28}" opacity=".7">:${lives.map((life) => life.port).at(-1)}</text>`,
    ...lives.map((life) => drawLife(life, scale, top)),
  ].join('\n')
}

function drawLife(life: Life, scale: Scale, top: number): string {
  const reachTop = top + STATUS_HEIGHT + 2
  const lineY = reachTop + REACH_HEIGHT + 5
  const parts = [
    ...drawShares(life.views, scale, top, STATUS_HEIGHT, STATUSES, (view) => view.status),
    ...drawShares(life.views, scale, reachTop, REACH_HEIGHT, REACHABILITIES, (view) => view.reachability),
  ]
  if (scale.shows(life)) {
    const [from, to] = [scale.x(life.fromMs), scale.x(life.toMs)]
    parts.push(`<line class="process" x1="${from}" x2="${to}" y1="${lineY}" y2="${lineY}"/>`)
    if (life.fromMs > scale.window.fromMs)
      parts.push(`<line class="process" x1="${from}" x2="${from}" y1="${lineY - 4}" y2="${lineY + 4}"/>`)
    if (endsWithin(life, scale)) parts.push(`<path class="end" d="M${to - 4} ${lineY - 4}l8 8m0-8l-8 8"/>`)
  }
  for (const halt of life.halts) {
    if (!scale.shows(halt)) continue
    const [from, to] = [scale.x(halt.fromMs), scale.x(Math.min(halt.toMs, life.toMs))]
    parts.push(`<rect class="halt" x="${from}" y="${lineY - 3}" width="${width(from, to)}" height="6"/>`)
  }
  return parts.join('\n')
}

/** Draws stacked bands. Each band's height is the share of nodes that have that view. */
function drawShares<T extends Mark>(
  views: readonly PeerView[],
  scale: Scale,
  top: number,
  height: number,
  marks: readonly T[],
  countsOf: (view: PeerView) => Readonly<Partial<Record<T, number>>>,
): string[] {
  const paths = new Map<T, string>()
  views.forEach((view, i) => {
    const span = { fromMs: view.atMs, toMs: views[i + 1]?.atMs ?? Number.POSITIVE_INFINITY }
    const [from, to] = [scale.x(span.fromMs), scale.x(span.toMs)]
    if (!scale.shows(span) || to <= from) return
    let bandTop = top + height
    for (const mark of marks) {
      const bandHeight = round(((countsOf(view)[mark] ?? 0) / view.others) * height)
      if (bandHeight === 0) continue
      bandTop = round(bandTop - bandHeight)
      paths.set(mark, `${paths.get(mark) ?? ''}M${from} ${bandTop}H${to}v${bandHeight}H${from}z`)
    }
  })
  return [...paths].map(([mark, d]) => `<path class="${mark}" d="${d}"/>`)
}

/** Draws a line from the acting node to each target. `y` is undefined for hidden nodes. */
function drawAct(act: Act, scale: Scale, y: (uid: Uid) => number | undefined): string {
  const x = scale.x(act.atMs)
  const from = y(act.by)
  const targets = act.on.flatMap((uid) => y(uid) ?? [])
  const lines = targets.map((to) => {
    const line = from === undefined || from === to ? '' : `<path d="M${x} ${from}V${to}"/>`
    return `${line}<circle cx="${x}" cy="${to}" r="2.5"/>`
  })
  if (from !== undefined && act.kind === 'decision') lines.push(`<path d="M${x - 6} ${from}l6-6l6 6l-6 6z"/>`)
  if (from !== undefined && act.kind === 'operator') lines.push(`<path d="M${x - 5} ${from + 4}l5-9l5 9z"/>`)
  return `<g class="${act.kind} act">${lines.join('')}</g>`
}

/** Wraps a text, and returns a function that draws each line at a height. A heading is 1.2 times as wide as a label. */
function linesOf(text: string, kind: 'head' | 'bad' | 'label', scale: Scale): ((y: number) => string)[] {
  const columns = Math.floor(scale.right / (kind === 'label' ? 1 : 1.2) / CHARACTER_WIDTH)
  const lines = text.match(new RegExp(`\\S.{0,${columns - 1}}(?= |$)|\\S{${columns}}`, 'g')) ?? []
  return lines.map((line) => (y) => `<text class="${kind}" x="${MARGIN}" y="${y}">${escapeText(line)}</text>`)
}

function drawViolation({ violation }: Recording, scale: Scale, top: number, bottom: number): string {
  if (violation === undefined) return ''
  const x = scale.x(violation.atMs)
  return `<line class="violation" x1="${x}" x2="${x}" y1="${top - 6}" y2="${bottom}"/>`
}

function width(from: number, to: number): number {
  return round(Math.max(to - from, 1.5))
}

function round(value: number): number {
  return Math.round(value * 10) / 10
}

function escapeText(text: string): string {
  return text
    .replaceAll('&', '&amp;')
    .replaceAll('<', '&lt;')
    .replaceAll('>', '&gt;')
    .replaceAll('"', '&quot;')
}

// Arranges labels in rows, so that none overlaps another or leaves the diagram.

/** Labels use a monospace font, so that their width is known without a browser. */
const CHARACTER_WIDTH = 6.1
const GAP = 4

interface Label {
  readonly text: string
  /** The extent of what it describes. */
  readonly from: number
  readonly to: number
}

interface Placed extends Label {
  /** The left end of the text. */
  readonly x: number
}

/** A label goes into the first row with room for both its text and its extent. */
function rowsOfLabels(labels: readonly Label[], scale: Scale): Placed[][] {
  const lengthMax = Math.floor((scale.right - LEFT) / CHARACTER_WIDTH) - 1
  const rows: { readonly labels: Placed[]; until: number }[] = []
  const placed = labels.map(({ text: whole, from, to }) => {
    const text = whole.length > lengthMax ? `${whole.slice(0, lengthMax - 1)}\u2026` : whole
    const width = text.length * CHARACTER_WIDTH
    const x = Math.round(leftOfText(from, to, width, scale.right))
    return { label: { text, from, to, x }, left: Math.min(from, x), right: Math.max(to, x + width) }
  })
  for (const { label, left, right } of placed.sort((a, b) => a.left - b.left)) {
    const row = rows.find(({ until }) => until + GAP <= left) ?? { labels: [], until: 0 }
    if (row.labels.length === 0) rows.push(row)
    row.labels.push(label)
    row.until = right
  }
  return rows.map((row) => row.labels)
}

/** The text goes inside the extent, or else after it, or else before it. */
function leftOfText(from: number, to: number, width: number, right: number): number {
  if (from + GAP + width <= to) return from + GAP
  return to + GAP + width <= right ? to + GAP : Math.max(LEFT, from - GAP - width)
}

/** Drops a label that would overlap an earlier one with the same text. */
function withoutRepeats(labels: readonly Label[]): Label[] {
  const untilOf = new Map<string, number>()
  return labels
    .toSorted((a, b) => a.from - b.from)
    .filter(({ text, from }) => {
      if (from < (untilOf.get(text) ?? 0)) return false
      untilOf.set(text, from + text.length * CHARACTER_WIDTH)
      return true
    })
}

// Colours, patterns and the legend. Colours follow the reader's light or dark mode.

/** The CSS class of each mark, with its colours in light and dark mode. */
const COLOURS = {
  joining: ['#9ecae9', '#2f5f80'],
  weaklyUp: ['#5fb3b3', '#3b8787'],
  up: ['#4c78a8', '#6a9bd0'],
  leaving: ['#b99ad6', '#8d6bb0'],
  exiting: ['#8a63b3', '#b48ede'],
  down: ['#3d3d3d', '#d8d8d8'],
  reachable: ['#dfe8df', '#29372c'],
  stalled: ['#f2b134', '#d9982a'],
  unreachable: ['#e0524d', '#e5645f'],
} as const

type Mark = keyof typeof COLOURS

const PAPER = { paper: ['#ffffff', '#16181c'], ink: ['#1d2025', '#e4e6ea'], faint: ['#d5d8dd', '#3a3e45'] }

function variables(mode: 0 | 1): string {
  const all = Object.entries({ ...COLOURS, ...PAPER })
  return all.map(([name, modes]) => `--${name}:${modes[mode]}`).join(';')
}

/**
 * A phone lays a file out 980 px wide, and then shrinks it. As the source of an `<img>`, which has no scripting,
 * the diagram cannot change its height, so it stays wide.
 */
const style = (narrowHeight: number) => `<style>
svg{${variables(0)};background:var(--paper);font:12px system-ui,sans-serif;max-width:100%}
@media(prefers-color-scheme:dark){svg{${variables(1)}}}
.narrow{display:none}
@media(max-width:999px) and (scripting:enabled){:root{height:${Math.ceil((100 * narrowHeight) / WIDTHS.narrow)}vw}.wide{display:none}.narrow{display:inline}}
text{fill:var(--ink)}
.small{font-size:10px}.head,.bad{font:600 12px monospace}
.label{font:10px monospace}.bad{fill:var(--unreachable)}.paper{fill:var(--paper)}.tick{stroke:var(--ink)}
.halo{stroke:var(--paper);stroke-width:3px;paint-order:stroke}
.grid{stroke:var(--faint);stroke-width:1}
.process{stroke:var(--ink);stroke-width:2}.end{stroke:var(--ink);stroke-width:2;fill:none}
.halt{fill:url(#halted)}.fault{fill:url(#fault);stroke:var(--ink);stroke-width:.7}
.leader{stroke:var(--up);fill:var(--up)}.decision{stroke:var(--unreachable);fill:var(--unreachable)}
.operator{stroke:var(--exiting);fill:var(--exiting)}.act{stroke-width:1.3}
.violation{stroke:var(--unreachable);stroke-width:2;stroke-dasharray:6 3}
${Object.keys(COLOURS)
  .map((name) => `.${name}{fill:var(--${name})}`)
  .join('')}
.unreachable{fill:url(#silent)}.weaklyUp{fill:url(#weak)}
</style>
<defs>
<pattern id="silent" width="5" height="5" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><rect width="5" height="5" fill="var(--unreachable)"/><rect width="1.2" height="5" fill="var(--paper)" opacity=".55"/></pattern>
<pattern id="weak" width="4" height="4" patternUnits="userSpaceOnUse"><rect width="4" height="4" fill="var(--weaklyUp)"/><rect width="4" height="1" fill="var(--paper)" opacity=".6"/></pattern>
<pattern id="halted" width="6" height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(-45)"><rect width="2" height="6" fill="var(--ink)"/></pattern>
<pattern id="fault" width="7" height="7" patternUnits="userSpaceOnUse" patternTransform="rotate(45)"><rect width="7" height="7" fill="var(--paper)"/><rect width="1" height="7" fill="var(--faint)"/></pattern>
</defs>`

/** Each mark is 16 units wide, and centred on the height 0. */
const KEYS: readonly (readonly [text: string, mark: string])[] = [
  ...Object.keys(COLOURS).map((name) => [name, `<path class="${name}" d="M0-6h16v12H0z"/>`] as const),
  ['process starts and runs', '<path class="end" d="M1-4v8M1 0h15"/>'],
  ['process or membership ends', '<path class="end" d="M4-4l8 8m0-8l-8 8"/>'],
  ['paused or blocked', '<path class="halt" d="M0-3h16v6H0z"/>'],
  ['injected fault', '<path class="fault" d="M0-6h16v12H0z"/>'],
  ['leader acts on a node', '<g class="leader act"><path d="M8-7V3"/><circle cx="8" cy="3" r="2.5"/></g>'],
  ['strategy decides', '<path class="decision act" d="M2 0l6-6l6 6l-6 6z"/>'],
  ['operator acts', '<path class="operator act" d="M3 4l5-9l5 9z"/>'],
  ['rule broken', '<path class="violation" d="M8-7V8"/>'],
]
const LEGEND_NOTE =
  'Each lane has a node and its port. Upper band: membership. Lower band: reachability. The height of a colour is the share of the other nodes that see that state. A dot marks the target of an act. A fault "a|b" affects both directions, and "a\u2190b" only the traffic to a. A fault with * did less than planned.'

function legend(scale: Scale, top: number): { parts: string[]; bottom: number } {
  let [x, y] = [MARGIN, top]
  const keys = KEYS.map(([text, mark]) => {
    const width = 21 + text.length * CHARACTER_WIDTH
    if (x + width > scale.right) [x, y] = [MARGIN, y + LINE_HEIGHT + 2]
    const key = `<g transform="translate(${x} ${y})">${mark}<text class="label" x="21" y="4">${text}</text></g>`
    x += Math.ceil(width) + 14
    return key
  })
  const note = linesOf(LEGEND_NOTE, 'label', scale).map((draw, i) => draw(y + 24 + i * LABEL_HEIGHT))
  return { parts: [...keys, ...note], bottom: y + 24 + note.length * LABEL_HEIGHT }
}
