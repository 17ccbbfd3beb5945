/**
 * Whom one node would have found the cluster, named to one candidate at a time.
 *
 * A candidate may found on a word, and be cut off before anybody hears of its cluster. So whoever has named one candidate names
 * another only when the first has said itself that it is no candidate any more, when another process has its address, or when
 * nothing was heard of it for a minute; until then it names nobody. And a candidate counts only what it has asked for since it has
 * been one, and only for as long as a word is fresh. So no word is ever counted twice.
 */
import type { Address, Uid } from '../core/model/address.js'
import { BOOTSTRAP_LIMITS } from './limits.js'

export interface Candidate {
  readonly uid: Uid
  readonly address: Address
}

/** What was said last at the address of a candidate, and when that was asked for. */
export interface HeardOf {
  readonly askedMs: number
  readonly founder: Uid | undefined
}

export class Ballot {
  readonly #self: Uid
  readonly #heardOf: (candidate: Candidate) => HeardOf | undefined
  #named: { readonly candidate: Candidate; lastMs: number } | undefined
  #candidateSinceMs: number | undefined

  constructor(self: Uid, heardOf: (candidate: Candidate) => HeardOf | undefined) {
    this.#self = self
    this.#heardOf = heardOf
  }

  /** Since when this node names itself. */
  get candidateSinceMs(): number | undefined {
    return this.#candidateSinceMs
  }

  /** Whom this node has named last. */
  get named(): Uid | undefined {
    return this.#named?.candidate.uid
  }

  /** Whom to name, given whom this node would choose now. `lifeMs`: how long a candidate may count a word. */
  name(choice: Candidate | undefined, nowMs: number, lifeMs: number): Uid | undefined {
    const named = choice !== undefined && this.#isFreeFor(choice.uid, nowMs, lifeMs) ? choice.uid : undefined
    if (named !== this.#self) this.#candidateSinceMs = undefined
    else this.#candidateSinceMs ??= nowMs
    return named
  }

  /** `name`, said to somebody. */
  tell(choice: Candidate | undefined, nowMs: number, lifeMs: number): Uid | undefined {
    const uid = this.name(choice, nowMs, lifeMs)
    if (uid !== undefined) this.#named = { candidate: choice as Candidate, lastMs: nowMs }
    return uid
  }

  /** Somebody else may still count on this node's word. */
  isBound(nowMs: number, lifeMs: number): boolean {
    return !this.#isFreeFor(this.#self, nowMs, lifeMs)
  }

  /** Of its own candidacy a node is free at any time: it knows that it has founded nothing. */
  #isFreeFor(choice: Uid, nowMs: number, lifeMs: number): boolean {
    if (this.#named === undefined) return true
    const { candidate, lastMs } = this.#named
    if (candidate.uid === choice || candidate.uid === this.#self) return true
    if (nowMs > lastMs + Math.max(lifeMs, BOOTSTRAP_LIMITS.wordBindsMs)) return true
    const heard = this.#heardOf(candidate)
    return heard !== undefined && heard.askedMs > lastMs && heard.founder !== candidate.uid
  }
}
