/**
 * Checks the evaluator against the exact results of Chen, Toueg and Aguilera for NFD-S, in their setting: a 1
 * s interval, 1% loss and exponential delays with a mean of 20 ms.
 */
import { expect, test } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { acceptedBeats } from '../../../src/lab/accuracy/replay/beats.js'
import { addQuality, Quality } from '../../../src/lab/accuracy/replay/quality.js'
import { exponential } from '../../../src/lab/accuracy/trace/distributions.js'
import { independentLoss } from '../../../src/lab/accuracy/trace/loss.js'
import { synthesise } from '../../../src/lab/accuracy/trace/synthesise.js'

const INTERVAL_MS = 1000
const LOSS = 0.01
const DELAY_MS = 20
const BEATS = 1_000_000

const link = synthesise(
  {
    beats: BEATS,
    intervalMs: INTERVAL_MS,
    delay: (random) => exponential(random, DELAY_MS),
    loss: independentLoss(LOSS),
    carrier: 'datagrams',
    afterStall: 'catchUp',
  },
  createRandom(1),
)
const beats = acceptedBeats(link)

/** `E(T_MR)` and `E(T_M)` for freshness points at `i eta + delta`: theorem 5 of the paper. */
function exact(deltaMs: number): { readonly recurrenceMs: number; readonly durationMs: number } {
  const k = Math.ceil(deltaMs / INTERVAL_MS)
  const isLate = (ms: number) => LOSS + (1 - LOSS) * (ms <= 0 ? 1 : Math.exp(-ms / DELAY_MS))
  const allLate = (ms: number) => {
    let product = 1
    for (let j = 0; j <= k; j += 1) product *= isLate(deltaMs + ms - j * INTERVAL_MS)
    return product
  }
  const inTime = (1 - LOSS) * (1 - Math.exp(-(deltaMs + INTERVAL_MS) / DELAY_MS))
  const begins = inTime * allLate(0)
  const stepMs = 0.05
  let integral = 0
  for (let ms = stepMs / 2; ms < INTERVAL_MS; ms += stepMs) integral += allLate(ms) * stepMs
  return { recurrenceMs: INTERVAL_MS / begins, durationMs: integral / begins }
}

test.each([20, 60, 100, 500, 1010, 1060])(
  'NFD-S matches the theoretical false-positive rate at delta = %d ms',
  (deltaMs) => {
    const freshMs = Float64Array.from(beats.turn, (turn) => (turn + 1) * INTERVAL_MS + deltaMs)
    const quality = new Quality()
    addQuality(quality, beats, beats.readMs, freshMs, undefined, {
      warmUpBeats: 1000,
      blockMs: 100 * INTERVAL_MS,
    })
    const { recurrenceMs, durationMs } = exact(deltaMs)
    const expected = quality.watchedMs / recurrenceMs
    // Allow three deviations. False positives are nearly independent and shorter than eta, so E(T_M^2) <= eta
    // E(T_M).
    const durationSpread = Math.sqrt(INTERVAL_MS / durationMs)
    expect(Math.abs(quality.mistakes - expected)).toBeLessThan(3 * Math.sqrt(expected))
    expect(Math.abs(quality.mistakeMeanMs / durationMs - 1)).toBeLessThan(
      (3 * durationSpread) / Math.sqrt(expected),
    )
    // The paper's tight bound is eta + delta.
    expect(quality.detection.quantilesMs([1])[0]! / (INTERVAL_MS + deltaMs)).toBeCloseTo(1, 3)
  },
)
