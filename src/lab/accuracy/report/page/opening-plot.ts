/** Draws the plot that shows the conclusion. Its lines carry their own labels. */
import * as Plot from '@observablehq/plot'
import { show } from '../../../report/page/drawing.js'
import type { Line, Point, TradeOff } from '../../conclusion/answer.js'
import { countText, timeText } from '../../summary/format.js'
import { horizontalAxis, logAxis, timeAxis } from './axes.js'
import { styleOf } from './series.js'

const MARGINS = { marginLeft: 58, marginRight: 20, marginTop: 28, marginBottom: 36 } as const
const FONT = '600 12px system-ui, sans-serif'

/** Empty if there is no point to draw. */
export function openingPlot(plot: TradeOff | undefined): HTMLElement[] {
  const isDrawn = ({ ms, count }: Point): boolean => ms > 0 && ms <= 60_000 && count >= 0
  const lines = (plot?.lines ?? [])
    .map((line) => ({ ...line, points: line.points.filter(isDrawn) }))
    .filter(({ points }) => points.length > 0)
  if (plot === undefined || lines.length === 0) return []
  const draw = (width: number): Element => drawLines({ ...plot, lines }, width)
  return [show({ title: plot.title, text: plot.note, cases: [{ name: '', draw }] })]
}

function drawLines({ title, timeLabel, countLabel, isRate, rate, lines }: TradeOff, width: number): Element {
  const height = Math.round(Math.min(420, Math.max(280, 0.7 * width)))
  const labelled = lines.filter(({ label }) => label !== undefined)
  const points = (labelled.length > 0 ? labelled : lines).flatMap((line) => line.points)
  const counts = [...points.map(({ count }) => count), ...(rate === undefined ? [] : [rate])]
  const most = Math.max(1, ...counts)
  const [left, right] = [MARGINS.marginLeft, width - MARGINS.marginRight]
  const [top, bottom] = [MARGINS.marginTop, height - MARGINS.marginBottom]
  const x = timeAxis(
    points.map(({ ms }) => ms),
    right - left,
  )
  const y = isRate
    ? logAxis(counts, 6)
    : { type: 'linear' as const, domain: [-0.06 * most, 1.1 * most] as const, ticks: 5 }
  const toX = Plot.scale({ x: { type: 'log', domain: x.domain, range: [left, right] } })
  const toY = Plot.scale({ y: { type: y.type, domain: y.domain, range: [bottom, top] } })
  const pixelOf = ({ ms, count }: Point): Pixel => [toX.apply(ms), toY.apply(count)]
  const pen = document.createElement('canvas').getContext('2d')!
  pen.font = FONT
  const places = placeLabels(
    labelled.map(({ label, points }) => ({
      width: pen.measureText(label!).width,
      path: points.map(pixelOf),
    })),
    { left, right: width, top, bottom },
  )
  const inData = ([px, py]: Pixel) => [toX.invert!(px), toY.invert!(py)]
  return Plot.plot({
    ...{ width, height, ...MARGINS },
    ariaLabel: title,
    x,
    y: { ...y, label: `↑ ${countLabel}`, grid: true, tickFormat: countText },
    marks: [
      horizontalAxis(x, timeText, timeLabel),
      Plot.ruleY(rate === undefined ? [] : [rate], { stroke: 'var(--muted)', strokeDasharray: '2 3' }),
      lines.filter(({ label }) => label === undefined).map(marksOf),
      labelled.map(marksOf),
      labelled.map(({ label, detector }, i) => {
        const { centre, anchor, edge } = places[i]!
        const { colour } = styleOf(detector)
        return [
          Plot.line([anchor, edge].map(inData), { stroke: colour, strokeWidth: 0.75 }),
          Plot.text([inData(centre)], {
            text: () => label,
            fill: colour,
            stroke: 'var(--page)',
            fontWeight: 600,
          }),
        ]
      }),
    ],
  })
}

function marksOf({ detector, label, isStressed, points }: Line): Plot.Markish[] {
  const at = { x: 'ms', y: 'count' } as const
  if (label === undefined) return [Plot.line(points, { ...at, stroke: 'var(--rule)', clip: true })]
  const { colour, dashes } = styleOf(detector)
  return [
    Plot.line(points, { ...at, stroke: colour, strokeWidth: isStressed ? 3 : 1.5, strokeDasharray: dashes }),
    Plot.dot(
      points.filter(({ marker }) => marker !== undefined),
      {
        ...at,
        r: isStressed ? 6 : 4,
        stroke: colour,
        fill: ({ marker }: Point) => (marker === 'hollow' ? 'var(--page)' : colour),
      },
    ),
  ]
}

