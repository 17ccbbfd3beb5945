/** Draws a recording as a self-contained SVG, with time from left to right and a lane per node. */
import type { Uid } from '../../../base/address.js'
import type { Fault } from '../plan/plan.js'
import { CHARACTER_WIDTH, type Label, type Placed, rowsOfLabels, withoutRepeats } from './labels.js'
import { type Lane, LEFT, lanesOf, RIGHT, rowsOf, Scale } from './lanes.js'
import type { Act, Life, PeerView, Recording, Span } from './recording.js'
import { legend, type Mark, STYLE } from './style.js'

const WIDTH = RIGHT + 20
const FAULT_HEIGHT = 18
/** The height of a lane without the rows of labels below it. */
const LANE_HEIGHT = 44
const LABEL_HEIGHT = 13
const VIOLATION_LINE_HEIGHT = 16
const STATUS_HEIGHT = 16
const REACH_HEIGHT = 12
const STATUSES = ['up', 'leaving', 'exiting', 'weaklyUp', 'joining', 'down'] as const
const REACHABILITIES = ['unreachable', 'stalled', 'reachable'] as const
/** These faults are drawn in the node's own lane. */
const IN_LANES: ReadonlySet<Fault['kind']> = new Set([
  'crash',
  'move',
  'diskLoss',
  'replace',
  'crashBeforeSync',
  'restart',
  'pause',
  'block',
])

export function drawDiagram(recording: Recording, window: Span): string {
  const scale = new Scale({ fromMs: window.fromMs, toMs: Math.max(window.toMs, window.fromMs + 1) })
  const lanes = lanesOf(recording, scale)
  const rows = rowsOf(lanes)
  const shown = recording.faults.filter((f) => !IN_LANES.has(f.fault.kind) && scale.shows(f))
  const faults = rowsOfLabels(shown.map((f) => faultLabel(f, scale)))
  const acts = recording.acts.filter((a) => scale.shows({ fromMs: a.atMs, toMs: a.atMs }))
  const labels = lanes.map((lane, row) => {
    const own = acts.filter((act) => labelRowOf(act, rows) === row)
    return rowsOfLabels(withoutRepeats(laneLabels(lane, own, scale)))
  })
  const violation = violationLines(recording)
  const faultsTop = 44 + violation.length * VIOLATION_LINE_HEIGHT
  const top = faultsTop + faults.length * FAULT_HEIGHT + 26
  const tops = [top]
  for (const { length } of labels) tops.push(tops.at(-1)! + LANE_HEIGHT + length * LABEL_HEIGHT)
  const bottom = tops.at(-1)!
  const height = bottom + 100
  const y = (uid: Uid): number | undefined => {
    const row = rows.get(uid)
    return row === undefined ? undefined : tops[row]! + STATUS_HEIGHT + 6
  }
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" role="img">`,
    `<title>${escapeText(recording.title)}</title>`,
    STYLE,
    `<text class="head" x="12" y="24">${escapeText(recording.title)}</text>`,
    ...axis(scale, top, bottom),
    ...violation.map(
      (line, i) =>
        `<text class="bad" x="12" y="${46 + i * VIOLATION_LINE_HEIGHT}">${escapeText(line)}</text>`,
    ),
    ...faults.flatMap((row, i) => row.map((label) => drawFault(label, faultsTop + i * FAULT_HEIGHT))),
    ...lanes.map((lane, i) => drawLane(lane, scale, tops[i]!)),
    ...acts.map((act) => drawAct(act, scale, y)),
    drawViolation(recording, scale, top, bottom),
    ...labels.flatMap((own, lane) =>
      own.flatMap((row, i) =>
        row.map((label) => drawLaneLabel(label, tops[lane]! + LANE_HEIGHT - 4 + i * LABEL_HEIGHT)),
      ),
    ),
    legend(LEFT, bottom + 26),
    '</svg>\n',
  ].join('\n')
}

function axis(scale: Scale, top: number, bottom: number): string[] {
  const { fromMs, toMs } = scale.window
  const steps = [100, 200, 500, 1000, 2000, 5000, 10_000, 30_000, 60_000, 300_000, 600_000, 3_600_000]
  const step = steps.find((ms) => (toMs - fromMs) / ms <= 16) ?? 86_400_000
  const lines: string[] = []
  for (let atMs = Math.ceil(fromMs / step) * step; atMs <= toMs; atMs += step) {
    const x = scale.x(atMs)
    lines.push(`<line class="grid" x1="${x}" x2="${x}" y1="${top - 6}" y2="${bottom}"/>`)
    lines.push(`<text class="small" x="${x}" y="${top - 10}" text-anchor="middle">${atMs / 1000} s</text>`)
  }
  return lines
}

function faultLabel({ fault, ...span }: Span & { fault: Fault }, scale: Scale): Label {
  const nodes = fault.nodes.map((n) => `n${n}`).join(' ')
  const others = fault.others.length === 0 ? 'the rest' : fault.others.map((n) => `n${n}`).join(' ')
  const text = `${fault.kind}: ${nodes} ${fault.kind === 'deaf' ? '\u2190' : '|'} ${others}`
  return { text, from: scale.x(span.fromMs), to: scale.x(span.toMs) }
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
    `<text x="12" y="${top + 15}">${escapeText(nodeId)}</text>`,
    `<text class="small" x="12" y="${top + 28}" opacity=".7">:${lives.map((life) => life.port).at(-1)}</text>`,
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

/** Wraps the first line of the violation. Its font is 1.2 times as wide as a label's. */
function violationLines({ violation }: Recording): string[] {
  if (violation === undefined) return []
  const { atMs, rule, detail } = violation
  const columns = Math.floor((RIGHT - 12) / (1.2 * CHARACTER_WIDTH))
  const text = `${rule} at ${round(atMs / 1000)} s: ${detail.split('\n')[0]}`
  return text.match(new RegExp(`\\S.{0,${columns - 1}}(?= |$)|\\S{${columns}}`, 'g')) ?? []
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
