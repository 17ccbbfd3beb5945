/**
 * The data types of membership: replicated entries, parts of messages, and the state and events that users
 * see.
 *
 * Every entry carries a *stamp* `(origin, seq)`: the node that changed it and that node's sequence number.
 * Entries merge as a join-semilattice (`state/replicated-state.ts`), so replicas converge despite reordering,
 * loss and duplication.
 * Rule numbers such as A7 refer to `docs/internals/rules.md`.
 */

import type { Address, Uid, UniqueAddress } from '../../base/address.js'
import type { DataCenter, DataCenterEvent } from './data-centers.js'
import type { Site } from './site.js'
import type { ZoneEvent } from './zones.js'

/** The member lifecycle, in lattice order: a status only moves to the right. */
export const MEMBER_STATUSES = ['joining', 'weaklyUp', 'up', 'leaving', 'exiting', 'down', 'removed'] as const
export type MemberStatus = (typeof MEMBER_STATUSES)[number]

/** Why an incarnation was removed. `downed` quarantines it; `left` does not. */
export const REMOVAL_CAUSES = ['none', 'left', 'downed'] as const
export type RemovalCause = (typeof REMOVAL_CAUSES)[number]

/** What downed a member: an operator, a downing strategy, or a newer incarnation of the same node. */
export const DOWN_REASONS = ['none', 'operator', 'strategy', 'replaced'] as const
export type DownReason = (typeof DOWN_REASONS)[number]

/**
 * A member's reachability. `stalled` means that its process is alive but its event loop is blocked, or that
 * it is frozen within `heartbeat.freezeToleranceMs`.
 */
export const ROW_STATUSES = ['reachable', 'stalled', 'unreachable'] as const
export type RowStatus = (typeof ROW_STATUSES)[number]

/** One incarnation's membership. `removed` entries are tombstones. */
export interface MemberEntry extends UniqueAddress {
  readonly roles: readonly string[]
  /** The node's `appVersion` option, or `''` if it has none. */
  readonly appVersion: string
  readonly site?: Site | undefined
  /** Whether the member has a `dataDir`. Undefined if it has not announced that (`quorum/disk-votes.ts`). */
  readonly hasDisk?: boolean | undefined
  /** Labels that this node does not know, and only forwards (`wire/labels.ts`). */
  readonly unknownLabels?: readonly string[] | undefined
  /** The member's settings allow quorum steps (`convergence/announcement.ts`). */
  readonly knowsQuorumSteps?: true | undefined
  readonly status: MemberStatus
  /** The order in which members came up, from 1. 0 if it was never up. */
  readonly upNumber: number
  readonly cause: RemovalCause
  /**
   * For a member that left, `strategy` means that it was removed without confirming its exit. For one that is
   * down, `none` means that it fell silent while exiting (`isSilentLeaver`).
   */
  readonly downReason: DownReason
  readonly origin: Uid
  readonly seq: number
}

/** A reachability record: one observer's suspicion of a subject. Without a row, the subject is reachable. */
export interface Row {
  readonly subject: Uid
  readonly status: Exclude<RowStatus, 'reachable'>
  /**
   * Why the observer has quarantined the subject, or `none`. The subject learns of it from this field too.
   */
  readonly quarantine: QuarantineCause | 'none'
}

/** All suspicions of one observer. Only the observer writes the entry, and replaces it as a whole. */
export interface RowsEntry {
  readonly observer: Uid
  readonly seq: number
  /** The roll call that this observer's newest suspicion opened; 0 if none. */
  readonly rollCall: number
  readonly rows: readonly Row[]
}

/** A member's *presence*: its per-node protocol state. Only that member writes it. */
export interface PresenceEntry {
  readonly uid: Uid
  readonly seq: number
  /** The newest roll call this node has answered. */
  readonly rollCall: number
  /** The number of the last epoch that this node started as leader, or 0. */
  readonly cut: number
  /**
   * With `reportLeader`, the highest epoch that this node has acknowledged by gossip. A leader acknowledges
   * its own epoch last, to announce that it has converged.
   */
  readonly reportNumber: number
  readonly reportLeader: Uid
  /** Set by an exiting or downed node once it has stopped its work. */
  readonly exitConfirmed: boolean
  /** The node has had an authority record on its disk. Joiners learn it with their admission (A7a). */
  readonly hasRecord?: true
  /** This node knows that the whole cluster is about to be shut down. */
  readonly shuttingDown: boolean
  /** This node's tombstone watermark; see `ReplicatedState.floor`. */
  readonly floor: Uid
  /** Digest of the view in which this node acknowledged the epoch. */
  readonly view?: Digest | undefined
}

