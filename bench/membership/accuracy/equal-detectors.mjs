// Checks how often the ranking finds a difference between detectors that are known to be equal, and how often
// it finds a known one. Each pair replays every case of the quick benchmark, once per seed.

import { createRandom } from '../../../dist/base/time/random.js'
import { linksOf, withEqualTimes } from '../../../dist/lab/accuracy/replay/engine.js'
import { prepareTrace } from '../../../dist/lab/accuracy/replay/prepared-trace.js'
import { REPLAY_SCENARIOS } from '../../../dist/lab/accuracy/replay/scenarios.js'
import { sweep } from '../../../dist/lab/accuracy/replay/sweep.js'
import { panelsOf } from '../../../dist/lab/accuracy/summary/panel.js'
import { standingsOf } from '../../../dist/lab/accuracy/summary/standing.js'
import { detectorNamed } from '../../../dist/lab/detectors/catalogue.js'
import { readFlags } from '../../lib/flags.mjs'

const { seeds } = readFlags(process.argv.slice(2), { seeds: { type: 'string', default: '10' } })
const random = createRandom(1)

/** Keeps every third threshold, as a quick run does. */
function thinned(name, offset) {
  const entry = detectorNamed(name)
  return { ...entry, thresholds: (ms) => entry.thresholds(ms).filter((_, i) => i % 3 === offset) }
}

/** A timeout that varies at random by up to an interval. */
const noisy = {
  ...thinned('fixed', 0),
  create: ({ intervalMs, threshold }) => {
    let deadlineMs = Infinity
    return {
      heartbeat: (arrivedMs) => {
        deadlineMs = arrivedMs + threshold + (2 * random() - 1) * intervalMs
      },
      suspectAtMs: () => deadlineMs,
    }
  },
}

const PAIRS = {
  'equal: two noisy timeouts': [noisy, noisy],
  'equal: fixed, other thresholds': [thinned('fixed', 0), thinned('fixed', 1)],
  'equal: skein, other thresholds': [thinned('skein', 0), thinned('skein', 1)],
  'unequal: fixed and noisy': [thinned('fixed', 0), noisy],
}

const counts = Object.fromEntries(
  Object.keys(PAIRS).map((name) => [name, { traces: 0, paired: 0, intervals: 0 }]),
)
for (let seed = 1; seed <= Number(seeds); seed++)
  for (const { name: scenario, cases } of REPLAY_SCENARIOS)
    for (const one of cases) {
      const prepared = prepareTrace(
        await linksOf(scenario, one, { quick: true, seed }),
        one.clockOf,
        'inTurn',
      )
      for (const [name, pair] of Object.entries(PAIRS)) {
        const results = pair.flatMap((entry, i) => {
          const swept = [...sweep({ scenario }, prepared, entry, entry.thresholds(prepared.intervalMs))]
          return withEqualTimes(swept, prepared, entry).map((result) => ({ ...result, detector: `${i}` }))
        })
        counts[name].traces += 1
        if (hasWinner(results)) counts[name].paired += 1
        if (hasWinner(results.map(({ mistakesAtEqualTime, ...rest }) => rest))) counts[name].intervals += 1
      }
    }
console.log('Traces with a winner, by the paired comparison and by confidence intervals alone')
console.table(counts)

function hasWinner(results) {
  return standingsOf(panelsOf(results)[0]).some(({ isWinner }) => isWinner)
}
