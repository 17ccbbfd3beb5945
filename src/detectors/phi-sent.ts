/**
 * Phi accrual as in Akka, on the rhythm at which beats were sent: skein's own estimator. TCP turns a lost segment into a silence
 * and then a burst; the beats of the burst count with the gaps between their sending, for how close together they came says nothing of
 * the peer. Its C++ twin, which live nodes run, is `native/core/phi_accrual.h`.
 */
import { HoldUps } from './hold-ups.js'
import { IntervalDetector } from './interval-detector.js'
import { type PhiAkkaOptions, phiAkka, phiAkkaInverse } from './phi-akka.js'
import { SampleWindow } from './sample-window.js'

export interface PhiSentOptions extends PhiAkkaOptions {
  /** False: a burst counts as it arrives. Default true. */
  readonly sendTimes?: boolean
}

/** A beat that comes so many intervals after the one before was held up. */
const HELD_UP_INTERVALS = 1.5

/**
 * Among fewer samples one outage widens the deviation so much that a longer one is learnt next, and then a crash goes unnoticed. So until then none
 * counts for more than the interval and the acceptable pause, or than so many intervals.
 */
const YOUNG = { samples: 30, intervalsMax: 3 } as const

/** O(1) a beat, without allocation. */
export class PhiSentDetector extends IntervalDetector {
  private options: PhiSentOptions
  private intervals: SampleWindow
  /** Without those that were held up: what counts once that is over. */
  private timely: SampleWindow
  private holdUps: HoldUps
  private yAtThreshold: number
  private lastSentMs = 0
  /** Time between the sending of the last beat and of the one before, on the sender's clock. */
  sentGapMs = 0

  constructor(options: PhiSentOptions) {
    super(options.learnOutages ?? false)
    this.options = options
    this.intervals = seeded(options)
    this.timely = seeded(options)
    this.holdUps = new HoldUps(options.windowSize)
    this.yAtThreshold = phiAkkaInverse(options.phiThreshold)
  }

  /** Other options from here on; the silence so far goes on. */
  reconfigure(options: PhiSentOptions): void {
    this.options = options
    this.intervals = seeded(options)
    this.timely = seeded(options)
    this.holdUps = new HoldUps(options.windowSize)
    this.yAtThreshold = phiAkkaInverse(options.phiThreshold)
    if (this.hasBeat) this.freshUntilMs = this.lastBeatMs + this.suspectAfterMs()
  }

  override heartbeat(arrivedMs: number, sequence: number, sentMs: number, learn = true): void {
    this.sentGapMs = this.hasBeat ? sentMs - this.lastSentMs : 0
    this.lastSentMs = sentMs
    if (this.hasBeat) this.holdUps.note(arrivedMs, this.isHeldUp(arrivedMs - this.lastBeatMs))
    super.heartbeat(arrivedMs, sequence, sentMs, learn)
  }

  /** Phi now; 0 before the first beat. `patience` stretches the acceptable pause. */
  phi(nowMs: number, patience = 1): number {
    if (!this.hasBeat) return 0
    return phiAkka(this.silentMs(nowMs), this.shiftedMeanMs(patience), this.flooredDeviationMs)
  }

  /** Beats were held up again and again, and that has ended. */
  get hasCalmed(): boolean {
    return this.holdUps.areOver
  }

  /** Mean of all samples, without the acceptable pause. */
  get meanMs(): number {
    return this.intervals.mean
  }

  get deviationMs(): number {
    return Math.sqrt(this.intervals.variance)
  }

  /** Silence after which phi reaches the threshold. */
  suspectAfterMs(patience = 1): number {
    return Math.max(0, this.shiftedMeanMs(patience) + this.yAtThreshold * this.flooredDeviationMs)
  }

  protected levelAfter(silentMs: number): number {
    return phiAkka(silentMs, this.shiftedMeanMs(1), this.flooredDeviationMs)
  }

  protected learn(intervalMs: number): void {
    const { sendTimes = true, expectedIntervalMs } = this.options
    // Bounded by what was asked for, since the sender's clock is its own word.
    const rhythmMs = sendTimes ? Math.min(this.sentGapMs, expectedIntervalMs) : 0
    const sampleMs = Math.max(Math.min(intervalMs, this.sampleMsMax), rhythmMs)
    this.intervals.add(sampleMs)
    if (!this.isHeldUp(intervalMs)) this.timely.add(sampleMs)
  }

  private get sampleMsMax(): number {
    const { expectedIntervalMs, acceptablePauseMs, windowSize } = this.options
    if (this.intervals.count >= Math.min(YOUNG.samples, windowSize)) return Number.POSITIVE_INFINITY
    return Math.max(expectedIntervalMs + acceptablePauseMs, YOUNG.intervalsMax * expectedIntervalMs)
  }

  private isHeldUp(intervalMs: number): boolean {
    return intervalMs > HELD_UP_INTERVALS * this.options.expectedIntervalMs
  }

  private get counted(): SampleWindow {
    return this.holdUps.areOver ? this.timely : this.intervals
  }

  private shiftedMeanMs(patience: number): number {
    return this.counted.mean + this.options.acceptablePauseMs * patience
  }

  private get flooredDeviationMs(): number {
    return this.counted.deviation(this.options.minStdDeviationMs)
  }
}

function seeded({ windowSize, expectedIntervalMs }: PhiSentOptions): SampleWindow {
  const window = new SampleWindow(windowSize)
  window.addExpected(expectedIntervalMs)
  return window
}