/** A member's application metadata. Only that member writes the entry, and replaces it as a whole. */
export interface MetadataEntry {
  readonly uid: Uid
  readonly seq: number
  readonly metadata: Metadata
}

/** Key-value pairs, ordered by key. */
export type Metadata = readonly (readonly [key: string, value: string])[]

/**
 * A member's newest broadcasts, oldest first. Only that member writes the entry, and replaces it as a whole.
 */
export interface BroadcastsEntry {
  readonly uid: Uid
  readonly seq: number
  /**
   * The total number that this incarnation has sent, which is also the number of the last one in the list.
   */
  readonly sent: number
  readonly broadcasts: readonly Broadcast[]
}

export interface Broadcast {
  readonly name: string
  readonly bytes: Uint8Array
}

/**
 * A batch of changes to the replicated state. `vector` holds stamps that the receiver knows once it has
 * merged them.
 */
export interface Delta {
  readonly members: readonly MemberEntry[]
  readonly rows: readonly RowsEntry[]
  readonly presences: readonly PresenceEntry[]
  readonly metadata: readonly MetadataEntry[]
  readonly broadcasts: readonly BroadcastsEntry[]
  readonly vector: readonly (readonly [origin: Uid, seq: number])[]
  /** Committed members: those that every voter is known to see as up (`state/committed-members.ts`). */
  readonly settled?: readonly Uid[] | undefined
  /** More committed members, in compressed form (`gossip/committed-summary.ts`). */
  readonly settledTo?: CommittedRange | undefined
  /** The lineage of the sender's cluster, if known and not sent before. */
  readonly lineage?: Lineage | undefined
  /** Addresses of another cluster of the same name, to which this one yields. */
  readonly yieldsTo?: readonly Address[] | undefined
  /** The member that decided to yield. */
  readonly yieldsBy?: Uid | undefined
}

/** Stands for all current members with an `upNumber` from 1 to this one. `digest` is a hash of their uids. */
export interface CommittedRange {
  readonly upNumber: number
  readonly digest: Digest
}

/** Distinguishes clusters of the same name, and ranks them for a merge. */
export interface Lineage {
  /**
   * How often the cluster has continued without members that may still run. A higher generation supersedes a
   * lower one.
   */
  readonly generation: number
  readonly founder: Uid
  /** The largest number of committed members that the cluster has had. */
  readonly peak: number
}

export type JoinRefusal =
  /** A current member has the same nodeId. */
  | 'duplicateNodeId'
  /** A newer incarnation of this nodeId is or was a member. */
  | 'olderIncarnation'
  /** This incarnation was removed; it can never be a member again. */
  | 'removedIncarnation'
  /** A node with another nodeId generated the same uid. */
  | 'uidCollision'
  /** A current member has the joiner's advertised address. */
  | 'addressInUse'
  /** The cluster has reached its member limit. */
  | 'clusterFull'
  /** The joiner differs in a setting that all members must share. */
  | 'incompatibleConfiguration'
  /** The whole cluster is being shut down. */
  | 'shuttingDown'
  /** The nodeId is bound to a key that the joiner does not have. */
  | 'notTheOwner'

/** The notices that system messages deliver reliably. */
export const NOTICES = [
  /** The sender starts or stops a death watch on the receiver. */
  'watch',
  'unwatch',
  /** The sender is exiting gracefully. Sent to its watchers. */
  'ended',
  /** The receiver is down, or is asked to leave. */
  'down',
  'leave',
] as const
export type Notice = (typeof NOTICES)[number]

/** What a joiner sends about itself, besides its identity. */
export interface JoinRequest {
  readonly roles: readonly string[]
  readonly appVersion: string
  readonly site?: Site | undefined
  readonly hasDisk?: boolean | undefined
  readonly unknownLabels?: readonly string[] | undefined
  readonly knowsQuorumSteps?: true | undefined
  /** Digest of the joiner's `configuration`, or undefined to be admitted despite differences. */
  readonly configuration: Digest | undefined
  /** Undefined if the joiner has no key. */
  readonly proof: IdentityProof | undefined
}

