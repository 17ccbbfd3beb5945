/**
 * Enforces `--timeout` in the coordinating process, so that it holds even if the node processes are too busy
 * to answer.
 */
import { LiveFailure } from '../live/live-failure.js'
import type { ClusterTime } from './dilation/cluster-time.js'

/** Time after the deadline in which processes can still deliver their measurements. */
export const DEADLINE_GRACE_MS = 5000

/** Ends the test. The scenario in progress is reported with the measurements received so far. */
export class LoadTimeout extends LiveFailure {
  override readonly kind = 'timeout'
}

export interface DeadlineListener {
  /** Called halfway through the timeout and at the deadline, to request measurements before it is too late. */
  checkpoint(): void
  /** Called when the grace period has passed as well. */
  expired(error: LoadTimeout): void
}

export class Deadline {
  atMs = Number.POSITIVE_INFINITY
  private timers: { cancel(): void }[] = []

  constructor(
    readonly timeoutMs: number,
    private readonly time: ClusterTime,
    private readonly listener: DeadlineListener,
  ) {}

  /** Starts a step that may take `plannedMs` plus the timeout. Replaces the previous deadline. */
  start(step: string, plannedMs = 0): void {
    const { timeoutMs, time, listener } = this
    const allowedMs = plannedMs + timeoutMs
    const message = `${step} did not finish within --timeout (${timeoutMs / 1000} s)`
    this.cancel()
    this.atMs = time.nowMs() + allowedMs
    this.timers = [
      time.schedule(allowedMs - timeoutMs / 2, () => listener.checkpoint()),
      time.schedule(allowedMs, () => listener.checkpoint()),
      time.schedule(allowedMs + DEADLINE_GRACE_MS, () => listener.expired(new LoadTimeout(message))),
    ]
  }

  cancel(): void {
    for (const timer of this.timers.splice(0)) timer.cancel()
  }
}
