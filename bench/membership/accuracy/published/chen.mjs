// Compares the replay engine with the exact quality of service of NFD-S (Chen, Toueg, Aguilera 2002, theorem
// 5). Uses the paper's setting: one heartbeat per second, 1% loss, exponential delays of 20 ms.

import { createRandom } from '../../../../dist/base/time/random.js'
import { prepareTrace } from '../../../../dist/lab/accuracy/replay/prepared-trace.js'
import { qualityOf } from '../../../../dist/lab/accuracy/replay/sweep.js'
import { exponential } from '../../../../dist/lab/accuracy/trace/distributions.js'
import { independentLoss } from '../../../../dist/lab/accuracy/trace/loss.js'
import { synthesise } from '../../../../dist/lab/accuracy/trace/synthesise.js'

const [INTERVAL_MS, LOSS, DELAY_MS, BEATS] = [1000, 0.01, 20, 5_000_000]
const STEP_MS = 0.05

const plan = {
  beats: BEATS,
  intervalMs: INTERVAL_MS,
  delay: (random) => exponential(random, DELAY_MS),
  loss: independentLoss(LOSS),
  carrier: 'datagrams',
  afterStall: 'catchUp',
}
const prepared = prepareTrace([synthesise(plan, createRandom(1))], () => undefined)

/** With synchronised clocks: beat `i` is due `threshold` after it is sent. */
const NFD_S = {
  name: 'nfd-s',
  create({ threshold }) {
    let next = 0
    return {
      heartbeat(_, sequence) {
        next = sequence + 1
      },
      suspectAtMs: () => next * INTERVAL_MS + threshold,
    }
  },
}

console.log('     delta  E(T_MR) s      here     ratio  E(T_M) ms      here     ratio by chance')
for (const deltaMs of [20, 60, 100, 500, 1010, 1060]) {
  const { mistakes, watchedMs, mistakeMeanMs } = qualityOf(prepared, NFD_S, deltaMs)
  const { recurrenceMs, durationMs } = exact(deltaMs)
  const beside = (there, here) => [there.toFixed(2), here.toFixed(2), (here / there).toFixed(3)]
  const cells = [
    `${deltaMs} ms`,
    ...beside(recurrenceMs / 1000, watchedMs / mistakes / 1000),
    ...beside(durationMs, mistakeMeanMs),
    `+-${(100 / Math.sqrt(mistakes)).toFixed(1)} %`,
  ]
  console.log(cells.map((cell) => cell.padStart(10)).join(''))
}

function exact(deltaMs) {
  const isLate = (ms) => LOSS + (1 - LOSS) * Math.exp(-Math.max(0, ms) / DELAY_MS)
  const beats = Array.from({ length: Math.ceil(deltaMs / INTERVAL_MS) + 1 }, (_, j) => j * INTERVAL_MS)
  const allLate = (ms) => beats.reduce((product, sentMs) => product * isLate(deltaMs + ms - sentMs), 1)
  const begins = (1 - isLate(deltaMs + INTERVAL_MS)) * allLate(0)
  let integral = 0
  for (let ms = STEP_MS / 2; ms < INTERVAL_MS; ms += STEP_MS) integral += allLate(ms) * STEP_MS
  return { recurrenceMs: INTERVAL_MS / begins, durationMs: integral / begins }
}