type Pixel = readonly [x: number, y: number]

interface Box {
  readonly left: number
  readonly right: number
  readonly top: number
  readonly bottom: number
}

interface Place {
  readonly centre: Pixel
  /** The ends of a leader, on the line and on the label. */
  readonly anchor: Pixel
  readonly edge: Pixel
}

const HEIGHT = 16
const DISTANCES = [9, 20, 36, 60, 90]
const DIRECTIONS = [
  [1, 0],
  [1, -1],
  [-1, 0],
  [-1, 1],
  [0, -1],
  [0, 1],
  [1, 1],
  [-1, -1],
] as const
/** Lines are sampled this many pixels apart. */
const STEP = 6
const ANCHORS_MAX = 24
/** Costs, relative to one pixel of a leader. */
const COSTS = { overlap: 1e6, coveredSample: 40, crowdedAnchor: 25 }

/** Finds a place for the label of each line, clear of the other labels and, if possible, of all lines. */
function placeLabels(
  lines: readonly { readonly width: number; readonly path: readonly Pixel[] }[],
  frame: Box,
): Place[] {
  const samples = lines.map(({ path }) => samplesOf(path))
  const occupied = samples.flat()
  const taken: Box[] = []
  return lines.map(({ width }, line) => {
    const foreign = samples.filter((_, other) => other !== line).flat()
    const every = Math.ceil(samples[line]!.length / ANCHORS_MAX)
    const candidates = samples[line]!.filter((_, i) => i % every === 0).flatMap((anchor) => {
      // A leader is ambiguous where it ends near another line.
      const nearest = Math.min(12, ...foreign.map(([x, y]) => Math.hypot(x - anchor[0], y - anchor[1])))
      return placesAround(anchor, width).map(({ distance, box, place }) => {
        const isFree = contains(frame, box) && !taken.some((other) => overlap(other, box))
        const covered = occupied.filter(([x, y]) =>
          overlap(box, { left: x - 5, right: x + 5, top: y - 5, bottom: y + 5 }),
        )
        const crossed = samplesOf([anchor, place.edge])
          .slice(1)
          .filter(([x, y]) => foreign.some(([u, v]) => Math.hypot(u - x, v - y) < STEP))
        const cost =
          distance +
          COSTS.coveredSample * (covered.length + crossed.length) +
          COSTS.crowdedAnchor * (12 - nearest)
        return { box, place, cost: cost + (isFree ? 0 : COSTS.overlap) }
      })
    })
    const { box, place } = candidates.reduce((a, b) => (b.cost < a.cost ? b : a))
    taken.push(box)
    occupied.push(...samplesOf([place.anchor, place.edge]))
    return place
  })
}

function placesAround(anchor: Pixel, width: number): { distance: number; box: Box; place: Place }[] {
  return DISTANCES.flatMap((distance) =>
    DIRECTIONS.map(([dx, dy]) => {
      const edge: Pixel = [anchor[0] + dx * distance, anchor[1] + dy * distance]
      const [x, y] = [edge[0] + dx * (width / 2 + 2), edge[1] + (dx === 0 ? (dy * HEIGHT) / 2 : 0)]
      const box = { left: x - width / 2, right: x + width / 2, top: y - HEIGHT / 2, bottom: y + HEIGHT / 2 }
      return { distance: distance * Math.hypot(dx, dy), box, place: { centre: [x, y], anchor, edge } }
    }),
  )
}

function samplesOf(path: readonly Pixel[]): Pixel[] {
  return path.flatMap(([x, y], i) => {
    const [nextX, nextY] = path[i + 1] ?? [x, y]
    const length = Math.max(1, Math.round(Math.hypot(nextX - x, nextY - y) / STEP))
    return Array.from(
      { length },
      (_, n): Pixel => [x + ((nextX - x) * n) / length, y + ((nextY - y) * n) / length],
    )
  })
}

function overlap(a: Box, b: Box): boolean {
  return a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom
}

function contains(outer: Box, { left, right, top, bottom }: Box): boolean {
  return left >= outer.left && right <= outer.right && top >= outer.top && bottom <= outer.bottom
}
