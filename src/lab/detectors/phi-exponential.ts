/** Cassandra's phi accrual detector. */
import { INTERVAL_MS_MIN, IntervalDetector } from '../../transport/detectors/interval-detector.js'
import { SampleWindow } from '../../transport/detectors/sample-window.js'

export interface PhiExponentialOptions {
  /** Suspicion threshold on the scale of phi; above 0, 8 in Cassandra. */
  readonly phiThreshold: number
  /** Interval at which heartbeats are sent, in milliseconds. */
  readonly intervalMs: number
  /** Inter-arrival samples kept; 1000 in Cassandra. */
  readonly windowSize: number
  /** Whether to learn intervals longer than twice `intervalMs`. Default: false, as in Cassandra. */
  readonly learnOutages?: boolean
}

/** A longer local pause suppresses new suspicions until this long after the pause. */
const LOCAL_PAUSE_MS_MAX = 5000

/**
 * Models arrivals as a Poisson process: `P(later than t) = exp(-t / mean)`, so `phi = t / (mean ln 10)`. The
 * default threshold of 8 tolerates 18.4 mean intervals. The initial mean is two intervals.
 */
export class PhiExponentialDetector extends IntervalDetector {
  private readonly intervals: SampleWindow
  private readonly intervalMsMax: number
  private heldUntilMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: PhiExponentialOptions) {
    // Receive every interval: `learn` filters outages by their length, as Cassandra does.
    super(true)
    this.intervals = new SampleWindow(options.windowSize)
    this.intervals.add(2 * options.intervalMs)
    this.intervalMsMax = options.learnOutages ? Number.POSITIVE_INFINITY : 2 * options.intervalMs
  }

  override suspectAtMs(): number {
    return Math.max(this.freshUntilMs, this.heldUntilMs)
  }

  /** Cassandra's guard against local pauses. It affects neither an existing suspicion nor the level. */
  observerPaused(fromMs: number, toMs: number): void {
    if (toMs - fromMs > LOCAL_PAUSE_MS_MAX && !this.suspects(fromMs))
      this.heldUntilMs = toMs + LOCAL_PAUSE_MS_MAX
  }

  protected learn(intervalMs: number): void {
    if (intervalMs <= this.intervalMsMax) this.intervals.add(intervalMs)
  }

  protected levelAfter(silentMs: number): number {
    return silentMs / (this.meanMs * Math.LN10)
  }

  protected suspectAfterMs(): number {
    return this.options.phiThreshold * Math.LN10 * this.meanMs
  }

  private get meanMs(): number {
    return Math.max(this.intervals.mean, INTERVAL_MS_MIN)
  }
}
