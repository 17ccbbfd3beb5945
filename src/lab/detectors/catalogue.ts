/** Lists the built-in failure detectors with their defaults and the thresholds that the benchmark tests. */

import type { FailureDetector } from '../../transport/detectors/detector.js'
import { PhiAkkaDetector } from '../../transport/detectors/phi-akka.js'
import { PhiSentDetector } from '../../transport/detectors/phi-sent.js'
import { BertierDetector } from './bertier.js'
import { ChenDetector } from './chen.js'
import { FixedDetector } from './fixed.js'
import { HistogramDetector } from './histogram.js'
import { KappaDetector } from './kappa.js'
import { PhiExponentialDetector } from './phi-exponential.js'
import { PhiNormalDetector } from './phi-normal.js'
import { SelfTuningDetector } from './self-tuning.js'
import { TwoWindowsDetector } from './two-windows.js'
import { WeibullDetector } from './weibull.js'

export interface DetectorSettings {
  /** Interval at which the peer sends, in milliseconds. */
  readonly intervalMs: number
  /** The main tuning parameter. `DetectorEntry.knob` gives its meaning. */
  readonly threshold: number
  /** Number of samples to keep. Default: 1000, as in the literature. */
  readonly windowSize?: number
  /** Whether to learn the interval that ended a suspicion, if the detector supports that. Default: false. */
  readonly learnOutages?: boolean
  /** Minimum standard deviation of `phi-akka`, in milliseconds. Default: 100, as in Akka. */
  readonly minStdDeviationMs?: number
}

export interface DetectorEntry {
  /** The kebab-case name used in flags and results. */
  readonly name: string
  readonly title: string
  readonly source: string
  /** What the threshold means. */
  readonly knob: string
  /** Unit of the threshold; empty for a pure number. */
  readonly unit: string
  /** The published default, if there is one. */
  defaultThreshold(intervalMs: number): number
  /**
   * Thresholds to test, ascending and including the default. They give detection times from one to about ten
   * intervals, if the detector can be that slow.
   */
  thresholds(intervalMs: number): readonly number[]
  /** Other settings to test, each with its default value first. */
  readonly settings?: Readonly<Record<string, readonly number[]>>
  create(settings: DetectorSettings): FailureDetector
}

const WINDOW_SIZE = 1000
/** Detection times of a sweep, in intervals. */
const INTERVALS = [1.05, 1.1, 1.2, 1.3, 1.5, 1.75, 2, 2.5, 3, 3.5, 4, 5, 6, 7, 8, 10]
/** The same times, for thresholds that count from the expected arrival. */
const MARGINS = INTERVALS.map((intervals) => intervals - 1)
/** For detectors whose detection time depends on the link more than on the threshold. */
const PHIS = [0.5, 1, 2, 3, 4, 6, 8, 10, 12, 16, 32, 64, 100, 200, 300, 1000]
const PHI_DEFAULT = 8
/** Akka's minimum standard deviation, in milliseconds. */
const MIN_STD_DEVIATION_MS = 100
/** The histogram detector uses the p99 of the observed intervals. */
const SHARE_THRESHOLD = 0.99

/** Sorts the thresholds, rounds them for display and adds the default. */
function sweep(defaultThreshold: number, thresholds: readonly number[]): readonly number[] {
  const rounded = thresholds.map((threshold) => Number(threshold.toPrecision(4)))
  return [...new Set([...rounded, defaultThreshold])].sort((a, b) => a - b)
}

/** A threshold that is a time. `intervals` are the values to test, in heartbeat intervals. */
function inMilliseconds(defaultThreshold: (intervalMs: number) => number, intervals: readonly number[]) {
  const thresholds = (intervalMs: number) =>
    sweep(
      defaultThreshold(intervalMs),
      intervals.map((count) => count * intervalMs),
    )
  return { unit: 'ms', defaultThreshold, thresholds }
}

const FIXED: DetectorEntry = {
  name: 'fixed',
  title: 'Fixed deadline',
  source: 'common practice; default as in JGroups FD_ALL3',
  knob: 'timeout',
  ...inMilliseconds((intervalMs) => 5 * intervalMs, INTERVALS),
  create: ({ threshold }) => new FixedDetector({ timeoutMs: threshold }),
}

/** The literature gives no default margin. One interval tolerates one lost heartbeat. */
const MARGIN = {
  knob: 'margin after the expected arrival',
  ...inMilliseconds((intervalMs) => intervalMs, MARGINS),
}

const CHEN: DetectorEntry = {
  ...MARGIN,
  name: 'chen',
  title: 'Chen NFD-E',
  source: 'Chen, Toueg, Aguilera 2002',
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE }) =>
    new ChenDetector({ intervalMs, marginMs: threshold, windowSize }),
}

const TWO_WINDOWS: DetectorEntry = {
  ...MARGIN,
  name: 'two-windows',
  title: '2W-FD',
  source: 'Tomsic et al. 2015',
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE }) =>
    new TwoWindowsDetector({ intervalMs, marginMs: threshold, windowSize }),
}

const BERTIER: DetectorEntry = {
  name: 'bertier',
  title: 'Bertier',
  source: 'Bertier, Marin, Sens 2002',
  knob: 'weight of the variation (published points only)',
  unit: '',
  defaultThreshold: () => 4,
  thresholds: () => [2, 4, 8],
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE }) =>
    new BertierDetector({ intervalMs, phi: threshold, windowSize }),
}

