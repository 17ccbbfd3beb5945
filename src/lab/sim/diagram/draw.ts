/** Draws a recording as a self-contained SVG, with time from left to right and a lane per node. */
import type { Uid } from '../../../core/model/address.js'
import type { Fault } from '../plan/plan.js'
import { LANE_HEIGHT, type Lane, LEFT, lanesOf, pack, RIGHT, rowsOf, Scale } from './lanes.js'
import type { Act, Life, PeerView, Recording, Span } from './recording.js'
import { legend, type Mark, STYLE } from './style.js'

const WIDTH = RIGHT + 20
const FAULT_HEIGHT = 18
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
/** The approximate width of one character in a label. */
const CHARACTER_WIDTH = 5.6

export function drawDiagram(recording: Recording, window: Span): string {
  const scale = new Scale({ fromMs: window.fromMs, toMs: Math.max(window.toMs, window.fromMs + 1) })
  const lanes = lanesOf(recording, scale)
  const rows = rowsOf(lanes)
  const shown = recording.faults.filter((f) => !IN_LANES.has(f.fault.kind) && scale.shows(f))
  const msOfLabel = (160 / (RIGHT - LEFT)) * (scale.window.toMs - scale.window.fromMs)
  const faults = pack(shown, msOfLabel)
  const faultsTop = recording.violation === undefined ? 44 : 64
  const top = faultsTop + faults.length * FAULT_HEIGHT + 26
  const bottom = top + lanes.length * LANE_HEIGHT
  const height = bottom + 100
  const y = (uid: Uid): number | undefined => {
    const row = rows.get(uid)
    return row === undefined ? undefined : top + row * LANE_HEIGHT + STATUS_HEIGHT + 6
  }
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" width="${WIDTH}" height="${height}" role="img">`,
    `<title>${escapeText(recording.title)}</title>`,
    STYLE,
    `<text class="head" x="12" y="24">${escapeText(recording.title)}</text>`,
    ...axis(scale, top, bottom),
    ...faults.flatMap((row, i) => row.map((f) => drawFault(f, scale, faultsTop + i * FAULT_HEIGHT))),
    ...lanes.map((lane, i) => drawLane(lane, scale, top + i * LANE_HEIGHT)),
    ...recording.acts
      .filter((a) => scale.shows({ fromMs: a.atMs, toMs: a.atMs }))
      .map((a) => drawAct(a, scale, y)),
    drawViolation(recording, scale, top, bottom),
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

function drawFault({ fault, ...span }: Span & { fault: Fault }, scale: Scale, top: number): string {
  const [from, to] = [scale.x(span.fromMs), scale.x(span.toMs)]
  const nodes = fault.nodes.map((n) => `n${n}`).join(' ')
  const others = fault.others.length === 0 ? 'the rest' : fault.others.map((n) => `n${n}`).join(' ')
  const label = `${fault.kind}: ${nodes} ${fault.kind === 'deaf' ? '\u2190' : '|'} ${others}`
  // Right-align a label that would overflow.
  const overflowsRight = from + label.length * CHARACTER_WIDTH > RIGHT
  const at = overflowsRight ? `x="${RIGHT - 3}" text-anchor="end"` : `x="${from + 4}"`
  return `<rect class="fault" x="${from}" y="${top}" width="${width(from, to)}" height="${FAULT_HEIGHT - 4}"/><text class="small halo" ${at} y="${top + 11}">${escapeText(label)}</text>`
}

function drawLane({ nodeId, lives }: Lane, scale: Scale, top: number): string {
  return [
    `<text x="12" y="${top + 15}">${escapeText(nodeId)}</text>`,
    `<text class="small" x="12" y="${top + 28}" opacity=".7">:${lives.map((life) => life.port).at(-1)}</text>`,
    // Earlier incarnations are drawn last, so that their end labels stay on top.
    ...lives.toReversed().map((life) => drawLife(life, scale, top)),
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
    if (life.end !== undefined && life.toMs >= scale.window.fromMs)
      parts.push(
        `<path class="end" d="M${to - 4} ${lineY - 4}l8 8m0-8l-8 8"/><text class="small halo" x="${to + 7}" y="${lineY + 4}">${escapeText(life.end)}</text>`,
      )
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
  const at = act.kind === 'decision' ? from : (targets[0] ?? from)
  if (at === undefined) return ''
  const overflowsRight = x + 9 + act.what.length * CHARACTER_WIDTH > RIGHT
  // Decisions are labelled in the upper band, and the leader's actions in the lower.
  const lift = act.kind === 'decision' ? -9 : 3
  const label = `<text class="small halo" x="${overflowsRight ? x - 8 : x + 8}" y="${at + lift}"${overflowsRight ? ' text-anchor="end"' : ''}>${escapeText(act.what)}</text>`
  return `<g class="${act.kind} act">${lines.join('')}</g>${label}`
}

function drawViolation({ violation }: Recording, scale: Scale, top: number, bottom: number): string {
  if (violation === undefined) return ''
  const { atMs, rule, detail } = violation
  const [first = ''] = detail.split('\n')
  const text = `<text class="bad" x="12" y="46">${escapeText(`${rule} at ${round(atMs / 1000)} s: ${first}`)}</text>`
  const x = scale.x(atMs)
  return `${text}<line class="violation" x1="${x}" x2="${x}" y1="${top - 6}" y2="${bottom}"/>`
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