/** Proves that a joiner has the key to which its nodeId is bound. The I/O layer verifies it. */
export interface IdentityProof {
  readonly publicKey: Uint8Array
  /** Signs the identity and address of this incarnation. */
  readonly signature: Uint8Array
}

/** 64 bits as two unsigned halves. */
export interface Digest {
  readonly high: number
  readonly low: number
}

/** A member's description of its cluster, sent to a joiner or to a member of another cluster. */
export interface ClusterCard {
  readonly lineage?: Lineage | undefined
  /** Digest of the settings that all members must share. */
  readonly configuration?: Digest | undefined
  /** The leader's address, or undefined if the sender is the leader. */
  readonly leader?: Address | undefined
  /** The reachable members (`merge/cluster-merge.ts`). */
  readonly members?: readonly MemberKey[] | undefined
  /** The cluster prepares to shut down, and admits no node. */
  readonly isShuttingDown?: boolean | undefined
}

/** 32-bit hashes of a member's nodeId and address. */
export interface MemberKey {
  readonly nodeId: number
  readonly address: number
}

/** A member of the cluster. */
export interface Member extends UniqueAddress, Site {
  readonly roles: readonly string[]
  readonly appVersion: string
  readonly status: MemberStatus
  /** The order in which members came up, from 1; the oldest has the lowest. 0 if it was never up. */
  readonly upNumber: number
  /** The key-value pairs that the member publishes about itself. It can change them at any time. */
  readonly metadata: Readonly<Record<string, string>>
  /** Increases with every change of `metadata`. 0 if it was never set. */
  readonly metadataVersion: number
  /** This node's verdict, aggregated from the member's observers. It is independent of `status`. */
  readonly reachability: RowStatus
}

/** A member that blocks convergence. */
export interface Blocker extends UniqueAddress {
  /**
   * Why it blocks convergence:
   * - `unreachable`: it must become reachable or be downed.
   * - `stalled`: its event loop is blocked, or its process is frozen.
   * - `unseen`: it has not acknowledged the leader's latest state.
   * - `unconfirmed`: the roll call has not shown that it is alive.
   */
  readonly reason: 'unreachable' | 'stalled' | 'unseen' | 'unconfirmed'
}

/** Why a death watch fired. `ended` means that the node announced its own exit. */
export type TerminationCause = 'ended' | 'left' | 'downed' | 'failed'

export type QuarantineCause = 'removedAfterDown' | 'deathWatch' | 'operator'

export interface QuarantinedNode extends UniqueAddress {
  readonly reason: QuarantineCause
}

/**
 * A contact in another cluster of the same name, and the outcome of meeting it. See the `otherCluster` event.
 */
export interface OtherCluster extends UniqueAddress {
  /** The identity of that cluster. Absent if its members do not report it. */
  readonly lineage: Lineage | undefined
  /** Which cluster yields in the merge: this one, the other one, or neither. */
  readonly outcome: 'yields' | 'waits' | 'stays'
  /** The reason, and the remedy if action is needed. */
  readonly why: string
}

/** An immutable snapshot of the cluster as one node sees it. */
export interface ClusterState {
  readonly cluster: string
  readonly self: Member
  /** All members that have not been removed, ordered by address. */
  readonly members: readonly Member[]
  /** Members that cannot be reached now; they are still members. */
  readonly unreachable: readonly Member[]
  /** Members whose event loop is blocked, or whose process is frozen within `heartbeat.freezeToleranceMs`. */
  readonly stalled: readonly Member[]
  readonly leader: Member | undefined
  /** For each role, the leader among the members that have it. */
  readonly roleLeaders: Readonly<Record<string, Member>>
  /** False until the first member is up. Joiners wait for `minMembers` and `minMembersByRole` until then. */
  readonly formed: boolean
  /**
   * Progress of a cluster shutdown. `preparing`: joins and promotions have stopped. `ready`: all members
   * know, and may leave.
   */
  readonly shutdown: 'none' | 'preparing' | 'ready'
  /**
   * True if this node must suspend its work: after a pause or without a quorum, it may have been removed
   * without knowing it.
   */
  readonly fenced: boolean
  readonly converged: boolean
  /** The members that block convergence, and why. Empty when converged. */
  readonly blockers: readonly Blocker[]
  readonly quarantined: readonly QuarantinedNode[]
  /** Other clusters of the same name, listed by the members that this node is in contact with. */
  readonly otherClusters: readonly OtherCluster[]
  /**
   * The other data centres, ordered by name. All other fields describe the local one. Absent if this node has
   * no data centre.
   */
  readonly dataCenters?: readonly DataCenter[]
}

