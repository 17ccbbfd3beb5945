/**
 * What a downing strategy is: a pure function from an observation to a verdict, the same on every side of a cut. It is asked
 * only after `stableAfterMs` without a change, and only where the leader of a side asks it.
 */
import type { Uid, UniqueAddress } from '../model/address.js'
import type { DowningDecision, DowningEvidence, MemberStatus } from '../model/model.js'

export interface ObservedMember extends UniqueAddress {
  readonly status: MemberStatus
  readonly roles: readonly string[]
  /** Order of becoming up, from 1: the oldest has the lowest. 0 before. */
  readonly upNumber: number
  /** As this side sees it. Who is down counts as unreachable. */
  readonly reachable: boolean
}

/** One member's word about another: "I cannot reach it". */
export interface ObservedAccusation {
  readonly observer: Uid
  readonly subject: Uid
}

/** What one side of a cut sees. */
export interface Observation {
  /** The node that is asked. */
  readonly self: Uid
  /** Every member that is not removed, ordered by address. */
  readonly members: readonly ObservedMember[]
  /** Under `aggregation: 'quorum'` only those that reachable members hold against unreachable ones. */
  readonly accusations: readonly ObservedAccusation[]
  /** Members that have been heard of, directly or through others, since reachability last changed. */
  readonly seenBy: ReadonlySet<Uid>
}

export interface Verdict {
  readonly decision: DowningDecision
  /** What was seen and counted, for the people who read the event. `why` is a sentence. */
  readonly evidence: DowningEvidence
  /** Act only with the lease; without it the decision is reversed. */
  readonly lease?: LeaseTerms
}

export interface LeaseTerms {
  /** Head start for the other side. */
  readonly acquireDelayMs: number
  /** How long the lease is kept once everybody downed is removed, so that a slow other side still finds it taken. */
  readonly releaseAfterMs: number
}

/** Only `name`, `stableAfterMs` and `decide` must be there. Times are in milliseconds. */
export interface DowningStrategy {
  /** Appears in events, logs and metrics. */
  readonly name: string
  /** Quiet time before a decision, 1_000 to 600_000; 0 where the strategy never decides. */
  readonly stableAfterMs: number
  /** What must be equal on all members, or the sides of a cut decide by different rules. No times. */
  readonly settings?: Readonly<Record<string, string | number | boolean>>
  /**
   * When reachability has gone on changing for `stableAfterMs` plus this, every member goes down but the holder of a lease: views that differ from
   * node to node allow no decision. Default 0: never.
   */
  readonly downAllWhenUnstableMs?: number
  /** How long to wait before replacing what ran on a member that was downed, or fell silent while it left; told by `memberRemoved`. Default `stableAfterMs`. */
  readonly downRemovalMarginMs?: number
  /** Judges each member once it has been unreachable for `stableAfterMs`, however much else changes: unsafe. Default false. */
  readonly perMember?: boolean
  /** It decides only with a lease that one side at a time can have: whom it has downed counts no more, and nobody else may down anybody. */
  readonly decidesByLease?: boolean
  /** Its lease keeps no note of who was removed under it: a node that stood still while others were missing does not ask for it, and ends. */
  readonly forgetsRemoved?: boolean
  /** One member goes on wherever it is, and nobody does without it: after a restart it need not wait for more than half of the others. */
  readonly keepsOne?: boolean
  /**
   * Whether those that are `reached` may go on without the others. `members` are all that count, ordered by address, and some of them are not
   * reached. The answer must be such that two sets which have no member in common are never both enough: then no two sides survive, whatever
   * happens during a cut. A side that is not enough downs nobody: each of its nodes ends itself. Without it nothing is promised: any side may remove others, and the
   * decision of one node holds for its whole side.
   */
  isEnough?(members: readonly ObservedMember[], reached: ReadonlySet<Uid>): boolean
  /** What an operator should know of these members under this strategy; published and logged whenever it changes. */
  caution?(members: readonly ObservedMember[]): string | undefined
  /** Pure: the same observation gives the same verdict. What it throws counts as `downNothing`. */
  decide(observation: Observation): Verdict
}
