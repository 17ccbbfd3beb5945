/**
 * Decides when one address is dialled next, from the outcomes of its dials. It has no timer or I/O.
 *
 * | Latest failure             | A new call dials after | Otherwise the backoff grows to |
 * |----------------------------|------------------------|--------------------------------|
 * | `absent`, `hungUp`, `slow` | `backoffMinMs`         | `backoffWatchedMaxMs`          |
 * | `quarantined`              | `backoffMinMs`         | `refusedRetryMaxMs`            |
 * | `refused`                  | the backoff            | `refusedRetryMaxMs`            |
 * | `spread`                   | the backoff            | `backoffWatchedMaxMs`, at once |
 */
import { backoffMs } from '../../base/time/delays.js'
import type { DialOptions } from '../../transport/transport.js'
import type { FailedDial, FailureKind } from './dial-outcomes.js'
import { DIAL_LIMITS } from './limits.js'

const REFUSALS: ReadonlySet<FailureKind> = new Set(['refused', 'quarantined', 'spread'])

export class RedialSchedule {
  /** The consecutive failures. */
  attempts = 0
  /** How many of the latest were `hungUp`. */
  hangUps = 0
  /** The time of the next dial. */
  dueMs = Number.NEGATIVE_INFINITY
  /** The time to which a new call can bring it forward. */
  private earliestMs = Number.NEGATIVE_INFINITY
  private failure: FailedDial | undefined

  constructor(
    private readonly options: DialOptions,
    private readonly random: () => number,
  ) {}

  onFailure(failure: FailedDial, nowMs: number): void {
    const { kind } = failure
    this.failure = failure
    this.dueMs = nowMs + this.delayMs(kind)
    this.earliestMs = kind === 'refused' || kind === 'spread' ? this.dueMs : nowMs + this.options.backoffMinMs
    this.attempts += 1
    this.hangUps = kind === 'hungUp' ? this.hangUps + 1 : 0
  }

  /** Forgets the failures. */
  reset(): void {
    this.attempts = 0
    this.hangUps = 0
    this.dueMs = Number.NEGATIVE_INFINITY
    this.earliestMs = Number.NEGATIVE_INFINITY
    this.failure = undefined
  }

  /** A new call needs the address. Returns the failure that the call must share, if it cannot wait for a dial. */
  hurry(nowMs: number): FailedDial | undefined {
    const { failure, earliestMs } = this
    this.dueMs = Math.min(this.dueMs, earliestMs)
    return nowMs < earliestMs && failure !== undefined && REFUSALS.has(failure.kind) ? failure : undefined
  }

  /** Whether the failures are too old to say anything about the next dial. */
  isStale(nowMs: number): boolean {
    return nowMs >= this.dueMs + DIAL_LIMITS.refusedRetryMaxMs
  }

  private delayMs(kind: FailureKind): number {
    const { backoffMinMs, backoffMaxMs, backoffWatchedMaxMs } = this.options
    if (kind === 'spread') return backoffWatchedMaxMs
    const refusedMs = REFUSALS.has(kind) ? Math.min(backoffMaxMs, DIAL_LIMITS.refusedRetryMaxMs) : 0
    const capMs = backoffMs(backoffMinMs, Math.max(backoffWatchedMaxMs, refusedMs), this.attempts)
    return Math.max(backoffMinMs, Math.ceil(capMs * (1 - this.random() / 2)))
  }
}
