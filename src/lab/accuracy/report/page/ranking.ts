/** Figures of all detectors in all scenarios: a row for each scenario, a mark for each detector, a plot for each kind of figure. */
import * as Plot from '@observablehq/plot'
import { element } from '../../../../page/element.js'
import { groupBy } from '../../summary/group.js'
import { horizontalAxis, type LogAxis, logAxis } from './axes.js'
import { classOf, lookOf } from './series.js'

export interface RowName {
  readonly name: string
  /** In which case, and under which conditions. */
  readonly detail: string
}

export interface RankedValue {
  /** Its place among the rows. */
  readonly row: number
  readonly detector: string
  readonly value: number
  /** Its interval; an end beyond the axis is drawn at its edge. */
  readonly lower?: number | undefined
  readonly upper?: number | undefined
  /** It is at most this: drawn hollow. */
  readonly isBound?: boolean
  readonly title: string
}

export interface Ranking {
  readonly label: string
  tick(value: number): string
  readonly values: readonly RankedValue[]
}

interface Placed extends RankedValue {
  /** Above or below the middle of the row, where marks would cover each other. */
  readonly lane: number
  /** The ends of its interval, on the axis. */
  readonly from: number
  readonly until: number
}

interface Row extends RowName {
  readonly top: number
  readonly height: number
  /** Of its marks. */
  readonly middle: number
}

const MARK_RADIUS = 5
const LANE_HEIGHT = 2 * MARK_RADIUS + 1
/** Two lines of words. */
const NAME_HEIGHT = 38
const AXIS_HEIGHT = 44
/** Of the font that plots are set in. */
const CHARACTER_WIDTH = 6.4
const MARGIN = 16
/** Each plot needs so much to stand beside others, and beside the names of rows. */
const PLOT_WIDTH_MIN = 240

/** Plots stand beside each other and share the names of rows, or below each other where there is no room. */
export function drawRankings(
  names: readonly RowName[],
  rankings: readonly Ranking[],
  width: number,
): Element {
  const characters = names.map(({ name, detail }) => Math.max(name.length, detail.length))
  const namesWidth = CHARACTER_WIDTH * Math.max(...characters)
  const isBeside = width >= namesWidth + rankings.length * PLOT_WIDTH_MIN
  const plotWidth = isBeside ? (width - namesWidth) / rankings.length : width
  const plots = rankings.map(({ values, ...ranking }) => {
    const axis = logAxis(
      values.flatMap(({ value, upper = value }) => [value, upper]),
      Math.floor(plotWidth / 70),
    )
    const rows = [...groupBy(values, ({ row }) => row).values()]
    return { ...ranking, axis, placed: rows.flatMap((row) => inLanes(row, axis, plotWidth - 2 * MARGIN)) }
  })
  if (!isBeside) {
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

/** `namesWidth`: what is added for the names of rows; 0 if they stand above their marks, undefined if another plot has them. */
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
    // Pixels from the top: rows are as high as their marks need.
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
    ...[...groupBy(placed, ({ detector }) => detector)].map(([detector, own]) => {
      const { colour, mark } = lookOf(detector)
      const className = `series ${classOf(detector)}`
      return [
        Plot.ruleY(own, {
          y,
          x1: 'from',
          x2: 'until',
          stroke: colour,
          strokeWidth: 3,
          strokeOpacity: 0.45,
          className,
        }),
        Plot.dot(own, {
          x: 'value',
          y,
          symbol: mark,
          r: MARK_RADIUS,
          fill: ({ isBound }: Placed) => (isBound === true ? 'var(--page)' : colour),
          stroke: ({ isBound }: Placed) => (isBound === true ? colour : 'var(--page)'),
          className,
        }),
      ]
    }),
    Plot.tip(placed, Plot.pointer({ x: 'value', y, title: 'title', fontSize: 12 })),
  ]
}

/** As high as the marks need, and their names above or beside them. */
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

/** From left to right, each into the lane nearest to the middle that is free. */
function inLanes(
  values: readonly RankedValue[],
  { domain: [from, until] }: LogAxis,
  width: number,
): Placed[] {
  const pixels = (value: number): number => (width * Math.log(value / from)) / Math.log(until / from)
  const takenUntil = new Map<number, number>()
  const inside = (value: number): number => Math.min(Math.max(value, from), until)
  return values
    .map((one) => ({ ...one, from: inside(one.lower ?? one.value), until: inside(one.upper ?? one.value) }))
    .sort((a, b) => a.from - b.from)
    .map((value) => {
      let step = 0
      const lane = (): number => (step % 2 === 0 ? step / 2 : -(step + 1) / 2)
      while (pixels(value.from) < (takenUntil.get(lane()) ?? Number.NEGATIVE_INFINITY)) step += 1
      takenUntil.set(lane(), pixels(value.until) + LANE_HEIGHT)
      return { ...value, lane: lane() }
    })
}
