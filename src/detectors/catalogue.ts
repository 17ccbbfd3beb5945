/** Every failure detector under one roof: what the replay engine, the reports and the shadow detectors choose from. */
import { BertierDetector } from './bertier.js'
import { ChenDetector } from './chen.js'
import type { FailureDetector } from './detector.js'
import { FixedDetector } from './fixed.js'
import { HistogramDetector } from './histogram.js'
import { KappaDetector } from './kappa.js'
import { PhiAkkaDetector } from './phi-akka.js'
import { PhiExponentialDetector } from './phi-exponential.js'
import { PhiNormalDetector } from './phi-normal.js'
import { PhiSentDetector } from './phi-sent.js'
import { SelfTuningDetector } from './self-tuning.js'
import { TwoWindowsDetector } from './two-windows.js'
import { WeibullDetector } from './weibull.js'

export interface DetectorSettings {
  /** Interval at which the peer sends, in milliseconds. */
  readonly intervalMs: number
  /** The detector's one knob, on the scale that its entry names. */
  readonly threshold: number
  /** Samples kept; 1000, as in the literature, if left out. */
  readonly windowSize?: number
  /** Whether the interval that ended a suspicion is learnt, by detectors that have the choice; false if left out. */
  readonly learnOutages?: boolean
  /** Floor of the deviation for `phi-akka`, in milliseconds; Akka's 100 if left out. */
  readonly minStdDeviationMs?: number
}

export interface DetectorEntry {
  /** In kebab-case, as options and results name it. */
  readonly name: string
  readonly title: string
  readonly source: string
  /** What the threshold means. */
  readonly knob: string
  /** Unit of the threshold; empty for a pure number. */
  readonly unit: string
  /** As published or as shipped, where there is such a figure. */
  defaultThreshold(intervalMs: number): number
  /**
   * A sweep, rising, with the default in it: detection times from just above one interval to about ten where the detector can be made that
   * slow.
   */
  thresholds(intervalMs: number): readonly number[]
  /** Other settings that are worth a sweep, each with its values, the default first. */
  readonly settings?: Readonly<Record<string, readonly number[]>>
  /** The level from which on a detector with this threshold suspects: the threshold itself, unless the knob is another quantity. */
  suspicionLevel(threshold: number): number
  create(settings: DetectorSettings): FailureDetector
}

const WINDOW_SIZE = 1000
/** Detection times of a sweep, in intervals. */
const INTERVALS = [1.05, 1.1, 1.2, 1.3, 1.5, 1.75, 2, 2.5, 3, 3.5, 4, 5, 6, 7, 8, 10]
/** For detectors whose detection time depends on the link more than on the threshold. */
const PHIS = [0.5, 1, 2, 3, 4, 6, 8, 10, 12, 16, 32, 64, 100, 200, 300, 1000]
const PHI_DEFAULT = 8
/** Akka's floor, in milliseconds. */
const MIN_STD_DEVIATION_MS = 100
/** Of the histogram: beyond all but one in a hundred intervals. */
const SHARE_THRESHOLD = 0.99

const itself = (threshold: number): number => threshold

/** Rounded, since these figures are printed. */
function sweep(defaultThreshold: number, thresholds: readonly number[]): readonly number[] {
  const rounded = thresholds.map((threshold) => Number(threshold.toPrecision(4)))
  return [...new Set([...rounded, defaultThreshold])].sort((a, b) => a - b)
}

const FIXED: DetectorEntry = {
  name: 'fixed',
  title: 'Fixed deadline',
  source: 'common practice; default as in JGroups FD_ALL3',
  knob: 'silence allowed',
  unit: 'ms',
  defaultThreshold: (intervalMs) => 5 * intervalMs,
  thresholds: (intervalMs) =>
    sweep(
      5 * intervalMs,
      INTERVALS.map((intervals) => intervals * intervalMs),
    ),
  suspicionLevel: itself,
  create: ({ threshold }) => new FixedDetector({ timeoutMs: threshold }),
}

/** Margins after the expected arrival. The literature gives no default: one interval forgives one lost beat. */
const MARGIN = {
  knob: 'margin after the expected arrival',
  unit: 'ms',
  defaultThreshold: (intervalMs: number) => intervalMs,
  thresholds: (intervalMs: number) =>
    sweep(
      intervalMs,
      INTERVALS.map((intervals) => (intervals - 1) * intervalMs),
    ),
  suspicionLevel: itself,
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
  suspicionLevel: itself,
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE }) =>
    new BertierDetector({ intervalMs, phi: threshold, windowSize }),
}

const SELF_TUNING: DetectorEntry = {
  name: 'self-tuning',
  title: 'Self-tuning (SFD)',
  source: 'Xiong et al. 2012',
  knob: 'detection time asked for',
  unit: 'ms',
  defaultThreshold: (intervalMs) => 3 * intervalMs,
  thresholds: (intervalMs) =>
    sweep(
      3 * intervalMs,
      INTERVALS.map((intervals) => intervals * intervalMs),
    ),
  suspicionLevel: () => 1,
  create: ({ intervalMs, threshold, windowSize = WINDOW_SIZE }) =>
    new SelfTuningDetector({ intervalMs, detectWithinMs: threshold, windowSize }),
}

/** Levels on the scale of phi: `-log10` of the probability that a living peer's beat comes later than now. */
const PHI = {
  knob: 'phi',
  unit: '',
  defaultThreshold: () => PHI_DEFAULT,
  thresholds: () => sweep(PHI_DEFAULT, PHIS),
  suspicionLevel: itself,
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

/** Phi stays at 8 and the pause is swept: that is how Akka's manual has users tune it, and phi alone hardly moves it. */
function acceptablePause(defaultThreshold: (intervalMs: number) => number) {
  return {
    knob: 'acceptable pause, at phi 8',
    unit: 'ms',
    defaultThreshold,
    thresholds: (intervalMs: number) =>
      sweep(
        defaultThreshold(intervalMs),
        INTERVALS.map((intervals) => (intervals - 1) * intervalMs),
      ),
    suspicionLevel: () => PHI_DEFAULT,
  }
}

const PHI_AKKA: DetectorEntry = {
  ...acceptablePause(() => 3000),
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

/** With the defaults of live nodes, which a test compares. */
const SKEIN: DetectorEntry = {
  ...acceptablePause((intervalMs) => Math.max(300, 2 * intervalMs)),
  name: 'skein',
  title: "skein's own: phi on the rhythm of sending",
  source: 'this project',
  create: ({ intervalMs, threshold, windowSize = 200, learnOutages = false }) =>
    new PhiSentDetector({
      phiThreshold: PHI_DEFAULT,
      expectedIntervalMs: intervalMs,
      acceptablePauseMs: threshold,
      // As the live node derives it.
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
  knob: 'stretch of the intervals seen',
  unit: '',
  defaultThreshold: () => 1.11,
  thresholds: () => sweep(1.11, INTERVALS),
  suspicionLevel: () => SHARE_THRESHOLD,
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
  knob: 'beats that may be missing',
  unit: 'beats',
  defaultThreshold: () => 2.5,
  thresholds: () => [0.9, 0.99, 0.999, 1.5, 1.9, 1.99, 2.5, 2.9, 3.5, 4.5, 5.5, 6.5, 7.5, 8.5, 9.5],
  suspicionLevel: itself,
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