export const DOWNING_DECISIONS = [
  'downNothing',
  /** Down the other side. */
  'downUnreachable',
  /** Down this side. */
  'downReachable',
  'downAll',
  /** Down the members that only some can reach, and apply the strategy to the rest. */
  'downIndirectlyConnected',
  /** Replaces that decision if this side lacks the lease or a quorum: down those members and this side. */
  'reverseDownIndirectlyConnected',
] as const
export type DowningDecision = (typeof DOWNING_DECISIONS)[number]

/** The facts on which a strategy based its decision. */
export type DowningEvidence = Readonly<Record<string, number | string | boolean | readonly string[]>>

export type TerminationReason =
  /** The node left gracefully. */
  | 'left'
  /** An operator or a strategy downed the node. */
  | 'downed'
  /** A member has quarantined this incarnation. */
  | 'quarantined'
  /** No seed admitted the node in time. */
  | 'joinTimeout'
  /** A member refused this incarnation. */
  | 'joinRefused'
  /** The cluster yielded to another of the same name. The node can join that one as a new incarnation. */
  | 'yielded'

/** Membership events, published in the order in which this node learned of them. */
export type ClusterEvent =
  | {
      readonly type: 'memberJoined' | 'memberWeaklyUp' | 'memberUp' | 'memberLeft' | 'memberExited'
      readonly member: Member
    }
  | { readonly type: 'memberDowned'; readonly member: Member; readonly reason: DownReason }
  | {
      readonly type: 'memberRemoved'
      readonly member: Member
      readonly cause: RemovalCause
      /** What downed the member. Present only if it was downed. */
      readonly reason?: DownReason
      /**
       * How long to wait before restarting the member's work elsewhere, since it may still be running.
       * Present only if it was downed, or became unreachable while leaving.
       */
      readonly downRemovalMarginMs?: number
    }
  /** Reachability changed; membership did not. Members that change together share one event. */
  | {
      readonly type: 'unreachable'
      readonly members: readonly Member[]
      /** The nodeIds of up to five members that have reported them. */
      readonly observers?: readonly string[]
    }
  | { readonly type: 'reachable' | 'stalled' | 'recovered'; readonly members: readonly Member[] }
  /** A link between two members failed or recovered, while both are reachable through others. */
  | { readonly type: 'linkDegraded' | 'linkRestored'; readonly observer: Member; readonly subject: Member }
  | ZoneEvent
  | DataCenterEvent
  | { readonly type: 'leaderChanged'; readonly leader: Member | undefined }
  | { readonly type: 'roleLeaderChanged'; readonly role: string; readonly leader: Member | undefined }
  | { readonly type: 'metadataChanged'; readonly member: Member }
  /** A broadcast from any member, including this node. Each is delivered at most once. */
  | { readonly type: 'broadcast'; readonly from: Member; readonly name: string; readonly bytes: Uint8Array }
  /** Some broadcasts of this member expired before they reached this node. */
  | { readonly type: 'broadcastsMissed'; readonly from: Member; readonly count: number }
  | { readonly type: 'shutdownPreparing' | 'shutdownReady' }
  /**
   * This node met a member of another cluster of the same name. The `outcome` is:
   * - `yields`: this cluster yields, and its members join the other.
   * - `waits`: the other cluster is expected to yield.
   * - `stays`: neither yields, and `why` says what an operator can do.
   */
  | {
      readonly type: 'otherCluster'
      readonly by: UniqueAddress
      readonly lineage: OtherCluster['lineage']
      readonly outcome: OtherCluster['outcome']
      readonly why: string
    }
  /**
   * This node cannot form a cluster because too few of its peers answer. Published after 1 s and then every
   * 10 s. `foundsInMs` is undefined if it never forms one without them.
   */
  | {
      readonly type: 'foundingWaits'
      readonly heard: readonly Address[]
      readonly missing: readonly Address[]
      readonly foundsInMs: number | undefined
    }
  /**
   * This node formed a cluster, for the reason in `why`. `returning` lists the nodeIds of an earlier
   * cluster's members that wait to join, and `newestUid` is the highest of their uids.
   */
  | {
      readonly type: 'clusterFounded'
      readonly why: string
      readonly returning?: readonly string[]
      readonly newestUid?: Uid
    }
  | { readonly type: 'convergenceReached' }
  | { readonly type: 'convergenceBlocked'; readonly by: readonly Blocker[] }
  | {
      readonly type: 'downingDecision'
      readonly strategy: string
      readonly decision: DowningDecision
      readonly down: readonly Member[]
      readonly evidence: DowningEvidence
    }
  /** A risk to the next downing decision. Published when the warning changes. */
  | { readonly type: 'downingWarning'; readonly strategy: string; readonly warning: string }
  | { readonly type: 'quarantined'; readonly node: QuarantinedNode }
  /**
   * A death watch fired. The cause `failed` means that the node was unreachable for the watch's
   * `failAfterMs`.
   */
  | { readonly type: 'terminated'; readonly node: UniqueAddress; readonly cause: TerminationCause }
  | { readonly type: 'thisNodeQuarantined'; readonly by: UniqueAddress; readonly reason: QuarantineCause }
  /** This node refused a joiner. */
  | { readonly type: 'joinRejected'; readonly node: UniqueAddress; readonly reason: JoinRefusal }
  /** This process was paused for `gapMs`. The time was not counted against any peer. */
  | { readonly type: 'selfPaused'; readonly gapMs: number }
  /**
   * This node suspends its work until its membership is confirmed. It was paused for `gapMs` (`stoodStill`),
   * or lacked a quorum for that long (`tooFew`). A leaving node reacts sooner.
   */
  | { readonly type: 'selfFenced'; readonly gapMs: number; readonly cause?: 'stoodStill' | 'tooFew' }
  | { readonly type: 'selfConfirmed' }
  /** This node was admitted despite different settings. `here` and `there` list them as `key=value`. */
  | {
      readonly type: 'configurationDiffers'
      readonly by: UniqueAddress
      readonly here: readonly string[]
      readonly there: readonly string[]
    }
  /** This node ignored a message that the protocol does not allow from that peer. */
  | { readonly type: 'messageDropped'; readonly from: Uid; readonly reason: DropReason }

