/**
 * skein's detector: Akka's phi accrual, corrected with send times. TCP turns a lost segment into a silence
 * followed by a burst. The arrival gaps within a burst say nothing about the peer, so each sample is the
 * larger of the arrival gap and the send gap (capped at the expected interval). Keep in sync with
 * `native/core/phi_accrual.h`.
 */
import { IntervalDetector } from './interval-detector.js'
import { type PhiAkkaOptions, phiAkka, phiAkkaInverse } from './phi-akka.js'
import { SampleWindow } from './sample-window.js'

export interface PhiSentOptions extends PhiAkkaOptions {
  /** If false, only arrival times are used. Default: true. */
  readonly sendTimes?: boolean
}

/** A heartbeat counts as delayed after this many intervals. */
const DELAYED_INTERVALS = 1.5

/**
 * A sample is capped at the interval plus the acceptable pause, or at this many intervals. Otherwise one outage
 * inflates the deviation, a longer one is learned next, and eventually a crash goes undetected.
 */
const SAMPLE_INTERVALS_MAX = 3

/** Each heartbeat takes amortised constant time and allocates nothing. */
export class PhiSentDetector extends IntervalDetector {
  private options: PhiSentOptions
  private intervals: SampleWindow
  /** The samples without delayed heartbeats. Used once the delays have ended. */
  private timely: SampleWindow
  private delays: RecurringDelays
  private yAtThreshold: number
  private lastSentMs = 0
  /** The gap between the last two send times, on the sender's clock. */
  sentGapMs = 0

  constructor(options: PhiSentOptions) {
    super(options.learnOutages ?? false)
    this.options = options
    this.intervals = seededWindow(options)
    this.timely = seededWindow(options)
    this.delays = new RecurringDelays(options.windowSize)
    this.yAtThreshold = phiAkkaInverse(options.phiThreshold)
  }

  /** Applies new options and discards the samples. The current silence continues. */
  reconfigure(options: PhiSentOptions): void {
    this.options = options
    this.intervals = seededWindow(options)
    this.timely = seededWindow(options)
    this.delays = new RecurringDelays(options.windowSize)
    this.yAtThreshold = phiAkkaInverse(options.phiThreshold)
    if (this.hasBeat) this.freshUntilMs = this.lastBeatMs + this.suspectAfterMs()
  }

  override heartbeat(arrivedMs: number, sequence: number, sentMs: number, learn = true): void {
    this.sentGapMs = this.hasBeat ? sentMs - this.lastSentMs : 0
    this.lastSentMs = sentMs
    if (this.hasBeat) this.delays.note(arrivedMs, this.isDelayed(arrivedMs - this.lastBeatMs))
    super.heartbeat(arrivedMs, sequence, sentMs, learn)
  }

  /** Returns phi, or 0 before the first heartbeat. `multiplier` scales the acceptable pause. */
  phi(nowMs: number, multiplier = 1): number {
    if (!this.hasBeat) return 0
    return phiAkka(this.silentMs(nowMs), this.shiftedMeanMs(multiplier), this.flooredDeviationMs)
  }

  /** True once a period of repeated delays has ended. */
  get hasCalmed(): boolean {
    return this.delays.areOver
  }

  /** Mean of all samples, without the acceptable pause. */
  get meanMs(): number {
    return this.intervals.mean
  }

  get deviationMs(): number {
    return Math.sqrt(this.intervals.variance)
  }

  /** Silence after which phi reaches the threshold. */
  suspectAfterMs(multiplier = 1): number {
    return Math.max(0, this.shiftedMeanMs(multiplier) + this.yAtThreshold * this.flooredDeviationMs)
  }

  protected levelAfter(silentMs: number): number {
    return phiAkka(silentMs, this.shiftedMeanMs(1), this.flooredDeviationMs)
  }

  protected learn(intervalMs: number): void {
    const { sendTimes = true, expectedIntervalMs } = this.options
    // The sender's clock is not trusted, so cap the gap at the requested interval.
    const cappedSendGapMs = sendTimes ? Math.min(this.sentGapMs, expectedIntervalMs) : 0
    const sampleMs = Math.max(Math.min(intervalMs, this.sampleMsMax), cappedSendGapMs)
    this.intervals.add(sampleMs)
    if (!this.isDelayed(intervalMs)) this.timely.add(sampleMs)
  }

  private get sampleMsMax(): number {
    const { expectedIntervalMs, acceptablePauseMs } = this.options
    return Math.max(expectedIntervalMs + acceptablePauseMs, SAMPLE_INTERVALS_MAX * expectedIntervalMs)
  }

  private isDelayed(intervalMs: number): boolean {
    return intervalMs > DELAYED_INTERVALS * this.options.expectedIntervalMs
  }

  private get activeWindow(): SampleWindow {
    return this.delays.areOver ? this.timely : this.intervals
  }

  private shiftedMeanMs(multiplier: number): number {
    return this.activeWindow.mean + this.options.acceptablePauseMs * multiplier
  }

  private get flooredDeviationMs(): number {
    return this.activeWindow.deviation(this.options.minStdDeviationMs)
  }
}

function seededWindow({ windowSize, expectedIntervalMs }: PhiSentOptions): SampleWindow {
  const window = new SampleWindow(windowSize)
  window.addExpected(expectedIntervalMs)
  return window
}

/** Fewer delays show no pattern and hardly affect the deviation. */
const COUNT_MIN = 3
const CALM_GAP_FACTOR = 2
const CALM_MS_MIN = 10_000

/**
 * Detects the end of a period of repeatedly delayed heartbeats. An optimisation of detection time: a detector
 * should wait longer while a switch flaps, but not for a whole window afterwards.
 *
 * The period ends when no delay has occurred for twice the longest gap between delays, and at least 10 s, so
 * periodic delays never end it. Keep in sync with `native/core/recurring_delays.h`.
 */
class RecurringDelays {
  private delayCount = 0
  private lastDelayMs = 0
  private longestGapMs = 0
  private timelyBeats = 0
  /** Updated on each heartbeat. */
  areOver = false

  /** Earlier delays are forgotten after `windowSize` timely heartbeats. */
  constructor(private readonly windowSize: number) {}

  note(nowMs: number, isDelayed: boolean): void {
    if (isDelayed) {
      if (this.timelyBeats >= this.windowSize) this.delayCount = 0
      this.longestGapMs = this.delayCount === 0 ? 0 : Math.max(this.longestGapMs, nowMs - this.lastDelayMs)
      this.delayCount += 1
      this.lastDelayMs = nowMs
      this.timelyBeats = 0
    } else this.timelyBeats += 1
    const calmMs = Math.max(CALM_MS_MIN, CALM_GAP_FACTOR * this.longestGapMs)
    this.areOver = this.delayCount >= COUNT_MIN && nowMs - this.lastDelayMs >= calmMs
  }
}
