/** What one member holds: it starts and stops what it is ordered to, and reports until it has been heard. */
import type { Uid } from '../../../core/model/address.js'
import { WORK_LIMITS } from '../limits.js'
import { fenceOf } from './fencing-token.js'
import {
  isSameTerm,
  type Mourned,
  type Refusal,
  type Term,
  type WorkEffect,
  type WorkMessage,
} from './machine-io.js'
import { groupOf, type Offer } from './offer.js'

type Message<T extends WorkMessage['type']> = Extract<WorkMessage, { readonly type: T }>

/** What a member knows of those that are gone. */
export interface Obituary {
  readonly mourned: readonly Mourned[]
  readonly refusals: readonly Refusal[]
}

const NO_TERM: Term = { number: 0, keeper: '' }

export class Runner {
  readonly #emit: (effect: WorkEffect) => void
  readonly #offers = new Map<string, Offer>()
  /** All that may be running here. */
  readonly #holds = new Map<string, 'running' | 'stopping'>()
  readonly #hasDisk: boolean
  #term = NO_TERM
  /** The same, once it has been asked. Before that the last term of an earlier incarnation. */
  #promised = NO_TERM
  /** While the term is on its way to the disk nothing is reported. */
  #storesUntilMs = Number.NEGATIVE_INFINITY
  /** The last orders of this term, and what is left of them, with the fence that comes with each unit. */
  #order = 0
  #ordered = new Map<string, number>()
  /** Groups that others offer otherwise, as it has been told. */
  #unlike: readonly string[] = []
  /** Number of the newest report, and of the last one that was heard. */
  #report = 0
  #heard = 0
  #sentMs = Number.NEGATIVE_INFINITY
  /** Who has asked, and is answered whoever the keeper is in the eyes of this member. */
  #asker: Uid | undefined

  constructor(emit: (effect: WorkEffect) => void, hasDisk: boolean) {
    this.#emit = emit
    this.#hasDisk = hasDisk
  }

  /** The latest that this node has agreed to follow. */
  get term(): Term {
    return this.#promised
  }

  get offersAnything(): boolean {
    return this.#offers.size > 0
  }

  get holds(): readonly string[] {
    return [...this.#holds.keys()]
  }

  /** Nothing runs here, and the keeper knows it: whoever is removed now has left nothing behind. */
  get isReleased(): boolean {
    return this.#holds.size === 0 && this.#heard === this.#report
  }

  offer(offer: Offer): void {
    this.#offers.set(offer.group, offer)
    this.changed()
  }

  withdraw(group: string): void {
    if (!this.#offers.has(group)) return
    for (const [unit, phase] of this.#holds) {
      if (groupOf(unit, this.#offers) !== group) continue
      this.#ordered.delete(unit)
      if (phase === 'running') this.#stop(unit, 'withdrawn')
    }
    this.#offers.delete(group)
    this.changed()
  }

  held(unit: string): void {
    this.#holds.set(unit, 'stopping')
    this.changed()
  }

  stopped(unit: string): void {
    const phase = this.#holds.get(unit)
    if (phase === undefined) return
    this.#holds.delete(unit)
    // Ordered anew while it was stopping; else it has stopped by itself, and somebody else may have it.
    const fence = this.#ordered.get(unit)
    if (phase === 'stopping' && fence !== undefined) this.#start(unit, fence)
    else this.#ordered.delete(unit)
    this.changed()
  }

  /**
   * False: this member has followed a later term, or one of the same number. It takes no orders of an earlier one, and of two keepers that gave units away
   * under one number nobody could tell which owner is the later one.
   */
  asked(term: Term, nowMs: number): boolean {
    if (!isSameTerm(term, this.#promised) && term.number <= this.#promised.number) return false
    if (!isSameTerm(term, this.#term)) {
      this.#term = this.#promised = term
      if (this.#hasDisk) this.#store(term, nowMs)
      this.#order = 0
      // What was ordered and does not run yet is void: the new keeper hears only of what does.
      this.#ordered = new Map([...this.#ordered].filter(([unit]) => this.#holds.get(unit) === 'running'))
    }
    this.#asker = term.keeper
    this.changed()
    return true
  }

  /** Units that are stopping do not start again on an assignment that was received before. */
  forgetAssignments(): void {
    this.#ordered.clear()
  }

  restore(term: Term): void {
    if (term.number > this.#promised.number) this.#promised = term
  }

  stored(term: Term): void {
    if (isSameTerm(term, this.#term)) this.#storesUntilMs = Number.NEGATIVE_INFINITY
  }

  ordered({ term, number, report, units, gifts, unlike }: Message<'orders'>): void {
    if (!isSameTerm(term, this.#term)) return
    this.#heard = Math.max(this.#heard, Math.min(report, this.#report))
    if (number <= this.#order) return
    this.#order = number
    const ordered = units.map((unit, at) => [unit, fenceOf(term.number, gifts[at] ?? 0)] as const)
    // What was not given, but found here, may go on and not begin again: it may be left from another cluster, and have an owner in this one.
    const isOwn = (unit: string, at: number) => gifts[at] !== 0 || this.#holds.get(unit) === 'running'
    this.#ordered = new Map(
      ordered.filter(([unit], at) => isOwn(unit, at) && groupOf(unit, this.#offers) !== undefined),
    )
    for (const [unit, phase] of this.#holds)
      if (phase === 'running' && !this.#ordered.has(unit)) this.#stop(unit, 'handedOver')
    for (const [unit, fence] of this.#ordered) if (!this.#holds.has(unit)) this.#start(unit, fence)
    for (const group of unlike)
      if (!this.#unlike.includes(group) && this.#offers.has(group)) this.#emit({ type: 'differs', group })
    this.#unlike = unlike
    this.changed()
  }

  /** The keeper must hear of it. */
  changed(): void {
    this.#report += 1
    this.#sentMs = Number.NEGATIVE_INFINITY
  }

  /** Reports what was not heard yet. */
  settle(keeper: Uid | undefined, obituary: () => Obituary, nowMs: number): void {
    const to = this.#asker ?? keeper
    if (to === undefined || nowMs < this.nextDeadline()) return
    this.#asker = undefined
    this.#sentMs = nowMs
    const message = {
      type: 'report',
      term: this.#term,
      number: this.#report,
      order: this.#order,
      offers: [...this.#offers.values()],
      holds: this.holds,
      ...obituary(),
    } as const
    this.#emit({ type: 'send', to, message })
  }

  nextDeadline(): number {
    if (this.#heard === this.#report) return Number.POSITIVE_INFINITY
    return Math.max(this.#sentMs + WORK_LIMITS.repeatMs, this.#storesUntilMs)
  }

  #store(term: Term, nowMs: number): void {
    this.#storesUntilMs = nowMs + WORK_LIMITS.storeTermMs
    this.#emit({ type: 'storeTerm', term })
  }

  #start(unit: string, fence: number): void {
    this.#holds.set(unit, 'running')
    this.#emit({ type: 'start', unit, group: groupOf(unit, this.#offers) as string, fence })
  }

  #stop(unit: string, reason: 'handedOver' | 'withdrawn'): void {
    this.#holds.set(unit, 'stopping')
    this.#emit({ type: 'stop', unit, reason })
  }
}
