/** The member's side of allocation: starts and stops assigned units, and reports until acknowledged. */
import type { Uid } from '../../../base/address.js'
import { UNIT_LIMITS } from '../limits.js'
import { fencingToken } from './fencing-token.js'
import { type AllocationEffect, type AllocationMessage, isSameTerm, type Term } from './machine-io.js'
import { groupOf, type Offer } from './offer.js'

type Message<T extends AllocationMessage['type']> = Extract<AllocationMessage, { readonly type: T }>

const NO_TERM: Term = { number: 0, coordinator: '' }

export class Runner {
  /** After how long an unacknowledged report is repeated. */
  repeatMs: number = UNIT_LIMITS.repeatMs
  readonly #emit: (effect: AllocationEffect) => void
  readonly #offers = new Map<string, Offer>()
  /** The groups whose offers the reports omit. */
  readonly #withheld = new Set<string>()
  /** The units that may be running here. */
  readonly #holds = new Map<string, 'running' | 'stopping'>()
  readonly #hasDisk: boolean
  #term = NO_TERM
  /** Equals `#term` after the first `ask`. Until then it is the last term of an earlier incarnation. */
  #promised = NO_TERM
  /** Reports are held back while the term is being persisted, at most until this time. */
  #holdReportsUntilMs = Number.NEGATIVE_INFINITY
  /** The number of the last assignment in this term, and its remaining units with their fencing tokens. */
  #appliedAssignment = 0
  #assigned = new Map<string, number>()
  /** Groups in which this member's offer conflicts with an older member's. */
  #mismatched: readonly string[] = []
  /** The numbers of the newest report and of the last acknowledged one. */
  #newestReport = 0
  #ackedReport = 0
  #sentMs = Number.NEGATIVE_INFINITY
  /**
   * The sender of the last `ask`. It gets the next report, even if this member expects another coordinator.
   */
  #asker: Uid | undefined

  constructor(emit: (effect: AllocationEffect) => void, hasDisk: boolean) {
    this.#emit = emit
    this.#hasDisk = hasDisk
  }

  /** The latest term that this node has promised to follow. */
  get term(): Term {
    return this.#promised
  }

  get offersAnything(): boolean {
    return this.#offers.size > 0
  }

  get holds(): readonly string[] {
    return [...this.#holds.keys()]
  }

  /** The offered groups that the coordinator has refused. */
  get mismatched(): readonly string[] {
    return this.#mismatched.filter((group) => this.#offers.has(group))
  }

  offer(offer: Offer, isWithheld = false): void {
    if (isWithheld) this.#withheld.add(offer.group)
    else this.#withheld.delete(offer.group)
    this.#offers.set(offer.group, offer)
    this.changed()
  }

  withdraw(group: string): void {
    if (!this.#offers.has(group)) return
    for (const [unit, phase] of this.#holds) {
      if (groupOf(unit, this.#offers) !== group) continue
      this.#assigned.delete(unit)
      if (phase === 'running') this.#stop(unit, 'withdrawn')
    }
    this.#offers.delete(group)
    this.#withheld.delete(group)
    this.changed()
  }

  /** Records a unit of this node's previous incarnation that is still stopping. */
  held(unit: string): void {
    this.#holds.set(unit, 'stopping')
    this.changed()
  }

  stopped(unit: string): void {
    const phase = this.#holds.get(unit)
    if (phase === undefined) return
    this.#holds.delete(unit)
    // Restart a unit that was reassigned while it stopped. One that stopped by itself becomes free.
    const fence = this.#assigned.get(unit)
    if (phase === 'stopping' && fence !== undefined) this.#start(unit, fence)
    else this.#assigned.delete(unit)
    this.changed()
  }

  /**
   * Promises to follow the term. Returns false if this member has promised a later term, or another one with
   * the same number. Safety: the fencing tokens of two coordinators with one number could not be ordered.
   */
  asked(term: Term, nowMs: number): boolean {
    if (!isSameTerm(term, this.#promised) && term.number <= this.#promised.number) return false
    if (!isSameTerm(term, this.#term)) {
      this.#term = this.#promised = term
      if (this.#hasDisk) this.#store(term, nowMs)
      this.#appliedAssignment = 0
      // Assignments that have not started are void: the new coordinator learns only of running units.
      this.#assigned = new Map([...this.#assigned].filter(([unit]) => this.#holds.get(unit) === 'running'))
    }
    this.#asker = term.coordinator
    this.changed()
    return true
  }

  /** Units that are stopping do not start again on an assignment that was received before. */
  forgetAssignments(): void {
    this.#assigned.clear()
  }

  restore(term: Term): void {
    if (term.number > this.#promised.number) this.#promised = term
  }

  stored(term: Term): void {
    if (isSameTerm(term, this.#term)) this.#holdReportsUntilMs = Number.NEGATIVE_INFINITY
  }

  /** Applies an assignment, which lists all units that this member may hold and acknowledges a report. */
  assigned({ term, number, report, units, assignmentNumbers, fences, mismatched }: Message<'orders'>): void {
    if (!isSameTerm(term, this.#term)) return
    this.#ackedReport = Math.max(this.#ackedReport, Math.min(report, this.#newestReport))
    if (number <= this.#appliedAssignment) return
    this.#appliedAssignment = number
    const assigned = units.map(
      (unit, at) => [unit, fences?.[at] || fencingToken(term.number, assignmentNumbers[at] ?? 0)] as const,
    )
    // Safety: a unit with assignment number 0 may continue, but not restart. It may be left over from another
    // cluster, and have an owner in this one.
    const mayRun = (unit: string, at: number) =>
      assignmentNumbers[at] !== 0 || this.#holds.get(unit) === 'running'
    this.#assigned = new Map(
      assigned.filter(([unit], at) => mayRun(unit, at) && groupOf(unit, this.#offers) !== undefined),
    )
    for (const [unit, phase] of this.#holds)
      if (phase === 'running' && !this.#assigned.has(unit)) this.#stop(unit, 'handedOver')
    for (const [unit, fence] of this.#assigned) if (!this.#holds.has(unit)) this.#start(unit, fence)
    for (const group of mismatched)
      if (!this.#mismatched.includes(group) && this.#offers.has(group)) this.#emit({ type: 'differs', group })
    this.#mismatched = mismatched
    this.changed()
  }

  /** Schedules a new report. */
  changed(): void {
    this.#newestReport += 1
    this.#sentMs = Number.NEGATIVE_INFINITY
  }

  /** Sends the current report if it is unacknowledged and due. */
  settle(coordinator: Uid | undefined, nowMs: number): void {
    const to = this.#asker ?? coordinator
    if (to === undefined || nowMs < this.nextDeadline()) return
    this.#asker = undefined
    this.#sentMs = nowMs
    const message = {
      type: 'report',
      term: this.#term,
      number: this.#newestReport,
      order: this.#appliedAssignment,
      offers: [...this.#offers.values()].filter(({ group }) => !this.#withheld.has(group)),
      holds: this.holds,
    } as const
    this.#emit({ type: 'send', to, message })
  }

  nextDeadline(): number {
    if (this.#ackedReport === this.#newestReport) return Number.POSITIVE_INFINITY
    return Math.max(this.#sentMs + this.repeatMs, this.#holdReportsUntilMs)
  }

  #store(term: Term, nowMs: number): void {
    this.#holdReportsUntilMs = nowMs + UNIT_LIMITS.storeTermMs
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
