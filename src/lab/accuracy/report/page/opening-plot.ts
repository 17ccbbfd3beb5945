/** Draws the plot that shows the conclusion. Its lines carry their own labels. */
import * as Plot from '@observablehq/plot'
import { show } from '../../../report/page/drawing.js'
import type { Line, Point, TradeOff } from '../../conclusion/answer.js'
import { countText, timeText } from '../../summary/format.js'
import { horizontalAxis, logAxis, timeAxis } from './axes.js'
import { type Pixel, placeLabels } from './labels.js'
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
