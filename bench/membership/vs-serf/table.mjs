// Formats the results for a terminal of 100 columns.
import { MEASURES } from './figures.mjs'

const TITLE_WIDTH = 24
const PEER_WIDTH = 22
const RATIO_WIDTH = 9

/** `peers` are the names of the columns. */
export function renderRows(rows, nodes, peers) {
  const head = [...peers.map((peer) => peer.padStart(PEER_WIDTH)), 'x skein'.padStart(RATIO_WIDTH)]
  const lines = rows.map((row) => {
    const { title } = MEASURES.find(({ name }) => name === row.measure)
    const cells = peers.map((peer) => showSpread(row.peers[peer]).padStart(PEER_WIDTH))
    const ratio = row.ratio === null ? '-' : showFigure(row.ratio)
    return `  ${title.padEnd(TITLE_WIDTH)}${cells.join('')}${ratio.padStart(RATIO_WIDTH)}\n`
  })
  return `\n${`${nodes} nodes`.padEnd(TITLE_WIDTH + 2)}${head.join('')}\n${lines.join('')}`
}

function showSpread(spread) {
  if (spread === undefined) return '-'
  const { median, min, max } = spread
  return min === max ? showFigure(median) : `${showFigure(median)} (${showFigure(min)}-${showFigure(max)})`
}

function showFigure(value) {
  if (value === Number.POSITIVE_INFINITY) return 'never'
  return value >= 100 || Number.isInteger(value) ? value.toFixed(0) : value.toPrecision(3)
}
