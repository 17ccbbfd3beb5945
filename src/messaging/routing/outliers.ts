/**
 * Finds the members that fail much more often than their peers, for one message type.
 *
 * Calls are grouped into *rounds* by their start. A round is judged when all its calls have ended or are
 * overdue. Members are thus compared over the same period, although errors often arrive sooner than responses.
 *
 * Envoy and gRPC compare success rates too, but by default need five hosts with 100 calls each. A
 * likelihood-ratio test (G-test) also works for two members and few calls.
 */
import { OUTLIER_LIMITS as LIMITS } from './limits.js'
import type { Routee } from './routee.js'

export type Failure = 'errors' | 'timeouts' | 'busy'

/** The calls of one round to one member. */
export class Tally {
  pending = 0
  successes = 0
  errors = 0
  timeouts = 0
  busy = 0

  constructor(
    readonly routee: Routee,
    readonly round: Round,
  ) {}

  /** Calls that are still pending when their round is judged count as timeouts. */
  get failures(): number {
    return this.errors + this.timeouts + this.busy + this.pending
  }

  get calls(): number {
    return this.successes + this.failures
  }

  get mainFailure(): Failure {
    const timeouts = this.timeouts + this.pending
    if (this.busy >= Math.max(this.errors, timeouts)) return 'busy'
    return this.errors >= timeouts ? 'errors' : 'timeouts'
  }
}

export class Round {
  readonly tallies = new Map<Routee, Tally>()
  calls = 0
  pending = 0
  lastCallMs: number

  constructor(readonly firstCallMs: number) {
    this.lastCallMs = firstCallMs
  }

  begin(routee: Routee, nowMs: number): Tally {
    let tally = this.tallies.get(routee)
    if (tally === undefined) {
      tally = new Tally(routee, this)
      this.tallies.set(routee, tally)
    }
    tally.pending += 1
    this.pending += 1
    this.calls += 1
    this.lastCallMs = nowMs
    return tally
  }
}

interface Counts {
  calls: number
  failures: number
}

/** A member's counts since it began to fail, and the counts of all members before that. */
interface Suspicion extends Counts {
  readonly before: Counts
}

export class Outliers {
  readonly #all: Counts = { calls: 0, failures: 0 }
  readonly #suspicions = new WeakMap<Routee, Suspicion>()

  /** Adds the tallies of one round, and returns those of outliers. */
  judge(tallies: readonly Tally[]): Tally[] {
    const before = { ...this.#all }
    for (const tally of tallies) add(this.#all, tally)
    return tallies.filter((tally) => this.#isOutlier(tally, before))
  }

  #isOutlier(tally: Tally, before: Counts): boolean {
    const known = this.#suspicions.get(tally.routee)
    if (known === undefined && tally.failures === 0) return false
    const own = known ?? { calls: 0, failures: 0, before }
    add(own, tally)
    const peers = {
      calls: this.#all.calls - own.before.calls - own.calls,
      failures: this.#all.failures - own.before.failures - own.failures,
    }
    const isWorse = successRate(own) < LIMITS.successRatio * successRate(peers)
    const isProven =
      tally.failures > 0 && own.failures >= LIMITS.failuresMin && evidence(own, peers) >= LIMITS.evidenceMin
    if (isWorse && !isProven && own.calls < LIMITS.suspicionCallsMax) this.#suspicions.set(tally.routee, own)
    else this.#suspicions.delete(tally.routee)
    return isWorse && isProven
  }
}

/** True if so many of these calls failed that a member without failures would be much better. */
export function isPoor(tallies: readonly Tally[]): boolean {
  const sum = { calls: 0, failures: 0 }
  for (const tally of tallies) add(sum, tally)
  return successRate(sum) < LIMITS.successRatio
}

/** Caps a member's weight, so that one that attracts calls by failing fast does not set the standard. */
function add(sum: Counts, { calls, failures }: Tally): void {
  const weight = Math.min(calls, LIMITS.weightMax)
  sum.calls += weight
  if (failures > 0) sum.failures += (weight * failures) / calls
}

function successRate({ calls, failures }: Counts): number {
  return calls === 0 ? 1 : 1 - failures / calls
}

/** The log of how much better two failure rates explain the counts than a common one. */
function evidence(a: Counts, b: Counts): number {
  const both = { calls: a.calls + b.calls, failures: a.failures + b.failures }
  return logLikelihood(a) + logLikelihood(b) - logLikelihood(both)
}

function logLikelihood({ calls, failures }: Counts): number {
  if (failures <= 0 || failures >= calls) return 0
  return failures * Math.log(failures / calls) + (calls - failures) * Math.log(1 - failures / calls)
}