export type DropReason =
  | 'notMember'
  | 'removedIncarnation'
  | 'unexpected'
  | 'malformed'
  | 'staleSession'
  | 'senderDown'

export type { Address, Uid, UniqueAddress }

/**
 * An incarnation's relation to this cluster. `member`: it is or was one. `forgotten`: it is too old to tell.
 * `stranger`: it is unknown.
 */
export type Affiliation = 'member' | 'forgotten' | 'stranger'

/** Another host's wall-clock time, encoded as a uid, and the local monotonic time at which it arrived. */
export interface ReportedDate {
  readonly date: Uid
  readonly atMs: number
}

/** F5: what a member sends to show which deployment it belongs to. */
export interface IdentityEvidence {
  /** The sender has proof already that the receiver belongs to the same deployment. */
  readonly isVouched: boolean
  /** Its configured seeds, as `host:port`. */
  readonly seeds: readonly string[]
  /** Some incarnations that it has known as members. */
  readonly incarnations: readonly Uid[]
}

/** F5: an incarnation that discovery vouches for. Its successor at that address may be unrelated. */
export type DiscoveredNode = Pick<UniqueAddress, 'uid' | 'address'>

/** What discovery contributes to founding: addresses and preconditions. */
export interface Discovered {
  /** The other nodes that answer as non-members and may found a cluster. */
  readonly candidates: readonly Address[]
  /** The candidates, and the members that contact points have named. */
  readonly incarnations: readonly DiscoveredNode[]
  /** `newClusterEnabled` is set, and the waits for `stableMarginMs` and for the first probes (F2) are over. */
  readonly isStable: boolean
  /** F3: this node has the lowest address that it knows, and waits for `stableMarginMs`. */
  readonly isCandidate: boolean
  /** `requiredContactPoints` and `contactAllPoints` are satisfied. This takes the place of "most" in F2. */
  readonly isComplete: boolean
  /** F4: a contact point rejects this node's token, or has a certificate that is not trusted. */
  readonly isRejected: boolean
  readonly stableMarginMs: number
}
