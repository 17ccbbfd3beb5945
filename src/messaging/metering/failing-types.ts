/**
 * Defines when calls are *failing*: over 5% of the recent ones have failed, and at least five. That needs a count of
 * successes, which a healthy node must not pay for. So a failure starts the measuring, and enough successes stop it.
 */
import { textOf } from '../failures.js'
import type { Outcome } from './outcomes.js'

const LIMITS = {
  /** The alerts in docs/operating/alerts.yaml use the same share. */
  failedShare: 0.05,
  /** Topics can be generated, so this bounds each table. */
  typesMax: 128,
  /** Fewer failures may be chance. */
  failuresMin: 5,
  /** Both counts are halved at this many failures, so that old calls lose their weight. */
  failuresMax: 1000,
  /** A type has recovered if so many failures were due in its latest successes, and those span `quietMs`. */
  failuresMissed: 10,
  /** The failures of a type that has just proved healthy do not start the measuring again for this time. */
  quietMs: 1000,
  /** How long the measuring waits for a further failure after an unmeasured one. */
  suspectMs: 30_000,
  /** A type is forgotten this long after its last failure. */
  forgetMs: 60_000,
  errorCharactersMax: 300,
  /** How often the quoted error may change. Each change is sent to all members. */
  errorEveryMs: 10_000,
} as const

/** A shorter series of failures may be chance. */
export const BRIEF_FAILURE_MS = 1000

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
  /** At most half of the calls fail. */
  readonly isPartial?: boolean | undefined
}

/** A tally without failures is a suspicion. */
class Tally {
  sinceMs = 0
  detail = ''
  detailMs = Number.NEGATIVE_INFINITY
  failedMs = 0
  untilMs = 0
  failures = 0
  /** The successes before the last failure, and those after it. */
  successes = 0
  successesInARow = 0

  constructor(readonly name: CallName) {}

  isHealthy(nowMs: number): boolean {
    const { failures, successes, successesInARow } = this
    if (Math.max(1, failures) <= LIMITS.failedShare * (failures + successes + successesInARow)) return true
    const missed = (successesInARow * failures) / (failures + successes)
    return missed >= LIMITS.failuresMissed && nowMs - this.failedMs >= LIMITS.quietMs
  }
}

const keyOf = ({ direction, type, unit }: CallName) => `${direction}\0${unit}\0${type}`

export class FailingTypes {
  /** True while it needs the outcome of each call. */
  isWatching = false
  /** Called for each failure of a type that `list` returns. */
  onFailing: (() => void) | undefined
  readonly #tallies = new Map<string, Tally>()
  /** Until when a type may not be suspected. */
  readonly #quiet = new Map<string, number>()
  #nextExpiryMs = 0

  /** `changed` is called when `isWatching` changes. */
  constructor(
    private readonly changed: () => void,
    private readonly typesMax: number = LIMITS.typesMax,
  ) {}

  /** Reports a failure that may not have been measured. */
  suspect(name: CallName, nowMs: number): void {
    this.#expireIfDue(nowMs)
    const tally = nowMs < (this.#quiet.get(keyOf(name)) ?? 0) ? undefined : this.#tallyOf(name)
    if (tally?.failures === 0) tally.untilMs = nowMs + LIMITS.suspectMs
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
      .filter(({ failures }) => failures >= LIMITS.failuresMin)
      .map(({ name, sinceMs, detail, failures, successes, successesInARow }) => {
        return { ...name, sinceMs, detail, isPartial: failures <= successes + successesInARow }
      })
  }

  #addSuccess(key: string, nowMs: number): void {
    const tally = this.#tallies.get(key)
    if (tally === undefined) return
    tally.successesInARow += 1
    if (!tally.isHealthy(nowMs)) return
    this.#tallies.delete(key)
    if (this.#quiet.size < this.typesMax) this.#quiet.set(key, nowMs + LIMITS.quietMs)
  }

  #addFailure(name: CallName, error: unknown, nowMs: number): void {
    const tally = this.#tallyOf(name)
    if (tally === undefined) return
    if (tally.failures === 0) tally.sinceMs = nowMs
    tally.failures += 1
    tally.failedMs = nowMs
    tally.untilMs = nowMs + LIMITS.forgetMs
    tally.successes += tally.successesInARow
    tally.successesInARow = 0
    if (tally.failures >= LIMITS.failuresMax) {
      tally.failures /= 2
      tally.successes /= 2
    }
    if (tally.failures < LIMITS.failuresMin) return
    if (nowMs - tally.detailMs >= LIMITS.errorEveryMs) {
      tally.detail = textOf(error).slice(0, LIMITS.errorCharactersMax)
      tally.detailMs = nowMs
    }
    this.onFailing?.()
  }

  /** Undefined if the table is full. */
  #tallyOf(name: CallName): Tally | undefined {
    const key = keyOf(name)
    if (!this.#tallies.has(key) && this.#tallies.size < this.typesMax) this.#tallies.set(key, new Tally(name))
    return this.#tallies.get(key)
  }

  #expireIfDue(nowMs: number): void {
    if (nowMs < this.#nextExpiryMs) return
    this.#nextExpiryMs = nowMs + LIMITS.quietMs
    for (const [key, untilMs] of this.#quiet) if (nowMs >= untilMs) this.#quiet.delete(key)
    for (const [key, { untilMs }] of this.#tallies) if (nowMs >= untilMs) this.#tallies.delete(key)
  }

  #switch(): void {
    if (this.isWatching === this.#tallies.size > 0) return
    this.isWatching = !this.isWatching
    this.changed()
  }
}
