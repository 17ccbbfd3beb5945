/** Draws one dot plot per metric, with a row per scenario and a marker per detector. */
import * as Plot from '@observablehq/plot'
import { element } from '../../../../operate/page/element.js'
import { groupBy } from '../../../report/group.js'
import { horizontalAxis, type LogAxis, logAxis } from './axes.js'
import { intervalOf, markerOf } from './series.js'

export interface RowName {
  readonly name: string
  /** The case and its conditions. */
  readonly detail: string
}

export interface RankedValue {
  /** The row index. */
  readonly row: number
  readonly detector: string
  readonly value: number
  /** The confidence interval, which is clipped to the axis. */
  readonly lower?: number | undefined
  readonly upper?: number | undefined
  /** True for an upper bound, which is drawn hollow. */
  readonly isBound?: boolean
  readonly title: string
}

export interface Ranking {
  readonly label: string
  tick(value: number): string
  readonly values: readonly RankedValue[]
}

interface Placed extends RankedValue {
  /** Vertical offset from the middle of the row, to keep markers from overlapping. */
  readonly lane: number
  /** The ends of the clipped interval. */
  readonly from: number
  readonly until: number
}

interface Row extends RowName {
  readonly top: number
  readonly height: number
  /** The vertical centre of the markers. */
  readonly middle: number
}

const MARK_RADIUS = 5
const LANE_HEIGHT = 2 * MARK_RADIUS + 1
/** Two lines of text. */
const NAME_HEIGHT = 38
const AXIS_HEIGHT = 44
/** Mean character width of the plot font, in pixels. */
const CHARACTER_WIDTH = 6.4
const MARGIN = 16
/** Minimum width of a plot in the side-by-side layout. */
const PLOT_WIDTH_MIN = 240

/** Places the plots side by side with shared row labels, or stacks them if they do not fit. */
export function drawRankings(
  names: readonly RowName[],
  rankings: readonly Ranking[],
  width: number,
): Element {
  const characters = names.map(({ name, detail }) => Math.max(name.length, detail.length))
  const namesWidth = CHARACTER_WIDTH * Math.max(...characters)
  const isSideBySide = width >= namesWidth + rankings.length * PLOT_WIDTH_MIN
  const plotWidth = isSideBySide ? (width - namesWidth) / rankings.length : width
  const plots = rankings.map(({ values, ...ranking }) => {
    const axis = logAxis(
      values.flatMap(({ value, upper = value }) => [value, upper]),
      Math.floor(plotWidth / 70),
    )
    const rows = [...groupBy(values, ({ row }) => row).values()]
    return { ...ranking, axis, placed: rows.flatMap((row) => inLanes(row, axis, plotWidth - 2 * MARGIN)) }
  })
  if (!isSideBySide) {
    const below = plots.map((plot) => drawRanking(plot, rowsOf(names, plot.placed, 'above'), plotWidth, 0))
    return element('div', { class: 'rankings' }, ...below)
  }
  const rows = rowsOf(
    names,
    plots.flatMap(({ placed }) => placed),
    'beside',
  )
  const drawn = plots.map((plot, i) => drawRanking(plot, rows, plotWidth, i === 0 ? namesWidth : undefined))
  return element('div', { class: 'rankings' }, ...drawn)
}

interface PlacedRanking extends Omit<Ranking, 'values'> {
  readonly axis: LogAxis
  readonly placed: readonly Placed[]
}

/** `namesWidth` is the space for row labels: 0 if they are above the markers, undefined to omit them. */
function drawRanking(
  { label, tick, axis, placed }: PlacedRanking,
  rows: readonly Row[],
  width: number,
  namesWidth: number | undefined,
): Element {
  const height = rows.reduce((sum, row) => sum + row.height, 0)
  const marginLeft = MARGIN + (namesWidth ?? 0)
  return Plot.plot({
    width: width + (namesWidth ?? 0),
    height: height + AXIS_HEIGHT,
    marginLeft,
    marginRight: MARGIN,
    marginTop: AXIS_HEIGHT,
    marginBottom: 0,
    ariaLabel: label,
    x: { ...axis, grid: true },
    // The y scale is in pixels from the top, because rows differ in height.
    y: { domain: [height, 0], axis: null },
    marks: [
      horizontalAxis(axis, tick, label, 'top'),
      Plot.ruleY(rows, {
        y: 'top',
        stroke: 'var(--rule)',
        insetLeft: namesWidth === undefined ? 0 : -marginLeft,
      }),
      namesWidth === undefined ? [] : nameMarks(rows, -marginLeft),
      markers(placed, rows),
    ],
  })
}

function nameMarks(rows: readonly Row[], dx: number): Plot.Markish[] {
  const at = { frameAnchor: 'left', dx } as const
  return [
    Plot.text(rows, { ...at, y: ({ top }: Row) => top + 13, text: 'name' }),
    Plot.text(rows, { ...at, y: ({ top }: Row) => top + 28, text: 'detail', fill: 'var(--muted)' }),
  ]
}

function markers(placed: readonly Placed[], rows: readonly Row[]): Plot.Markish[] {
  const y = ({ row, lane }: Placed): number => rows[row]!.middle + lane * LANE_HEIGHT
  return [
    ...[...groupBy(placed, ({ detector }) => detector)].map(([detector, own]) => [
      Plot.ruleY(own, { ...intervalOf(detector), x1: 'from', x2: 'until', y }),
      Plot.dot(own, { ...markerOf(detector), x: 'value', y, r: MARK_RADIUS }),
    ]),
    Plot.tip(placed, Plot.pointer({ x: 'value', y, title: 'title', fontSize: 12 })),
  ]
}

/** Sizes each row to fit its markers and label. */
function rowsOf(names: readonly RowName[], placed: readonly Placed[], where: 'above' | 'beside'): Row[] {
  const byRow = groupBy(placed, ({ row }) => row)
  let top = 0
  return names.map((name, i) => {
    const lanes = Math.max(0, ...(byRow.get(i) ?? []).map(({ lane }) => Math.abs(lane)))
    const marksHeight = (2 * lanes + 1) * LANE_HEIGHT + 8
    const height = where === 'beside' ? Math.max(NAME_HEIGHT, marksHeight) : NAME_HEIGHT + marksHeight
    const middle = top + height - (where === 'beside' ? height : marksHeight) / 2
    const row = { ...name, top, height, middle }
    top += height
    return row
  })
}

/** Assigns each marker, from left to right, to the free lane nearest to the middle. */
function inLanes(
  values: readonly RankedValue[],
  { domain: [from, until] }: LogAxis,
  width: number,
): Placed[] {
  const pixels = (value: number): number => (width * Math.log(value / from)) / Math.log(until / from)
  const takenUntil = new Map<number, number>()
  const clampToAxis = (value: number): number => Math.min(Math.max(value, from), until)
  return values
    .map((one) => ({
      ...one,
      from: clampToAxis(one.lower ?? one.value),
      until: clampToAxis(one.upper ?? one.value),
    }))
    .sort((a, b) => a.from - b.from)
    .map((value) => {
      let step = 0
      const lane = (): number => (step % 2 === 0 ? step / 2 : -(step + 1) / 2)
      while (pixels(value.from) < (takenUntil.get(lane()) ?? Number.NEGATIVE_INFINITY)) step += 1
      takenUntil.set(lane(), pixels(value.until) + LANE_HEIGHT)
      return { ...value, lane: lane() }
    })
}
