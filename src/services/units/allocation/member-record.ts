/**
 * The coordinator's record of one member in the current term: its offers, the units assigned to it, and those
 * that it may still hold. It also builds the member's assignment (`orders` on the wire), which is repeated
 * until a report shows that the member has applied it.
 */
import type { Uid } from '../../../base/address.js'
import type { AllocationMessage, Claim, Term } from './machine-io.js'
import type { Offer } from './offer.js'

type Message<T extends AllocationMessage['type']> = Extract<AllocationMessage, { readonly type: T }>

export class MemberRecord {
  hasAnswered = false
  offers: ReadonlyMap<string, Offer> = new Map()
  /** The units that are assigned to the member, with their assignment numbers. */
  readonly assigned = new Map<string, number>()
  /**
   * The units that the member may hold, with the number of the last message that assigned each. Safety: that
   * message may be in flight, so a unit stays until the member has applied it and reports not holding it.
   */
  readonly #claims = new Map<string, number>()
  /** The fencing tokens of assigned units whose assignment number cannot express them. */
  readonly #fences = new Map<string, number>()
  /** The coordinator knew what the member may hold before its first report, so that report assigns nothing. */
  isKnown = false
  #mismatched: readonly string[] = []
  /** Sequence numbers: the last assignment sent, the last one applied, and the last report. */
  #sentAssignment = 0
  #appliedAssignment = 0
  #lastReport = 0
  /** The last report is not acknowledged yet. */
  #owesAck = false
  #hasChanged = false
  #sentMs = Number.NEGATIVE_INFINITY

  constructor(
    readonly uid: Uid,
    private readonly onClaim: (unit: string, claim: Claim) => void = () => {},
  ) {}

  get claims(): Iterable<string> {
    return this.#claims.keys()
  }

  /** True if the member may still hold a revoked unit. */
  get isReleasing(): boolean {
    return this.#claims.size > this.assigned.size
  }

  mayHold(unit: string): boolean {
    return this.#claims.has(unit)
  }

  /** Applies a report. One that arrives out of order is only acknowledged. */
  receive({ number, order, offers, holds }: Message<'report'>): void {
    this.#owesAck = true
    if (number <= this.#lastReport) return
    this.#lastReport = number
    this.#appliedAssignment = order
    this.offers = new Map(offers.map((offer) => [offer.group, offer]))
    const held = new Set(holds)
    for (const [unit, assignedIn] of this.#claims) {
      if (held.has(unit) || assignedIn > order) continue
      // If the unit is still assigned, the member has withdrawn its offer or the unit has failed.
      this.#endClaim(unit)
    }
    for (const unit of held) if (!this.#claims.has(unit)) this.adopt(unit, !this.isKnown, order)
    this.hasAnswered = this.isKnown = true
  }

  /** Records a unit that the member has from an earlier term. */
  adopt(unit: string, isAssigned: boolean, order = 0): void {
    this.#claims.set(unit, order)
    if (isAssigned) this.assigned.set(unit, 0)
    this.onClaim(unit, isAssigned ? 'running' : 'stopping')
  }

  /** Ends all claims, because the member's lease has ended or it was removed. */
  endAll(): void {
    this.#hasChanged ||= this.assigned.size > 0
    this.isKnown = true
    for (const unit of this.#claims.keys()) this.#endClaim(unit)
  }

  #endClaim(unit: string): void {
    this.#claims.delete(unit)
    this.#fences.delete(unit)
    this.assigned.delete(unit)
    this.onClaim(unit, 'ended')
  }

  /** `fence` is needed if `assignmentNumber` is below 1. */
  assign(unit: string, assignmentNumber: number, fence = 0): void {
    this.assigned.set(unit, Math.max(1, assignmentNumber))
    if (assignmentNumber < 1) this.#fences.set(unit, fence)
    this.onClaim(unit, 'granted')
    this.#claims.set(unit, this.#sentAssignment + 1)
    this.#hasChanged = true
  }

  revoke(unit: string): void {
    this.assigned.delete(unit)
    this.#hasChanged = true
  }

  /** Sets the groups in which the member's offer conflicts with an older member's. */
  refuse(mismatched: readonly string[]): void {
    if (mismatched.join('\n') === this.#mismatched.join('\n')) return
    this.#mismatched = mismatched
    this.#hasChanged = true
  }

  /** The message to send now, or undefined if none is due. */
  nextAssignment(term: Term, nowMs: number, repeatMs: number): Message<'orders'> | undefined {
    if (!this.isDue(nowMs, repeatMs)) return undefined
    if (this.#hasChanged) {
      this.#sentAssignment += 1
      for (const unit of this.assigned.keys()) this.#claims.set(unit, this.#sentAssignment)
    }
    this.#hasChanged = false
    this.#owesAck = false
    this.#sentMs = nowMs
    const [units, assignmentNumbers, mismatched] = [
      [...this.assigned.keys()],
      [...this.assigned.values()],
      this.#mismatched,
    ]
    return {
      type: 'orders',
      term,
      number: this.#sentAssignment,
      report: this.#lastReport,
      units,
      assignmentNumbers,
      ...(this.#fences.size > 0 && { fences: units.map((unit) => this.#fences.get(unit) ?? 0) }),
      mismatched,
    }
  }

  isDue(nowMs: number, repeatMs: number): boolean {
    return this.hasAnswered && nowMs >= this.dueMs(repeatMs)
  }

  dueMs(repeatMs: number): number {
    if (this.#owesAck || this.#hasChanged) return Number.NEGATIVE_INFINITY
    return this.#appliedAssignment < this.#sentAssignment ? this.#sentMs + repeatMs : Number.POSITIVE_INFINITY
  }
}
