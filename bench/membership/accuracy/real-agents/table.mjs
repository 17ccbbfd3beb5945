// Formats the comparison of real and simulated agents as Markdown.
import { table } from '../../../lib/markdown.mjs'

const TITLES = { 'packet loss': '10% loss', 'heavy loss': '30% loss', 'process pauses': 'freezes' }
const COLUMNS = {
  'Detection, s': ({ detectionMs }) =>
    Number.isFinite(detectionMs) ? (detectionMs / 1000).toFixed(1) : 'missed',
  'False positives': ({ falsePositives }) => falsePositives,
  'View changes per node': ({ viewChanges }) => viewChanges.toFixed(1),
  'Packets/s per node': ({ packetsPerNodeSecond }) => packetsPerNodeSecond.toFixed(1),
}

export function comparisonTable(rows) {
  const cells = rows.map(({ system, condition, real, simulated }) => [
    `${system}, ${TITLES[condition] ?? condition}`,
    ...Object.values(COLUMNS).map((cell) => `${cell(real)} (${cell(simulated)})`),
  ])
  return table(['Real (simulated)', ...Object.keys(COLUMNS)], cells)
}
