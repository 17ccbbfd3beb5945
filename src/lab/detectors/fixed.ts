/** The fixed-timeout detector. */
import { IntervalDetector } from '../../transport/detectors/interval-detector.js'

export interface FixedOptions {
  /** Silence after which the peer is suspected, in milliseconds; above 0. */
  readonly timeoutMs: number
}

/**
 * Suspects when `now - last arrival >= timeoutMs`. The level is the silence in milliseconds. JGroups' FD_ALL3
 * (40 s at an 8 s interval) and Akka's cross-data-centre detector (13 s at 3 s) work this way.
 */
export class FixedDetector extends IntervalDetector {
  constructor(private readonly options: FixedOptions) {
    super(false)
  }

  protected learn(): void {}

  protected levelAfter(silentMs: number): number {
    return silentMs
  }

  protected suspectAfterMs(): number {
    return this.options.timeoutMs
  }
}
