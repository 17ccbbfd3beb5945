/** What the keeper knows of one member in this term. */
import type { Uid } from '../../../core/model/address.js'
import type { Term, WorkMessage } from './machine-io.js'
import type { Offer } from './offer.js'

type Message<T extends WorkMessage['type']> = Extract<WorkMessage, { readonly type: T }>

export class KnownMember {
  hasAnswered = false
  offers: ReadonlyMap<string, Offer> = new Map()
  /** What it is to hold, by the last orders, with the number of the gift. */
  readonly ordered = new Map<string, number>()
  /**
   * What it may hold, with the number of the last orders that had it. Orders may still be under way: so a unit stays here until the member has
   * followed later ones, and does not hold it.
   */
  readonly #claims = new Map<string, number>()
  /** Members that have ended, as it has found: since when connections to them are refused. */
  refusals: ReadonlyMap<Uid, number> = new Map()
  #unlike: readonly string[] = []
  /** Number of the last orders, of those it has followed, and of its last report. */
  #order = 0
  #followed = 0
  #report = 0
  /** Its last report is not answered yet. */
  #isOwed = false
  #hasChanged = false
  #sentMs = Number.NEGATIVE_INFINITY

  constructor(
    readonly uid: Uid,
    readonly nodeId: string,
    readonly host = '',
  ) {}

  get claims(): Iterable<string> {
    return this.#claims.keys()
  }

  /** It may still hold something that it is not to. */
  get isLettingGo(): boolean {
    return this.#claims.size > this.ordered.size
  }

  mayHold(unit: string): boolean {
    return this.#claims.has(unit)
  }

  /** Reports may overtake each other; an old one says nothing. */
  hear({ number, order, offers, holds, refusals = [] }: Message<'report'>, nowMs: number): void {
    this.#isOwed = true
    if (number <= this.#report) return
    this.#report = number
    this.#followed = order
    this.refusals = new Map(refusals.map(({ uid, forMs }) => [uid, nowMs - forMs]))
    this.offers = new Map(offers.map((offer) => [offer.group, offer]))
    const held = new Set(holds)
    for (const [unit, inOrder] of this.#claims) {
      if (held.has(unit) || inOrder > order) continue
      this.#claims.delete(unit)
      // It was ordered to, and does not: it does not offer it any more, or it has failed.
      this.ordered.delete(unit)
    }
    for (const unit of held) if (!this.#claims.has(unit)) this.#claims.set(unit, order)
    if (!this.hasAnswered) for (const unit of held) this.ordered.set(unit, 0)
    this.hasAnswered = true
  }

  give(unit: string, gift: number): void {
    this.ordered.set(unit, gift)
    // From the orders to come; `orders` gives them their number.
    this.#claims.set(unit, Number.POSITIVE_INFINITY)
    this.#hasChanged = true
  }

  take(unit: string): void {
    this.ordered.delete(unit)
    this.#hasChanged = true
  }

  /** It offers these groups otherwise than others before it. */
  refuse(unlike: readonly string[]): void {
    if (unlike.join('\n') === this.#unlike.join('\n')) return
    this.#unlike = unlike
    this.#hasChanged = true
  }

  /** Undefined where it knows all there is to know. */
  orders(term: Term, nowMs: number, repeatMs: number): Message<'orders'> | undefined {
    if (!this.isDue(nowMs, repeatMs)) return undefined
    if (this.#hasChanged) {
      this.#order += 1
      for (const unit of this.ordered.keys()) this.#claims.set(unit, this.#order)
    }
    this.#hasChanged = false
    this.#isOwed = false
    this.#sentMs = nowMs
    const [units, gifts, unlike] = [[...this.ordered.keys()], [...this.ordered.values()], this.#unlike]
    return { type: 'orders', term, number: this.#order, report: this.#report, units, gifts, unlike }
  }

  isDue(nowMs: number, repeatMs: number): boolean {
    return this.hasAnswered && nowMs >= this.dueMs(repeatMs)
  }

  dueMs(repeatMs: number): number {
    if (this.#isOwed || this.#hasChanged) return Number.NEGATIVE_INFINITY
    return this.#followed < this.#order ? this.#sentMs + repeatMs : Number.POSITIVE_INFINITY
  }
}
