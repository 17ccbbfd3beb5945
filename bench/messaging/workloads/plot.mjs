// Draws skein's rate relative to node:net and to NATS, with one row for each workload.
import * as Plot from '@observablehq/plot'
import { JSDOM } from 'jsdom'

const [WIDTH, LABEL_WIDTH, TOP, BOTTOM, ROW_HEIGHT] = [880, 270, 84, 58, 21]
const [FASTER, SLOWER, MUTED] = ['#2563eb', '#ea580c', '#475569']
const TICKS = [0.25, 1, 4, 16]
const NO_RESULT = () => 'not measured'
const TITLES = { net: 'to plain node:net', nats: 'to NATS' }

function chartOf(rows) {
  const ratios = rows.flatMap(({ title, ratios }) =>
    Object.keys(TITLES).flatMap((stack) =>
      ratios[stack] ? { title, panel: TITLES[stack], ...ratios[stack] } : [],
    ),
  )
  const gaps = rows.flatMap(({ title, ratios }) =>
    Object.keys(TITLES).flatMap((stack) => (ratios[stack] ? [] : { title, panel: TITLES[stack] })),
  )
  const extremes = [...TICKS, ...ratios.flatMap(({ min, max }) => [min, max])]
  const groups = [...new Set(rows.map(({ group }) => group))]
  const lines = [...new Set(rows.flatMap(({ group, title }) => [group, title]))]
  const rateOf = (line) => rows.find(({ title }) => title === line)?.perSecond
  const place = { y: 'title', fx: 'panel' }
  const labels = { tickSize: 0, tickPadding: 0, textAnchor: 'start', dx: 12 - LABEL_WIDTH }
  return Plot.plot({
    document: new JSDOM('').window.document,
    width: WIDTH,
    height: TOP + ROW_HEIGHT * lines.length + BOTTOM,
    marginTop: TOP,
    marginBottom: BOTTOM,
    marginLeft: LABEL_WIDTH,
    label: null,
    fx: { domain: Object.values(TITLES) },
    x: {
      type: 'log',
      insetRight: 32,
      insetLeft: 6,
      domain: [Math.min(...extremes), Math.max(...extremes)],
      ticks: TICKS,
      tickFormat: (x) => `${x}×`,
      grid: true,
    },
    y: { domain: lines, padding: 0.3 },
    marks: [
      Plot.axisFx({ fontWeight: 600, anchor: 'top' }),
      Plot.axisY(groups, { ...labels, fontWeight: 600 }),
      Plot.axisY(lines.filter(rateOf), { ...labels, dx: 22 - LABEL_WIDTH }),
      Plot.axisY(lines.filter(rateOf), {
        tickSize: 0,
        fill: MUTED,
        text: (line) => `${rateOf(line).toLocaleString('en', { maximumSignificantDigits: 2 })}/s`,
      }),
      Plot.barX(ratios, {
        ...place,
        x1: 1,
        x2: 'median',
        fill: ({ median }) => (median < 1 ? SLOWER : FASTER),
        fillOpacity: 0.7,
      }),
      Plot.ruleY(ratios, { ...place, x1: 'min', x2: 'max' }),
      Plot.ruleX([1]),
      Plot.text(gaps, { ...place, x: 1, dx: 5, textAnchor: 'start', fill: MUTED, text: NO_RESULT }),
      Plot.text(ratios, {
        ...place,
        x: ({ max }) => Math.max(max, 1),
        dx: 5,
        textAnchor: 'start',
        text: ({ median }) => median.toPrecision(2),
      }),
    ],
  })
}

export function plot({ rows, rounds, heapMb, machine }) {
  const chart = chartOf(rows)
  const height = Number(chart.getAttribute('height'))
  // Its rules apply only to the chart's own root element, which is dropped.
  chart.querySelector('style').remove()
  const cpu = machine.cpu.replaceAll('&', '&amp;').replaceAll('<', '&lt;')
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${WIDTH} ${height}" font-family="system-ui, sans-serif" font-size="12" fill="#0f172a" color="#0f172a">
<title>The message rate of skein, relative to node:net and NATS</title>
<rect width="100%" height="100%" fill="white"/>
<text x="12" y="24" font-size="15" font-weight="700">The message rate of skein between two processes, and its ratio to other stacks</text>
<text x="12" y="43" fill="${MUTED}">skein is faster to the right of 1×. Bars are medians of ${rounds} interleaved rounds, and lines are their ranges.</text>
<g text-anchor="middle">${chart.innerHTML}</g>
<text x="12" y="${height - 12}" font-size="11" fill="${MUTED}">Loopback TCP, ${heapMb} MB of live objects per process. ${cpu}, ${machine.cores} cores, Node.js ${machine.node}.</text>
</svg>
`
}
