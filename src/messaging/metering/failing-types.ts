/**
 * Finds the message types of which most calls fail. That needs a count of successes, which a healthy node must not
 * pay for. So a failure starts the measuring, and it stops once the type has more successes than failures.
 */
import { textOf } from '../failures.js'
import type { Outcome } from './outcomes.js'

const LIMITS = {
  /** Topics can be generated, so this bounds each table. */
  typesMax: 128,
  /** Fewer failures may be chance. */
  failuresMin: 5,
  /** Both counts are halved at this many failures, so that old calls lose their weight. */
  failuresMax: 1000,
  /** A type has recovered after this many successes in a row, if they span `quietMs`. */
  successesInARow: 10,
  /** The failures of a type that has just proved healthy do not start the measuring again for this time. */
  quietMs: 1000,
  /** How long the measuring waits for a further call after an unmeasured failure. */
  suspectMs: 30_000,
  /** A type is forgotten this long after its last failure. */
  forgetMs: 60_000,
  errorCharactersMax: 300,
  /** How often the quoted error may change. Each change is sent to all members. */
  errorEveryMs: 10_000,
} as const

export interface CallName {
  /** `out` for requests and streams that this node began, `in` for the calls and messages that it handled. */
  readonly direction: 'in' | 'out'
  readonly type: string
  /** The unit or sharded name that the calls address. Empty for other calls. */
  readonly unit: string
}

export interface FailingType extends CallName {
  readonly sinceMs: number
  /** The message of a recent error. */
  readonly detail: string
}

interface Tally extends CallName {
  readonly sinceMs: number
  detail: string
  detailMs: number
  failedMs: number
  failures: number
  successes: number
  successesInARow: number
}

const keyOf = ({ direction, type, unit }: CallName) => `${direction}\0${unit}\0${type}`
const isFailing = ({ failures }: Tally) => failures >= LIMITS.failuresMin

export class FailingTypes {
  /** True while it needs the outcome of each call. */
  isWatching = false
  /** Called for each failure of a type that `list` returns. */
  onFailing: (() => void) | undefined
  readonly #tallies = new Map<string, Tally>()
  /** Until when a type is suspected, or may not be suspected. */
  readonly #suspected = new Map<string, number>()
  readonly #quiet = new Map<string, number>()
  #nextExpiryMs = 0

  /** `changed` is called when `isWatching` changes. */
  constructor(private readonly changed: () => void) {}

  /** Reports a failure that may not have been measured. */
  suspect(name: CallName, nowMs: number): void {
    const key = keyOf(name)
    this.#expireIfDue(nowMs)
    if (nowMs < (this.#quiet.get(key) ?? 0) || this.#suspected.size >= LIMITS.typesMax) return
    this.#suspected.set(key, nowMs + LIMITS.suspectMs)
    this.#switch()
  }

  /** Takes a measured call. */
  add(name: CallName, { code, error }: Outcome, nowMs: number): void {
    this.#expireIfDue(nowMs)
    if (code === undefined) this.#addSuccess(keyOf(name), nowMs)
    else if (code !== 'ERR_SKEIN_ABORTED') this.#addFailure(name, error, nowMs)
    this.#switch()
  }

  list(nowMs: number): FailingType[] {
    this.#expireIfDue(nowMs)
    this.#switch()
    return [...this.#tallies.values()]
      .filter(isFailing)
      .map(({ direction, type, unit, sinceMs, detail }) => ({ direction, type, unit, sinceMs, detail }))
  }

  #addSuccess(key: string, nowMs: number): void {
    const tally = this.#tallies.get(key)
    if (tally !== undefined) {
      tally.successes += 1
      tally.successesInARow += 1
      const hasRecovered =
        tally.successesInARow >= LIMITS.successesInARow && nowMs - tally.failedMs >= LIMITS.quietMs
      if (tally.successes < tally.failures && !hasRecovered) return
      this.#tallies.delete(key)
    }
    if (this.#suspected.delete(key) && this.#quiet.size < LIMITS.typesMax)
      this.#quiet.set(key, nowMs + LIMITS.quietMs)
  }

  #addFailure(name: CallName, error: unknown, nowMs: number): void {
    const tally = this.#tallies.get(keyOf(name)) ?? this.#begin(name, nowMs)
    if (tally === undefined) return
    tally.failures += 1
    tally.failedMs = nowMs
    tally.successesInARow = 0
    if (tally.failures >= LIMITS.failuresMax) {
      tally.failures /= 2
      tally.successes /= 2
    }
    if (!isFailing(tally)) return
    if (nowMs - tally.detailMs >= LIMITS.errorEveryMs) {
      tally.detail = textOf(error).slice(0, LIMITS.errorCharactersMax)
      tally.detailMs = nowMs
    }
    this.onFailing?.()
  }

  #begin({ direction, type, unit }: CallName, sinceMs: number): Tally | undefined {
    if (this.#tallies.size >= LIMITS.typesMax) return undefined
    const counts = { failures: 0, successes: 0, successesInARow: 0, failedMs: sinceMs }
    const detail = { detail: '', detailMs: Number.NEGATIVE_INFINITY }
    const tally = { direction, type, unit, sinceMs, ...counts, ...detail }
    this.#tallies.set(keyOf(tally), tally)
    return tally
  }

  #expireIfDue(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return
    this.#nextExpiryMs = nowMs + LIMITS.quietMs
    for (const table of [this.#suspected, this.#quiet])
      for (const [key, untilMs] of table) if (nowMs >= untilMs) table.delete(key)
    for (const [key, { failedMs }] of this.#tallies)
      if (nowMs - failedMs >= LIMITS.forgetMs) this.#tallies.delete(key)
  }

  #switch(): void {
    if (this.isWatching === this.#tallies.size + this.#suspected.size > 0) return
    this.isWatching = !this.isWatching
    this.changed()
  }
}
