/** What goes into the machine of the units and what comes out of it, and what the machines of two members say to each other. */
import type { Address, Uid } from '../../../core/model/address.js'
import type { ClusterEvent, ClusterState, ToldDate } from '../../../core/model/model.js'
import type { Offer } from './offer.js'

/** Who allocates, and for the how-manieth time somebody does. */
export interface Term {
  readonly number: number
  readonly keeper: Uid
}

/** A member that was downed may run on for a while: it may not know yet. */
export interface Mourned {
  readonly uid: Uid
  readonly nodeId: string
  /** Of its address; members of 9bb8f11 and older do not say it. */
  readonly host?: string | undefined
  readonly forMs: number
}

/** Where a member was that is missed connections are refused, for so long already. */
export interface Refusal {
  readonly uid: Uid
  readonly forMs: number
}

export type WorkMessage =
  /** The keeper begins a term: what do you hold? */
  | { readonly type: 'ask'; readonly term: Term }
  /** There is a later term. */
  | { readonly type: 'stale'; readonly term: Term }
  /** All that the sender offers and holds. `order`: the last orders that it has followed. */
  | {
      readonly type: 'report'
      readonly term: Term
      readonly number: number
      readonly order: number
      readonly offers: readonly Offer[]
      readonly holds: readonly string[]
      readonly mourned: readonly Mourned[]
      /** As the sender has found; members of 9bb8f11 and older do not say it. */
      readonly refusals?: readonly Refusal[] | undefined
    }
  /**
   * All that the receiver may hold from now on. `report`: the last one that the keeper has heard. `unlike`: groups that it offers otherwise than
   * those before it; it gets nothing of them.
   */
  | {
      readonly type: 'orders'
      readonly term: Term
      readonly number: number
      readonly report: number
      readonly units: readonly string[]
      /** For the how-manieth time in this term each of them was given to somebody; 0: the receiver had it before. Earlier keepers do not tell: none. */
      readonly gifts: readonly number[]
      readonly unlike: readonly string[]
    }

/** What the allocation knows of leases. Where they apply, they supply its coordinator and its term. */
export interface LeaseView {
  readonly coordinator: Uid | undefined
  /** Set on the elected coordinator. `holders` are all incarnations that may hold a lease. */
  readonly elected: { readonly term: number; readonly holders: ReadonlySet<Uid> } | undefined
  /** The term of this node's own lease. Undefined: it has none. */
  readonly leaseTerm: number | undefined
  /** How much of the removal margin applies in addition to leases. */
  readonly takeoverDelayMs: number
}

export type WorkInput =
  /** Undefined: leases do not apply, and removal margins protect the units. */
  | { readonly type: 'leases'; readonly leases: LeaseView | undefined }
  /** Assignments from before the loss are void. */
  | { readonly type: 'leaseLost' }
  | { readonly type: 'state'; readonly state: ClusterState; readonly told?: ToldDate | undefined }
  | { readonly type: 'event'; readonly event: ClusterEvent }
  | { readonly type: 'offer'; readonly offer: Offer }
  | { readonly type: 'withdraw'; readonly group: string }
  /** It still runs here since this node was another incarnation, and is stopping. */
  | { readonly type: 'held'; readonly unit: string }
  /** It does not run here any more. Answers `stop`, or comes by itself. */
  | { readonly type: 'stopped'; readonly unit: string }
  | { readonly type: 'message'; readonly from: Uid; readonly message: WorkMessage }
  /** A call has come to nothing. `isRefused`: the host answers, and no process is there. */
  | { readonly type: 'dialFailed'; readonly address: Address; readonly isRefused: boolean }
  /** A unit has run in this term, by what is kept of it. */
  | { readonly type: 'termSeen'; readonly number: number }
  /** An earlier incarnation of this node has agreed to follow it. */
  | { readonly type: 'termRestored'; readonly term: Term }
  /** Answers `storeTerm`, also where the disk has refused it. */
  | { readonly type: 'termStored'; readonly term: Term }
  | { readonly type: 'deadline' }

export type WorkEffect =
  | { readonly type: 'send'; readonly to: Uid; readonly message: WorkMessage }
  | { readonly type: 'start'; readonly unit: string; readonly group: string; readonly fence: number }
  /** The elected term cannot be used, so the authority service must elect a higher one. */
  | { readonly type: 'endTerm'; readonly term: number }
  | { readonly type: 'storeTerm'; readonly term: Term }
  | { readonly type: 'differs'; readonly group: string }
  | { readonly type: 'stop'; readonly unit: string; readonly reason: 'handedOver' | 'withdrawn' }

export function isSameTerm(a: Term, b: Term): boolean {
  return a.number === b.number && a.keeper === b.keeper
}
