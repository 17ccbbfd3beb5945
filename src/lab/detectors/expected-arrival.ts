/** Estimates arrival times for Chen's detector and its variants. */
import { SampleWindow } from '../../transport/detectors/sample-window.js'

/**
 * Computes `EA(n) = mean(A_i - eta i) + eta n` over recent heartbeats, where `eta` is the send interval
 * (Chen, Toueg and Aguilera). Loss does not bias the estimate, because `i` is the sequence number.
 */
export class ExpectedArrival {
  private readonly offsetsMs: SampleWindow
  private originMs = 0
  private originSequence = 0

  constructor(
    private readonly intervalMs: number,
    windowSize: number,
  ) {
    this.offsetsMs = new SampleWindow(windowSize)
  }

  /** Adds a sample. Offsets are relative to the first heartbeat, which keeps the sums small. */
  learn(arrivedMs: number, sequence: number): void {
    if (this.offsetsMs.count === 0) {
      this.originMs = arrivedMs
      this.originSequence = sequence
    }
    this.offsetsMs.add(arrivedMs - this.originMs - this.intervalMs * (sequence - this.originSequence))
  }

  /** Returns the expected arrival on the observer's clock. Requires at least one sample. */
  of(sequence: number): number {
    return this.originMs + this.offsetsMs.mean + this.intervalMs * (sequence - this.originSequence)
  }
}
