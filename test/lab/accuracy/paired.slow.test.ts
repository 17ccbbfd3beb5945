/** The paired comparison, on detectors whose true order is known. */
import { expect, it } from 'vitest'
import { createRandom } from '../../../src/base/time/random.js'
import { contestsOf, headToHead, leadersOf } from '../../../src/lab/accuracy/conclusion/tally.js'
import type { Candidate } from '../../../src/lab/accuracy/replay/candidates.js'
import { withEqualTimes } from '../../../src/lab/accuracy/replay/engine.js'
import { prepareTrace } from '../../../src/lab/accuracy/replay/prepared-trace.js'
import { sweep } from '../../../src/lab/accuracy/replay/sweep.js'
import type { AccuracyResult } from '../../../src/lab/accuracy/result.js'
import { errsLessByRun, isFasterByRun } from '../../../src/lab/accuracy/summary/paired.js'
import { panelsOf } from '../../../src/lab/accuracy/summary/panel.js'
import { sameZone } from '../../../src/lab/accuracy/trace/delay.js'
import { independentLoss } from '../../../src/lab/accuracy/trace/loss.js'
import { synthesise } from '../../../src/lab/accuracy/trace/synthesise.js'
import { result } from './fixed-results.js'

/** A timeout with its own random error of up to `noiseMs` after each heartbeat. */
function timeout(name: string, noiseMs: number, thresholds = [2200, 4000]): Candidate {
  const random = createRandom(name.charCodeAt(0))
  return {
    name,
    thresholds: () => thresholds,
    defaultThreshold: () => thresholds[0]!,
    create: ({ threshold }) => {
      let deadlineMs = 0
      return {
        heartbeat: (arrivedMs) => {
          deadlineMs = arrivedMs + threshold + (2 * random() - 1) * noiseMs
        },
        suspectAtMs: () => deadlineMs,
      }
    },
  }
}

function replayed(seed: number, entries: readonly Candidate[]) {
  const plan = { beats: 3000, intervalMs: 1000, delay: sameZone, loss: independentLoss(0.1) }
  const link = synthesise({ ...plan, carrier: 'datagrams', afterStall: 'skip' }, createRandom(seed))
  const prepared = prepareTrace([link], () => undefined)
  return entries.flatMap((entry) =>
    withEqualTimes([...sweep({ scenario: 'S3' }, prepared, entry, entry.thresholds(1000))], prepared, entry),
  )
}

const contests = (results: readonly AccuracyResult[]) => contestsOf(panelsOf(results), 'A')

it('separates equal detectors in at most 5% of traces, even with different thresholds', () => {
  const twins = [timeout('a', 1000), timeout('b', 1000, [1900, 5000])]
  const leaders = Array.from({ length: 100 }, (_, seed) => leadersOf(contests(replayed(seed, twins))))
  expect(leaders.filter(({ length }) => length !== 2).length).toBeLessThanOrEqual(5)
})

it('finds a difference that confidence intervals miss', () => {
  const results = replayed(1, [timeout('steady', 0), timeout('noisy', 1000)])
  const unpaired = results.map(({ mistakesAtEqualTime: _, ...rest }) => rest)
  expect(leadersOf(contests(results))).toEqual(['steady'])
  expect(leadersOf(contests(unpaired))).toEqual(['steady', 'noisy'])
  expect(headToHead(contests(results), 'steady', 'noisy')).toEqual({
    better: 1,
    worse: 0,
    alike: 0,
    undecided: 0,
  })
})

it('distinguishes the same false positives from an undecided difference', () => {
  const against = (noiseMs: number) =>
    headToHead(contests(replayed(1, [timeout('noisy', noiseMs), timeout('b', noiseMs)])), 'b', 'noisy')
  expect(against(0)).toMatchObject({ alike: 1 })
  expect(against(1000)).toMatchObject({ undecided: 1 })
})

it('separates equal protocols in at most 1% of samples, and finds a small steady lead', () => {
  const random = createRandom(1)
  const shared = Array.from({ length: 20 }, () => 10 * random())
  const runs = (factor: number, noise: number) => {
    const values = shared.map((value) => factor * value + noise * random())
    return result({ mistakes: 0, mistakesByRun: values, tdMeanMsByRun: values })
  }
  const pairs = Array.from({ length: 2000 }, () => [runs(1, 50), runs(1, 50)] as const)
  expect(pairs.filter(([a, b]) => errsLessByRun(a, b) || errsLessByRun(b, a)).length).toBeLessThanOrEqual(20)
  expect(isFasterByRun(runs(1, 0.1), runs(1.05, 0.1))).toBe(true)
  expect(isFasterByRun(runs(1, 0), runs(1.01, 0))).toBe(false)
})
