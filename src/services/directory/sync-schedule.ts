/**
 * Schedules anti-entropy: tracks which neighbours are in sync, and when to compare digests with the rest. The
 * directory's `Replica` reports each change, and sends the comparisons that are `due`.
 */
import type { Uid } from '../../base/address.js'
import { backoffMs } from '../../base/time/delays.js'

interface Neighbour {
  /**
   * Undefined while the neighbour is known to be in sync. A time in the future means that only broadcasts are
   * unverified, and is the latest time for that comparison.
   */
  differsSinceMs: number | undefined
  askAtMs: number
  /** The number of attempts, for the back-off. */
  attempts: number
}

/** Updates are pushed at once. Digests are compared after this long without a change. */
const QUIET_MS = 1000
/** The longest that continuous changes can postpone a comparison. */
const DELAY_MAX_MS = 5000
/** The delay after a repair. It is short, because other neighbours may lack the same records. */
const AFTER_REPAIR_MS = 20
/** After a broadcast, comparisons are spread over this range, because each may open a lane. */
const VERIFY_MIN_MS = 10_000
const VERIFY_MAX_MS = 60_000
const VERIFY_DELAY_MAX_MS = 120_000
const RETRY_MIN_MS = 1000
const RETRY_MAX_MS = 60_000

function dueAtOnce(nowMs: number): Neighbour {
  return { differsSinceMs: nowMs, askAtMs: nowMs, attempts: 0 }
}

export class SyncSchedule {
  readonly #random: () => number
  readonly #neighbours = new Map<Uid, Neighbour>()

  constructor(random: () => number) {
    this.#random = random
  }

  uids(): readonly Uid[] {
    return [...this.#neighbours.keys()]
  }

  /** Sets the neighbours. New ones are due at once. */
  replace(neighbours: ReadonlySet<Uid>, nowMs: number): void {
    for (const uid of this.#neighbours.keys()) if (!neighbours.has(uid)) this.#neighbours.delete(uid)
    for (const uid of neighbours) {
      if (!this.#neighbours.has(uid)) this.#neighbours.set(uid, dueAtOnce(nowMs))
    }
  }

  /** Schedules comparisons after a change. `isPushed` means that the change is also being pushed. */
  changed(isPushed: boolean, nowMs: number): void {
    for (const neighbour of this.#neighbours.values()) {
      neighbour.differsSinceMs = Math.min(neighbour.differsSinceMs ?? nowMs, nowMs)
      neighbour.attempts = 0
      const waitMs = Math.ceil((isPushed ? QUIET_MS : AFTER_REPAIR_MS) * (1 + this.#random()))
      neighbour.askAtMs = Math.min(nowMs + waitMs, Math.max(nowMs, neighbour.differsSinceMs + DELAY_MAX_MS))
    }
  }

  /**
   * Schedules a comparison after a change that a hub sends to all members. Further broadcasts postpone it,
   * because it would pull and forward records that are on their way. They postpone no other comparison.
   */
  verifyLater(uid: Uid, nowMs: number): void {
    const neighbour = this.#neighbours.get(uid)
    if (neighbour === undefined || (neighbour.differsSinceMs ?? Number.POSITIVE_INFINITY) <= nowMs) return
    const latestMs = neighbour.differsSinceMs ?? nowMs + VERIFY_DELAY_MAX_MS
    const waitMs = Math.ceil(VERIFY_MIN_MS + (VERIFY_MAX_MS - VERIFY_MIN_MS) * this.#random())
    this.#neighbours.set(uid, {
      differsSinceMs: latestMs,
      askAtMs: Math.min(nowMs + waitMs, latestMs),
      attempts: 0,
    })
  }

  /** Makes all neighbours due, even those in sync. */
  askAll(nowMs: number): void {
    for (const uid of this.#neighbours.keys()) this.#neighbours.set(uid, dueAtOnce(nowMs))
  }

  agrees(uid: Uid): void {
    const neighbour = this.#neighbours.get(uid)
    if (neighbour !== undefined) neighbour.differsSinceMs = undefined
  }

  /** Returns the neighbours that are due, and schedules their retries with exponential back-off. */
  due(nowMs: number): Uid[] {
    const due: Uid[] = []
    for (const [uid, neighbour] of this.#neighbours) {
      if (neighbour.differsSinceMs === undefined || neighbour.askAtMs > nowMs) continue
      due.push(uid)
      // Otherwise, once `DELAY_MAX_MS` has passed, every further change would cause a comparison.
      neighbour.differsSinceMs = nowMs
      const retryMs = backoffMs(RETRY_MIN_MS, RETRY_MAX_MS, neighbour.attempts)
      neighbour.askAtMs = nowMs + Math.ceil(retryMs * (1 + this.#random()))
      neighbour.attempts = Math.min(neighbour.attempts + 1, 10)
    }
    return due
  }

  nextDeadline(): number | undefined {
    let first: number | undefined
    for (const { differsSinceMs, askAtMs } of this.#neighbours.values())
      if (differsSinceMs !== undefined && (first === undefined || askAtMs < first)) first = askAtMs
    return first
  }
}
