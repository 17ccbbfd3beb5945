/**
 * Adds up the pauses of this process, for clusters without leases. The membership discounts local pauses, so
 * a node that is paused repeatedly may not notice that it was removed and replaced. Once the sum reaches the
 * limit, work is suspended until another member confirms this node, and stopped if none does.
 */
import { OneTimer, type ShellClock } from '../../time/clock.js'
import { RENEWAL_TIMEOUT_MS } from '../authority/protocol/timing.js'

const TICK_MS = 500
/** The node asks for a confirmation from this sum on, well before the limit. */
const ASK_THRESHOLD_MS = 1000
/** The sum decays by this share of the running time, because every timer is a little late. */
const DECAY = 0.02

export interface PauseCheckPorts {
  readonly clock: ShellClock
  /** Resolves with true if another member confirms that this node is a member. Never rejects. */
  ask(): Promise<boolean>
  /** No confirmation has come, so other nodes may own this node's work. */
  lost(): void
  /** `isWithinLimit` may have changed. */
  changed(): void
}

export class PauseCheck {
  readonly #timer: OneTimer
  #pausedMs = 0
  #nextTickAtMs: number | undefined
  #overLimitSinceMs: number | undefined
  #isAsking = false
  /** A question failed before the limit was reached, so the node does not wait for another one. */
  #wasUnconfirmed = false

  constructor(
    private readonly ports: PauseCheckPorts,
    private readonly limitMs: number,
  ) {
    this.#timer = new OneTimer(ports.clock, () => this.#tick())
  }

  /**
   * Idempotent. The sum starts at zero: otherwise members that were all paused could never confirm each
   * other.
   */
  start(): void {
    if (this.#nextTickAtMs !== undefined) return
    this.#pausedMs = 0
    this.#overLimitSinceMs = undefined
    this.#arm()
  }

  stop(): void {
    this.#nextTickAtMs = undefined
    this.#timer.arm(undefined)
  }

  /** Reads the clock, so it is right even before the first timer after a pause has run. */
  get isWithinLimit(): boolean {
    if (this.#nextTickAtMs === undefined) return true
    return this.#pausedMs + Math.max(0, this.ports.clock.nowMs() - this.#nextTickAtMs) < this.limitMs
  }

  #arm(): void {
    this.#nextTickAtMs = this.ports.clock.nowMs() + TICK_MS
    this.#timer.arm(this.#nextTickAtMs)
  }

  #tick(): void {
    const nowMs = this.ports.clock.nowMs()
    const timerLagMs = Math.max(0, nowMs - (this.#nextTickAtMs ?? nowMs))
    this.#pausedMs = Math.max(0, this.#pausedMs + timerLagMs - DECAY * TICK_MS)
    this.#arm()
    if (this.#pausedMs >= ASK_THRESHOLD_MS && !this.#isAsking) void this.#ask(this.#pausedMs)
    if (this.#pausedMs < this.limitMs) this.#overLimitSinceMs = undefined
    else this.#overLimitSinceMs ??= nowMs
    if (this.#pausedMs < ASK_THRESHOLD_MS) this.#wasUnconfirmed = false
    const sinceMs = this.#overLimitSinceMs
    if (sinceMs !== undefined && (this.#wasUnconfirmed || nowMs >= sinceMs + RENEWAL_TIMEOUT_MS)) {
      this.#wasUnconfirmed = false
      this.#overLimitSinceMs = nowMs
      this.ports.lost()
    }
    this.ports.changed()
  }

  /** A confirmation covers only the pauses before the question. */
  async #ask(pausedMs: number): Promise<void> {
    this.#isAsking = true
    const isMember = await this.ports.ask()
    this.#isAsking = false
    if (isMember || this.isWithinLimit) this.#wasUnconfirmed = !isMember
    if (!isMember) return
    this.#pausedMs = Math.max(0, this.#pausedMs - pausedMs)
    if (this.isWithinLimit) this.#overLimitSinceMs = undefined
    this.ports.changed()
  }
}
