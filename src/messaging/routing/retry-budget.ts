/**
 * Limits retries so that they cannot multiply the load on a failing service, like Finagle's `RetryBudget`.
 * Within the sliding `retryWindowMs`, it grants at most `retryRatio` x requests + `retryPerSecondMin` x
 * seconds.
 */
import { ROUTING_LIMITS } from './limits.js'

/** The budget is counted in integer units to avoid rounding drift. */
const UNITS_PER_RETRY = 1000

export interface RetryBudgetOptions {
  readonly retryRatio: number
  readonly retryPerSecondMin: number
}

export class RetryBudget {
  readonly #depositUnits: number
  readonly #reserveUnits: number
  readonly #slotMs = ROUTING_LIMITS.retryWindowMs / ROUTING_LIMITS.retryWindowSlots
  /**
   * Deposits minus withdrawals for each bucket of the window. `#balanceUnits` is their sum. Speed: a
   * `Float64Array` would turn that sum into a float, and V8 would discard the compiled code of each call.
   */
  readonly #slots = new Array<number>(ROUTING_LIMITS.retryWindowSlots).fill(0)
  #balanceUnits = 0
  /** Number of the newest slot, counted from the first call. */
  #slot = 0
  #slotEndMs = Number.NEGATIVE_INFINITY
  #originMs: number | undefined

  constructor(options: RetryBudgetOptions) {
    this.#depositUnits = Math.round(options.retryRatio * UNITS_PER_RETRY)
    const windowSeconds = ROUTING_LIMITS.retryWindowMs / 1000
    this.#reserveUnits = Math.round(options.retryPerSecondMin * windowSeconds * UNITS_PER_RETRY)
  }

  /** Credits the budget for one request. Retries do not count as requests. */
  deposit(nowMs: number): void {
    if (nowMs >= this.#slotEndMs) this.#advanceTo(nowMs)
    this.#slots[this.#slot % this.#slots.length]! += this.#depositUnits
    this.#balanceUnits += this.#depositUnits
  }

  /** Spends one retry, or returns false if the budget is exhausted. */
  withdraw(nowMs: number): boolean {
    this.#advanceTo(nowMs)
    if (this.#balanceUnits + this.#reserveUnits < UNITS_PER_RETRY) return false
    this.#slots[this.#slot % this.#slots.length]! -= UNITS_PER_RETRY
    this.#balanceUnits -= UNITS_PER_RETRY
    return true
  }

  /**
   * Expires the buckets that have left the window. If the clock steps back, the newest bucket stays current.
   */
  #advanceTo(nowMs: number): void {
    this.#originMs ??= nowMs
    const slot = Math.floor((nowMs - this.#originMs) / this.#slotMs)
    this.#slotEndMs = this.#originMs + (Math.max(slot, this.#slot) + 1) * this.#slotMs
    if (slot <= this.#slot) return
    const { length } = this.#slots
    const first = Math.max(this.#slot + 1, slot - length + 1)
    for (let passed = first; passed <= slot; passed++) {
      const at = passed % length
      this.#balanceUnits -= this.#slots[at]!
      this.#slots[at] = 0
    }
    this.#slot = slot
  }
}
