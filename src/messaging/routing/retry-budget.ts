/**
 * Limits retries so that they cannot multiply the load on a failing service, like Finagle's `RetryBudget`.
 * Within the sliding `retryWindowMs`, it grants at most `retryRatio` x requests + `retryPerSecondMin` x
 * seconds.
 */
import { ROUTING_LIMITS } from './limits.js'

/** The budget is counted in integer units to avoid rounding drift. */
const UNITS_PER_RETRY = 1000
const { retryWindowSlots: SLOTS } = ROUTING_LIMITS
const SLOT_MS = ROUTING_LIMITS.retryWindowMs / SLOTS

export interface RetryBudgetOptions {
  readonly retryRatio: number
  readonly retryPerSecondMin: number
}

export class RetryBudget {
  readonly #depositUnits: number
  readonly #reserveUnits: number
  /** Deposits minus withdrawals for each bucket of the window, and the number of the slot that they belong to. */
  readonly #units = new Array<number>(SLOTS).fill(0)
  readonly #slotOfBucket = new Array<number>(SLOTS).fill(0)
  /** Number of the newest slot, counted from the first call. */
  #slot = -1
  #originMs: number | undefined

  constructor(options: RetryBudgetOptions) {
    this.#depositUnits = Math.round(options.retryRatio * UNITS_PER_RETRY)
    const windowSeconds = ROUTING_LIMITS.retryWindowMs / 1000
    this.#reserveUnits = Math.round(options.retryPerSecondMin * windowSeconds * UNITS_PER_RETRY)
  }

  /** Credits the budget for one request. Retries do not count as requests. */
  deposit(nowMs: number): void {
    this.#units[this.#bucketAt(nowMs)]! += this.#depositUnits
  }

  /** Spends one retry, or returns false if the budget is exhausted. */
  withdraw(nowMs: number): boolean {
    const bucket = this.#bucketAt(nowMs)
    let balance = this.#reserveUnits
    for (let at = 0; at < SLOTS; at++)
      if (this.#slotOfBucket[at]! > this.#slot - SLOTS) balance += this.#units[at]!
    if (balance < UNITS_PER_RETRY) return false
    this.#units[bucket]! -= UNITS_PER_RETRY
    return true
  }

  /**
   * Returns the newest bucket, which it empties if that has left the window. If the clock steps back, the newest bucket
   * stays current. Speed: a branch for each new slot would make V8 discard the compiled code of a call.
   */
  #bucketAt(nowMs: number): number {
    this.#originMs ??= nowMs
    const slot = Math.max(this.#slot, Math.floor((nowMs - this.#originMs) / SLOT_MS))
    const bucket = slot % SLOTS
    const units = this.#units[bucket]!
    this.#units[bucket] = this.#slotOfBucket[bucket] === slot ? units : 0
    this.#slotOfBucket[bucket] = slot
    this.#slot = slot
    return bucket
  }
}
