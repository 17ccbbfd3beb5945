/** What routers have learned from the outcomes of one message type. It has no timer: calls drive it. */
import { isSkeinError, type SkeinErrorCode } from '../../base/errors.js'
import { declaredCodeReceived } from '../remote-error.js'
import { Avoidances, type AvoidReason } from './avoidances.js'
import { OUTLIER_LIMITS as LIMITS } from './limits.js'
import { isPoor, Outliers, Round, type Tally } from './outliers.js'
import type { Routee } from './routee.js'
import { ZoneHealth } from './zone-health.js'

/** `unrelated` errors say nothing about the member's application, for example a failed connection. */
export type Outcome = AvoidReason | 'success' | 'aborted' | 'unrelated'

const OUTCOMES: Partial<Record<SkeinErrorCode, Outcome>> = {
  ERR_SKEIN_NO_HANDLER: 'noHandler',
  ERR_SKEIN_REMOTE_ERROR: 'errors',
  ERR_SKEIN_INVALID_MESSAGE: 'errors',
  ERR_SKEIN_TIMEOUT: 'timeouts',
  ERR_SKEIN_BUSY: 'busy',
  ERR_SKEIN_ABORTED: 'aborted',
}

export function outcomeOf(error: unknown): Outcome {
  if (declaredCodeReceived(error) !== undefined) return 'success'
  return (isSkeinError(error) ? OUTCOMES[error.code] : undefined) ?? 'unrelated'
}

export class TypeHealth {
  readonly avoidances = new Avoidances()
  readonly zone = new ZoneHealth()
  readonly #outliers = new Outliers()
  /** The rounds that take no more calls and await their verdict, oldest first. */
  readonly #closed: Round[] = []
  /** Whether `#closed` has a round. Speed: the array's first element changes its shape, which would deoptimize a call. */
  #awaitsVerdict = false
  #open: Round
  /** The moving average of successful calls. */
  #latencyMs = 0
  /** Speed: after a full round without a failure, calls go unrecorded for `roundMs` or until one fails. */
  #restUntilMs = Number.NEGATIVE_INFINITY
  #hasFailed = false

  constructor(public usedMs: number) {
    this.#open = new Round(usedMs)
  }

  /** Judges the rounds that are complete or overdue. */
  advance(nowMs: number): void {
    if (nowMs < this.#restUntilMs) return
    const { calls, firstCallMs } = this.#open
    const isFull = calls >= LIMITS.roundCalls || nowMs - firstCallMs >= LIMITS.roundMs
    if (isFull || this.#awaitsVerdict) this.#advanceRounds(nowMs, isFull)
  }

  /** Speed: inside `advance`, its rare branches would make V8 discard the compiled code of a call. */
  #advanceRounds(nowMs: number, isFull: boolean): void {
    const closed = this.#closed
    const { calls } = this.#open
    if (isFull && closed.length < LIMITS.roundsMax) {
      closed.push(this.#open)
      this.#open = new Round(nowMs)
      if (calls >= LIMITS.roundCalls && !this.#hasFailed) this.#restUntilMs = nowMs + LIMITS.roundMs
      this.#hasFailed = false
    }
    while (closed.length > 0 && (closed[0]!.pending === 0 || this.#isOverdue(nowMs - closed[0]!.lastCallMs)))
      this.#judge(closed.shift()!, nowMs)
    this.#awaitsVerdict = closed.length > 0
  }

  /** Returns undefined if the call need not be recorded. */
  begin(routee: Routee, nowMs: number): Tally | undefined {
    if (nowMs < this.#restUntilMs && this.avoidances.isEmpty) return undefined
    return this.#open.begin(routee, nowMs)
  }

  /** Records the outcome of a call for which `begin` returned `tally`. */
  end(tally: Tally, outcome: Outcome, startedMs: number, timeoutMs: number, nowMs: number): void {
    const { routee } = tally
    const latencyMs = nowMs - startedMs
    tally.pending -= 1
    tally.round.pending -= 1
    if (outcome === 'success') {
      tally.successes += 1
      if (!this.avoidances.isEmpty && !this.#isOverdue(latencyMs))
        this.avoidances.end(routee, startedMs, nowMs)
      this.#latencyMs += (latencyMs - this.#latencyMs) * (this.#latencyMs === 0 ? 1 : LIMITS.latencyWeight)
    } else if (outcome === 'aborted') {
      // Many callers enforce their deadline with a signal.
      if (latencyMs <= LIMITS.overdueFactor * this.#latencyMs) return
      tally.timeouts += 1
    } else if (outcome === 'timeouts') tally.timeouts += 1
    else {
      if (outcome === 'errors' || outcome === 'busy') tally[outcome] += 1
      return
    }
    this.zone.onLatency(routee.isLocal, latencyMs, timeoutMs, nowMs)
  }

  /** Notes the outcome of any call, also a keyed one or a stream. It shows whether the member has the handler. */
  note(routee: Routee, outcome: Outcome, startedMs: number, nowMs: number): void {
    const { avoidances } = this
    if (outcome !== 'success') {
      this.#hasFailed = true
      this.#restUntilMs = Number.NEGATIVE_INFINITY
    }
    if (outcome === 'noHandler') avoidances.add(routee, outcome, nowMs)
    else if (!avoidances.isEmpty && outcome !== 'unrelated' && avoidances.reasonOf(routee) === 'noHandler')
      avoidances.end(routee, startedMs, nowMs)
  }

  #isOverdue(ageMs: number): boolean {
    return ageMs > LIMITS.overdueMinMs && ageMs > LIMITS.overdueFactor * this.#latencyMs
  }

  #judge({ tallies, firstCallMs }: Round, nowMs: number): void {
    const { avoidances } = this
    const inUse = [...tallies.values()].filter(({ routee }) => !avoidances.wasAvoided(routee, firstCallMs))
    if (!avoidances.isEmpty && isPoor(inUse)) avoidances.hasten()
    this.zone.onRound(inUse)
    for (const { routee, mainFailure } of this.#outliers.judge(inUse))
      avoidances.add(routee, mainFailure, nowMs)
  }
}
