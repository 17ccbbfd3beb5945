/**
 * The interface of a downing strategy: a pure function from an observation to a verdict. Every side of a
 * partition runs the same strategy, after `stableAfterMs` without a change.
 */
import type { Uid, UniqueAddress } from '../../base/address.js'
import type { DowningDecision, DowningEvidence, MemberStatus } from './model.js'

/** A member as a downing strategy sees it. */
export interface ObservedMember extends UniqueAddress {
  readonly status: MemberStatus
  readonly roles: readonly string[]
  /** The order in which members came up, from 1; the oldest has the lowest. 0 if it was never up. */
  readonly upNumber: number
  /** Whether this side can reach the member. A downed member counts as unreachable. */
  readonly reachable: boolean
}

/** A suspicion: `observer` cannot reach `subject`. */
export interface ObservedAccusation {
  readonly observer: Uid
  readonly subject: Uid
}

/** The cluster as one side of a partition sees it. */
export interface Observation {
  /** The node that runs the strategy. */
  readonly self: Uid
  /**
   * The members that are not removed, ordered by address. With `isEnough`, voting members appear as `up`, and
   * others appear as joiners or are omitted.
   */
  readonly members: readonly ObservedMember[]
  /**
   * The current suspicions. Under `aggregation: 'quorum'`, only those of unreachable members by reachable
   * ones.
   */
  readonly accusations: readonly ObservedAccusation[]
  /**
   * Members known to have been alive, directly or through others, since reachability last changed. Under
   * `aggregation: 'quorum'`, the reachable members.
   */
  readonly seenBy: ReadonlySet<Uid>
}

/** The result of a downing strategy. */
export interface Verdict {
  readonly decision: DowningDecision
  /** The facts behind the decision, published with `downingDecision`. `why` should be a readable sentence. */
  readonly evidence: DowningEvidence
  /**
   * If set, the decision applies only once the lease is acquired. If the lease is refused, this side goes
   * down.
   */
  readonly lease?: LeaseTerms
}

export interface LeaseTerms {
  /** How long to wait before requesting the lease, to give the other side a head start. */
  readonly acquireDelayMs: number
  /**
   * How long to keep the lease after all downed members are removed, so that a slow other side still finds it
   * taken.
   */
  readonly releaseAfterMs: number
}

/**
 * Decides which members survive a partition. Only `name`, `stableAfterMs` and `decide` are required. Times
 * are in milliseconds.
 */
export interface DowningStrategy {
  /** Appears in events, logs and metrics. */
  readonly name: string
  /**
   * How long membership and reachability must be unchanged before a decision: 1_000 to 600_000, or 0 if the
   * strategy never decides.
   */
  readonly stableAfterMs: number
  /**
   * Settings that must be equal on all members, so that all sides decide by the same rule. Do not include
   * times.
   */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /**
   * If reachability keeps changing for `stableAfterMs` plus this time, every member except a lease holder
   * goes down, as in Akka. See `defaultUnstableMs` for the exception. Default 0: never.
   */
  readonly downAllWhenUnstableMs?: number
  /**
   * The default that a built-in strategy derived, if the user set no `downAllWhenUnstableMs`. While the two
   * are equal, a side with a quorum survives that deadline.
   */
  readonly defaultUnstableMs?: number
  /**
   * How long a member may keep running after it was downed, or became unreachable while leaving. It is reported
   * in `memberRemoved`, for work that has no lease. Default `stableAfterMs`.
   */
  readonly downRemovalMarginMs?: number
  /**
   * Decide on each member once it has been unreachable for `stableAfterMs`, regardless of other changes.
   * Unsafe. Default false.
   */
  readonly perMember?: boolean
  /**
   * The strategy needs a lease that only one side can hold. Only the holder downs other members, and those
   * stop counting at once.
   */
  readonly decidesByLease?: boolean
  /**
   * The lease does not record removed members. A node that was paused while members were unreachable then
   * downs itself instead of requesting it.
   */
  readonly forgetsRemoved?: boolean
  /**
   * The quorum rule: whether the `reached` members may continue without the rest. `members` lists all voting
   * members, ordered by address; at least one is not reached.
   *
   * Two disjoint sets must never both be a quorum. At most one side then survives, whatever happens during a
   * partition. Under `aggregation: 'quorum'`, each node of a side without a quorum downs only itself. Must
   * not throw: downing counts an exception as true. A promise or a missing result counts as false.
   *
   * Without this method there is no such guarantee: any side may remove members, and one node decides for its
   * whole side.
   */
  isEnough?(members: readonly ObservedMember[], reached: ReadonlySet<Uid>): boolean
  /**
   * Returns a warning for operators about using this strategy with these members. It is published and logged
   * whenever it changes.
   */
  caution?(members: readonly ObservedMember[]): string | undefined
  /**
   * Returns the decision. Must be pure: the same observation gives the same verdict. An exception counts as
   * `downNothing`.
   */
  decide(observation: Observation): Verdict
}
