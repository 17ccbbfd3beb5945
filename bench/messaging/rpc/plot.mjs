// Draws the typed comparison as one SVG with three bar charts: throughput, p50 latency and p99 latency.
import * as Plot from '@observablehq/plot'
import { JSDOM } from 'jsdom'

const [LABEL_WIDTH, PANEL_WIDTH, TOP, ROW_HEIGHT] = [130, 250, 78, 28]
const PANELS = [
  {
    title: 'Requests per second, 256 in flight',
    hint: 'higher is better',
    inFlight: 256,
    field: 'perSecond',
  },
  { title: 'p50 latency in µs, 1 in flight', hint: 'lower is better', inFlight: 1, field: 'p50Micros' },
  { title: 'p99 latency in µs, 1 in flight', hint: 'lower is better', inFlight: 1, field: 'p99Micros' },
]

export function plot({ rows, rounds, machine }, wanted) {
  const { document } = new JSDOM('').window
  const shown = rows.filter(({ name }) => wanted.includes(name))
  const names = [...new Set(shown.toSorted((a, b) => b.perSecond - a.perSecond).map(({ name }) => name))]
  const height = ROW_HEIGHT * names.length
  const text = (x, y, style, content) =>
    `<text x="${x}" y="${y}" ${style}>${content.replaceAll('&', '&amp;').replaceAll('<', '&lt;')}</text>`
  const muted = 'font-size="11" fill="#475569"'
  const panels = PANELS.map(({ title, hint, inFlight, field }, index) => {
    const data = shown.filter((row) => row.inFlight === inFlight)
    const left = LABEL_WIDTH + index * PANEL_WIDTH
    const marginLeft = index === 0 ? LABEL_WIDTH : 0
    const chart = Plot.plot({
      document,
      width: marginLeft + PANEL_WIDTH,
      height,
      margin: 0,
      marginLeft,
      marginRight: 65,
      x: { axis: null },
      y: { domain: names, axis: index === 0 ? 'left' : null, label: null, tickSize: 0, padding: 0.25 },
      marks: [
        Plot.barX(data, {
          x: field,
          y: 'name',
          fill: ({ name }) => (name === 'skein' ? '#ea580c' : '#94a3b8'),
        }),
        Plot.text(data, {
          x: field,
          y: 'name',
          dx: 5,
          textAnchor: 'start',
          text: (row) => row[field].toLocaleString('en', { maximumSignificantDigits: 3 }),
        }),
      ],
    })
    // Its rules apply only to the chart's own root element, which is dropped.
    chart.querySelector('style').remove()
    return `${text(left, TOP - 22, 'font-size="12" font-weight="600"', title)}${text(left, TOP - 7, muted, hint)}<g font-size="12" text-anchor="middle" transform="translate(${left - marginLeft} ${TOP})">${chart.innerHTML}</g>`
  })
  const caption = `Medians of ${rounds} interleaved rounds. ${machine.cpu}, ${machine.cores} cores, Node.js ${machine.node}.`
  return `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${LABEL_WIDTH + 3 * PANEL_WIDTH} ${TOP + height + 34}" font-family="system-ui, sans-serif" fill="#0f172a">
<title>Request rate and latency of skein and other RPC stacks</title>
<rect width="100%" height="100%" fill="white"/>
${text(12, 24, 'font-size="15" font-weight="700"', 'JSON requests between two processes over loopback TCP')}
${panels.join('\n')}
${text(12, TOP + height + 22, muted, caption)}
</svg>
`
}
