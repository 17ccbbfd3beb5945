// Repeats the experiments on the phi detector (Hayashibara et al. 2004): false positives and detection time
// by threshold and window size, compared with Chen's and Bertier's detectors. Runs on a model of the paper's
// link, or on the trace files given as arguments.

import { createRandom } from '../../../../dist/base/time/random.js'
import { prepareTrace } from '../../../../dist/lab/accuracy/replay/prepared-trace.js'
import { qualityOf } from '../../../../dist/lab/accuracy/replay/sweep.js'
import { synthesise } from '../../../../dist/lab/accuracy/trace/synthesise.js'
import { readTraceFile } from '../../../../dist/lab/accuracy/trace/trace-file.js'
import { detectorNamed } from '../../../../dist/lab/detectors/catalogue.js'
import { qualityAt, REFERENCE_CURVES } from '../reference-points.mjs'

const HOUR_MS = 3_600_000
/** As in the paper, the window learns every interval. */
const PAPER = { learnOutages: true }

const files = process.argv.slice(2)
if (files.length === 0)
  report('a model of the link from JAIST to EPFL', [synthesise(REFERENCE_CURVES[0].plan, createRandom(1))])
for (const file of files) report(file, (await readTraceFile(file)).links)

function report(title, links) {
  const prepared = prepareTrace(links, () => undefined)
  const [phi, chen, bertier] = ['phi-normal', 'chen', 'bertier'].map(detectorNamed)
  const headings = ['T_D ms', 'mistakes/h', 'P_A %', 'Chen: m./h', 'P_A %']
  const line = (name, cells) => console.log(name.padEnd(22) + cells.map((cell) => cell.padStart(12)).join(''))
  console.log(title)
  line('', headings)
  // A detector that always suspects also makes few mistakes. The query accuracy P_A exposes that.
  const figures = ({ mistakes, watchedMs, queryAccuracy }) => [
    (mistakes * HOUR_MS) / watchedMs,
    100 * queryAccuracy,
  ]
  const row = (name, quality, withChen) => {
    const { meanMs } = quality.detection
    const beside = withChen ? figures(qualityAt(prepared, chen, meanMs)) : []
    line(
      name,
      [meanMs, ...figures(quality), ...beside].map((value) => value.toFixed(1)),
    )
  }
  for (const threshold of [0.5, 1, 2, 4, 8, 12, 16])
    row(`phi ${threshold}`, qualityOf(prepared, phi, threshold, PAPER), true)
  for (const windowSize of [20, 100, 1000, 10_000])
    row(`phi 3, window ${windowSize}`, qualityOf(prepared, phi, 3, { ...PAPER, windowSize }), false)
  row('Bertier', qualityOf(prepared, bertier, 4), true)
  console.log()
}