const SELF_TUNING: DetectorEntry = {
  name: 'self-tuning',
  title: 'Self-tuning (SFD)',
  source: 'Xiong et al. 2012',
  knob: 'target detection time',
  ...inMilliseconds((intervalMs) => 3 * intervalMs, INTERVALS),
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE }) =>
    new SelfTuningDetector({ intervalMs, detectWithinMs: threshold, windowSize }),
}

/** Phi is `-log10` of the probability that a live peer's heartbeat arrives later than now. */
const PHI = {
  knob: 'phi',
  unit: '',
  defaultThreshold: () => PHI_DEFAULT,
  thresholds: () => sweep(PHI_DEFAULT, PHIS),
}

const PHI_NORMAL: DetectorEntry = {
  ...PHI,
  name: 'phi-normal',
  title: 'Phi, normal',
  source: 'Hayashibara et al. 2004',
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE, learnOutages = false }) =>
    new PhiNormalDetector({
      phiThreshold: threshold,
      expectedIntervalMs: intervalMs,
      windowSize,
      learnOutages,
    }),
}

/**
 * Keeps phi at 8 and varies the pause, as Akka's manual advises. Phi alone hardly changes the detection time.
 */
const PAUSE_KNOB = 'acceptable pause, at phi 8'

const PHI_AKKA: DetectorEntry = {
  knob: PAUSE_KNOB,
  ...inMilliseconds(() => 3000, MARGINS),
  name: 'phi-akka',
  title: 'Phi as in Akka',
  source: 'Akka and Pekko, after Hayashibara et al. 2004',
  settings: { minStdDeviationMs: [MIN_STD_DEVIATION_MS, 20, 5] },
  create: ({
    intervalMs,
    threshold,
    windowSize = WINDOW_SIZE,
    learnOutages = false,
    minStdDeviationMs = MIN_STD_DEVIATION_MS,
  }) =>
    new PhiAkkaDetector({
      phiThreshold: PHI_DEFAULT,
      expectedIntervalMs: intervalMs,
      acceptablePauseMs: threshold,
      minStdDeviationMs,
      windowSize,
      learnOutages,
    }),
}

/** Uses the defaults of live nodes; a test checks that they match. */
const SKEIN: DetectorEntry = {
  knob: PAUSE_KNOB,
  ...inMilliseconds((intervalMs) => Math.max(300, 2 * intervalMs), MARGINS),
  name: 'skein',
  title: 'Phi on send intervals (skein)',
  source: 'this project',
  create: ({ intervalMs, threshold, windowSize = 200, learnOutages = false }) =>
    new PhiSentDetector({
      phiThreshold: PHI_DEFAULT,
      expectedIntervalMs: intervalMs,
      acceptablePauseMs: threshold,
      // Same derivation as in `readHeartbeat`.
      minStdDeviationMs: Math.max(5, intervalMs / 50),
      windowSize,
      learnOutages,
    }),
}

const PHI_EXPONENTIAL: DetectorEntry = {
  ...PHI,
  name: 'phi-exponential',
  title: 'Phi, exponential',
  source: 'Apache Cassandra',
  thresholds: () =>
    sweep(
      PHI_DEFAULT,
      INTERVALS.map((intervals) => intervals / Math.LN10),
    ),
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE, learnOutages = false }) =>
    new PhiExponentialDetector({ phiThreshold: threshold, intervalMs, windowSize, learnOutages }),
}

const WEIBULL: DetectorEntry = {
  ...PHI,
  name: 'weibull',
  title: 'Phi, Weibull',
  source: 'Liu et al. 2017',
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE, learnOutages = false }) =>
    new WeibullDetector({
      phiThreshold: threshold,
      expectedIntervalMs: intervalMs,
      windowSize,
      learnOutages,
    }),
}

const HISTOGRAM: DetectorEntry = {
  name: 'histogram',
  title: 'Histogram',
  source: 'Satzger et al. 2007',
  knob: 'factor applied to observed intervals',
  unit: '',
  defaultThreshold: () => 1.11,
  thresholds: () => sweep(1.11, INTERVALS),
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE }) =>
    new HistogramDetector({
      stretch: threshold,
      shareThreshold: SHARE_THRESHOLD,
      expectedIntervalMs: intervalMs,
      windowSize,
    }),
}

const KAPPA: DetectorEntry = {
  name: 'kappa',
  title: 'Kappa',
  source: 'Hayashibara 2004 (thesis)',
  knob: 'missing heartbeats',
  unit: 'beats',
  defaultThreshold: () => 2.5,
  thresholds: () => [0.9, 0.99, 0.999, 1.5, 1.9, 1.99, 2.5, 2.9, 3.5, 4.5, 5.5, 6.5, 7.5, 8.5, 9.5],
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE, learnOutages = false }) =>
    new KappaDetector({
      missingThreshold: threshold,
      expectedIntervalMs: intervalMs,
      windowSize,
      learnOutages,
    }),
}

export const DETECTORS: readonly DetectorEntry[] = [
  SKEIN,
  FIXED,
  CHEN,
  TWO_WINDOWS,
  BERTIER,
  SELF_TUNING,
  PHI_NORMAL,
  PHI_AKKA,
  PHI_EXPONENTIAL,
  WEIBULL,
  HISTOGRAM,
  KAPPA,
]

export function detectorNamed(name: string): DetectorEntry | undefined {
  return DETECTORS.find((entry) => entry.name === name)
}
