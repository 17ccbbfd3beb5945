/**
 * The inputs and effects of the allocation machine, and the messages between members. Rules such as B1 and T1
 * are in docs/internals/rules.md. The table is the coordinator's replicated list of who holds what.
 */
import type { Uid } from '../../../base/address.js'
import type { ClusterEvent, ClusterState, ReportedDate } from '../../../membership/model/model.js'
import type { Offer } from './offer.js'

/** A coordinator's period of office. Term numbers only rise. */
export interface Term {
  readonly number: number
  readonly coordinator: Uid
}

export type AllocationMessage =
  /** The coordinator begins a term, and requests a report. */
  | { readonly type: 'ask'; readonly term: Term }
  /** Rejects an `ask`, and names a later term. */
  | { readonly type: 'stale'; readonly term: Term }
  /** The sender's offers and units. `order` is the number of the last assignment that it has applied. */
  | {
      readonly type: 'report'
      readonly term: Term
      readonly number: number
      readonly order: number
      readonly offers: readonly Offer[]
      readonly holds: readonly string[]
    }
  /**
   * An assignment: all units that the receiver may hold from now on. `report` acknowledges its last report.
   * `mismatched` lists groups in which its offer conflicts with an older member's; it gets no unit of those.
   */
  | {
      readonly type: 'orders'
      readonly term: Term
      readonly number: number
      readonly report: number
      readonly units: readonly string[]
      /**
       * How often each unit was assigned in this term; 0 if the receiver already held it.
       */
      readonly assignmentNumbers: readonly number[]
      /**
       * Sent only if a unit's fencing token is below those of the term (T1). It then has that token, and 0 for
       * other units.
       */
      readonly fences?: readonly number[] | undefined
      readonly mismatched: readonly string[]
    }

/** What the table of an earlier coordinator says of units (B2). */
export interface RecoveredUnits {
  readonly term: number
  /** The highest fencing token that was assigned. */
  readonly highest: number
  readonly claims: readonly { readonly uid: Uid; readonly unit: string; readonly isAssigned: boolean }[]
}

/** The term of the elected coordinator. */
export interface Election {
  readonly term: number
  /** All incarnations that may hold a lease. */
  readonly holders: ReadonlySet<Uid>
  readonly recovered: RecoveredUnits | undefined
}

/**
 * What a member may do with a unit: start it, once the table is stored (B1); keep running it; or only stop it.
 */
export type Claim = 'granted' | 'running' | 'stopping' | 'ended'

/** The coordinator and the term, as the authority service knows them. */
export interface CoordinationView {
  readonly coordinator: Uid | undefined
  /** Set on the elected coordinator. */
  readonly elected: Election | undefined
  /** The term of this node's own lease. Undefined: it has none. */
  readonly leaseTerm: number | undefined
}

export type AllocationInput =
  | { readonly type: 'coordination'; readonly view: CoordinationView }
  /** Assignments from before the loss are void. */
  | { readonly type: 'leaseLost' }
  | { readonly type: 'state'; readonly state: ClusterState; readonly reported?: ReportedDate | undefined }
  | { readonly type: 'event'; readonly event: ClusterEvent }
  /** Replaces an earlier offer of the group. Reports omit a withheld one, so its units move if they can. */
  | { readonly type: 'offer'; readonly offer: Offer; readonly isWithheld?: boolean }
  | { readonly type: 'withdraw'; readonly group: string }
  /** A unit of this node's previous incarnation is still stopping. */
  | { readonly type: 'held'; readonly unit: string }
  /** The unit has stopped, after a `stop` effect or by itself. */
  | { readonly type: 'stopped'; readonly unit: string }
  | { readonly type: 'message'; readonly from: Uid; readonly message: AllocationMessage }
  /** A directory record shows that a unit has run in this term. */
  | { readonly type: 'termSeen'; readonly number: number }
  /** A directory record names the highest version among the unit's typed states. */
  | { readonly type: 'stateVersion'; readonly unit: string; readonly version: number }
  /** An earlier incarnation of this node promised to follow this term. */
  | { readonly type: 'termRestored'; readonly term: Term }
  /** Completes `storeTerm`, even if the write has failed. */
  | { readonly type: 'termStored'; readonly term: Term }
  | { readonly type: 'deadline' }

export type AllocationEffect =
  | { readonly type: 'send'; readonly to: Uid; readonly message: AllocationMessage }
  | { readonly type: 'start'; readonly unit: string; readonly group: string; readonly fence: number }
  /** The elected term cannot be used, so the authority service must elect a higher one. */
  | { readonly type: 'endTerm'; readonly term: number }
  /** Both change the replicated table. Only an elected coordinator emits them. */
  | { readonly type: 'claimChanged'; readonly uid: Uid; readonly unit: string; readonly claim: Claim }
  | { readonly type: 'highestToken'; readonly token: number }
  /** B4: the coordinator now knows all units that any holder may have. */
  | { readonly type: 'complete' }
  | { readonly type: 'storeTerm'; readonly term: Term }
  /** This member's offer for the group conflicts with an older member's. */
  | { readonly type: 'differs'; readonly group: string }
  | { readonly type: 'stop'; readonly unit: string; readonly reason: 'handedOver' | 'withdrawn' }

export function isSameTerm(a: Term, b: Term): boolean {
  return a.number === b.number && a.coordinator === b.coordinator
}
