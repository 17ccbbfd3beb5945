// Checks how often the 95% confidence bounds of the false-positive rate contain the true rate, on synthetic
// recordings.

import { createRandom } from '../../../dist/base/time/random.js'
import { prepareTrace } from '../../../dist/lab/accuracy/replay/prepared-trace.js'
import { sweep } from '../../../dist/lab/accuracy/replay/sweep.js'
import { detectorNamed } from '../../../dist/lab/detectors/catalogue.js'
import { readFlags } from '../../lib/flags.mjs'

const INTERVAL_MS = 10_000
/** A day. */
const BEATS = 8640

/**
 * Loss bursts start at random, `episodes` times a day, and last `beats` heartbeats. Each link's loss rate is
 * `loss` during a burst, and `ownLoss` otherwise.
 */
const CAUSES = [
  { name: 'each loss on its own, 5 links', links: 5, episodes: 0, beats: 1, loss: 0, ownLoss: 0.002 },
  { name: 'outages that 20 links see', links: 20, episodes: 24, beats: 1, loss: 1, ownLoss: 0.0005 },
  { name: 'spells of ten minutes, 1 link', links: 1, episodes: 24, beats: 60, loss: 0.2, ownLoss: 0.0005 },
  { name: 'spells that 20 links share', links: 20, episodes: 24, beats: 60, loss: 0.05, ownLoss: 0.0005 },
]

const values = readFlags(process.argv.slice(2), {
  recordings: { type: 'string', default: '400' },
  seed: { type: 'string', default: '1' },
})
const recordings = Number(values.recordings)

console.log('cause                            true/day  mean/day  upper held  lower held')
for (const cause of CAUSES) {
  const random = createRandom(Number(values.seed))
  const truth = BEATS * mistakesPerBeat(cause)
  let [sum, upperHeld, lowerHeld] = [0, 0, 0]
  for (let recording = 0; recording < recordings; recording += 1) {
    const prepared = prepareTrace(record(cause, random), () => undefined)
    const [result] = sweep({ scenario: 'trace' }, prepared, detectorNamed('fixed'), [1.5 * INTERVAL_MS])
    sum += result.mistakesPerNodeDay
    if (result.mistakesUpper95 >= truth) upperHeld += 1
    if (result.mistakesLower95 <= truth) lowerHeld += 1
  }
  const rates = [truth, sum / recordings].map((rate) => rate.toFixed(1).padStart(10))
  const held = [upperHeld, lowerHeld].map((count) =>
    `${((100 * count) / recordings).toFixed(2)} %`.padStart(12),
  )
  console.log([cause.name.padEnd(31), ...rates, ...held].join(''))
}

/** With a deadline of 1.5 intervals, a false positive is a lost heartbeat that follows a received one. */
function mistakesPerBeat({ episodes, beats, loss, ownLoss }) {
  const noneBegins = 1 - episodes / BEATS
  const neither = noneBegins ** (beats + 1)
  const justOne = noneBegins ** beats - neither
  const both = 1 - neither - 2 * justOne
  return (
    both * loss * (1 - loss) +
    justOne * (loss * (1 - ownLoss) + ownLoss * (1 - loss)) +
    neither * ownLoss * (1 - ownLoss)
  )
}

function record({ links, episodes, beats, loss, ownLoss }, random) {
  const losses = new Float64Array(BEATS).fill(ownLoss)
  for (let beat = 1 - beats; beat < BEATS; beat += 1)
    if (random() < episodes / BEATS) losses.fill(loss, Math.max(0, beat), beat + beats)
  return Array.from({ length: links }, (_, link) => {
    const phaseMs = random() * INTERVAL_MS
    const sentMs = losses.map((_, beat) => phaseMs + beat * INTERVAL_MS)
    const arrivedMs = sentMs.map((ms, beat) => (random() < losses[beat] ? Infinity : ms + 1))
    const info = { observer: 'a', subject: `${link}`, intervalMs: INTERVAL_MS, oneClock: true }
    return { ...info, firstSequence: 0, sentMs, arrivedMs, pausesMs: new Float64Array() }
  })
}
