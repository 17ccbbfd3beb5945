/**
 * The replicated state's entries and the words for them. Values only.
 *
 * Every entry is stamped `(origin, seq)` by whoever changed it and merges as a join-semilattice (`state.ts`), so
 * delivery order, loss and duplication cannot make two nodes disagree for good.
 */

import type { DataCenter, DataCenterEvent, DataCenterMessage } from '../data-centers/model.js'
import type { Address, Uid, UniqueAddress } from './address.js'
import type { Site } from './site.js'
import type { ZoneEvent } from './zones.js'

/** A member's life, in lattice order: a status only ever moves to the right. */
export const MEMBER_STATUSES = ['joining', 'weaklyUp', 'up', 'leaving', 'exiting', 'down', 'removed'] as const
export type MemberStatus = (typeof MEMBER_STATUSES)[number]

/** Why an incarnation was removed; `downed` quarantines it, `left` quarantines nobody. */
export const REMOVAL_CAUSES = ['none', 'left', 'downed'] as const
export type RemovalCause = (typeof REMOVAL_CAUSES)[number]

/** Who decided a `down`: a person, a downing strategy, or a newer incarnation of the same node. */
export const DOWN_REASONS = ['none', 'operator', 'strategy', 'replaced'] as const
export type DownReason = (typeof DOWN_REASONS)[number]

/** What an observer says of a subject; a subject without a row is reachable. */
export const ROW_STATUSES = ['reachable', 'stalled', 'unreachable'] as const
export type RowStatus = (typeof ROW_STATUSES)[number]

/** One incarnation's membership. `removed` entries are tombstones. */
export interface MemberEntry extends UniqueAddress {
  readonly roles: readonly string[]
  /** The application's own version, as its node was told; `''` when it was not. */
  readonly appVersion: string
  readonly site?: Site | undefined
  readonly status: MemberStatus
  /** Order of becoming up, from 1; 0 before. */
  readonly upNumber: number
  readonly cause: RemovalCause
  /** Of one that has left: `strategy` where it was let go without its last word. */
  readonly downReason: DownReason
  readonly origin: Uid
  readonly seq: number
}

export interface Row {
  readonly subject: Uid
  readonly status: Exclude<RowStatus, 'reachable'>
  /** Why the observer never listens to the subject again; `none` while it would. Tells the subject itself, too. */
  readonly quarantine: QuarantineCause | 'none'
}

/** All that one observer holds against others; written by the observer alone, replaced as a whole. */
export interface RowsEntry {
  readonly observer: Uid
  readonly seq: number
  /** The roll call that this observer's newest suspicion opened; 0 if none. */
  readonly rollCall: number
  readonly rows: readonly Row[]
}

/** What a node says of itself; written by that node alone. */
export interface PresenceEntry {
  readonly uid: Uid
  readonly seq: number
  /** The newest roll call this node has answered. */
  readonly rollCall: number
  /** The number of the epoch this node has cut as leader; 0 if none. */
  readonly cut: number
  /** The highest epoch this node knows and therefore reports: `(number, leader)`. A leader reports its own last: then all have. */
  readonly reportNumber: number
  readonly reportLeader: Uid
  /** Set by an exiting node that has finished its work. */
  readonly exitConfirmed: boolean
  /** Set and read only by 0.2.0. Later releases relay it. */
  readonly isVoteless?: true
  /** This node knows that the whole cluster is about to be shut down. */
  readonly shuttingDown: boolean
  /** Incarnations up to this one that are no members have been forgotten; see `ReplicatedState.floor`. */
  readonly floor: Uid
  /** Digest of the view in which this node reports. Undefined where it tells none, as nodes of 9bb8f11 and older do. */
  readonly view?: Digest | undefined
}

/** What a node tells of itself in its own words; written by that node alone, replaced as a whole. */
export interface MetadataEntry {
  readonly uid: Uid
  readonly seq: number
  readonly metadata: Metadata
}

/** Small, ordered by key. */
export type Metadata = readonly (readonly [key: string, value: string])[]

/** The newest broadcasts of one node, oldest first; written by that node alone, replaced as a whole. */
export interface BroadcastsEntry {
  readonly uid: Uid
  readonly seq: number
  /** How many this incarnation has made; the last of the list is the newest of them. */
  readonly sent: number
  readonly broadcasts: readonly Broadcast[]
}

export interface Broadcast {
  readonly name: string
  readonly bytes: Uint8Array
}

/** Highest sequence known of each origin. */
export type VersionVector = ReadonlyMap<Uid, number>

/** A set of changes in the order in which the sender learned them, and what knowing them amounts to. */
export interface Delta {
  readonly members: readonly MemberEntry[]
  readonly rows: readonly RowsEntry[]
  readonly presences: readonly PresenceEntry[]
  readonly metadata: readonly MetadataEntry[]
  readonly broadcasts: readonly BroadcastsEntry[]
  readonly vector: readonly (readonly [origin: Uid, seq: number])[]
  /** Members that all who count know to be up; a set that only grows. */
  readonly settled?: readonly Uid[] | undefined
  /** More of them, in shorthand (`shorthand.ts`). */
  readonly settledTo?: SettledTo | undefined
  /** Of the sender's cluster; undefined where nobody has told of one. */
  readonly lineage?: Lineage | undefined
  /** This cluster gives way to another of its name, which is found there. */
  readonly yieldsTo?: readonly Address[] | undefined
  /** Who has decided that. */
  readonly yieldsBy?: Uid | undefined
}

/** All living members that are up by a number no higher than this one, and a digest of who they are. */
export interface SettledTo {
  readonly upNumber: number
  readonly digest: Digest
}

/** Which cluster of its name this is, and how large it has been. */
export interface Lineage {
  /** How often it has begun anew by somebody's order. The higher one replaces the lower one as a whole. */
  readonly generation: number
  readonly founder: Uid
  /** The most members that were ever settled at once. Only rises. */
  readonly peak: number
}

export type JoinRefusal =
  /** The nodeId is held by a living member. */
  | 'duplicateNodeId'
  /** A newer incarnation of this nodeId is or was a member. */
  | 'olderIncarnation'
  /** This incarnation was removed; it can never be a member again. */
  | 'removedIncarnation'
  /** Another nodeId drew the same uid. */
  | 'uidCollision'
  /** A living member is reached at the joiner's advertised address. */
  | 'addressInUse'
  /** The cluster is at its bound of members. */
  | 'clusterFull'
  /** The newcomer is set up differently in what all members must share. */
  | 'incompatibleConfiguration'
  /** The whole cluster is being shut down. */
  | 'shuttingDown'
  /** The nodeId is bound to a key that the newcomer has not. */
  | 'notTheOwner'

/** What one node tells another reliably. */
export const NOTICES = [
  /** The sender wants to hear of the receiver's end; or no longer. */
  'watch',
  'unwatch',
  /** The sender ends in an orderly way; to those who watch it. */
  'ended',
  /** The receiver is down, or is asked to leave. */
  'down',
  'leave',
] as const
export type Notice = (typeof NOTICES)[number]

/** What a newcomer says of itself besides its identity. */
export interface JoinRequest {
  readonly roles: readonly string[]
  readonly appVersion: string
  readonly site?: Site | undefined
  /** Digest of the newcomer's `configuration`; undefined where it wants to be let in whatever the difference. */
  readonly configuration: Digest | undefined
  /** Undefined without a key. */
  readonly proof: IdentityProof | undefined
  /** Refused for its uid, it draws a higher one and asks again. Members of 9bb8f11 and older end instead. */
  readonly redraws?: boolean
}

/** Shows that a newcomer has the key that its nodeId is bound to. What is in it is for the shell to judge. */
export interface IdentityProof {
  readonly publicKey: Uint8Array
  /** Over the identity and address of this incarnation. */
  readonly signature: Uint8Array
}

/** 64 bits as two unsigned halves. */
export interface Digest {
  readonly high: number
  readonly low: number
}

/** Membership messages; they travel on control links between the two uids of the link. */
export type Message =
  /** Asks a seed whether it can let someone in. `isAboutToFound`: the sender founds a cluster in a moment, unless it hears of one. */
  | { readonly type: 'initJoin'; readonly isAboutToFound?: boolean }
  /** To outsiders only the founder is told, who tells clusters apart. */
  | ({
      readonly type: 'initJoinAck'
      readonly founder?: Uid | undefined
      readonly evidence?: IdentityEvidence | undefined
    } & ClusterCard)
  /** `named`: whom the sender, which is outside too, would have found the cluster; `NO_UID` for nobody. Undefined of 9bb8f11 and older. */
  | {
      readonly type: 'initJoinNack'
      readonly reason: 'notJoined' | 'closing'
      readonly named?: Uid | undefined
      /** The sender remembers its last cluster. */
      readonly remembers?: boolean | undefined
    }
  /** Asks to become a member. The sender's identity is that of the link. */
  | { readonly type: 'join'; readonly request: JoinRequest }
  /** Accepted; the whole state. `date`: a uid as the sender would draw it now. */
  | { readonly type: 'welcome'; readonly state: Delta; readonly date?: Uid }
  /**
   * `configuration`: of the refusing node, where the reason is a difference in it; else empty. `above`: the newcomer may come as an
   * incarnation with a higher uid than this one.
   */
  | {
      readonly type: 'joinRefused'
      readonly reason: JoinRefusal
      readonly configuration: readonly string[]
      readonly above?: Uid | undefined
    }
  /** Not yet: an older incarnation of this node is being verified or removed. Ask again. */
  | { readonly type: 'joinPending'; readonly reason: 'verifying' | 'replacing' }
  /** The sender wants to hear at once of everything new at the receiver, or no longer. */
  | { readonly type: 'follow' }
  | { readonly type: 'unfollow' }
  /** What the receiver may lack. `answers` a vector: it is all that the receiver lacks, whatever else it was told. */
  | { readonly type: 'gossip'; readonly delta: Delta; readonly answers?: boolean | undefined }
  /** What the sender knows; asks for the rest. `reply`: send yours in return. */
  | {
      readonly type: 'vector'
      readonly vector: readonly (readonly [origin: Uid, seq: number])[]
      /** The sender has forgotten what is not in its vector up to here. */
      readonly floor: Uid
      readonly reply: boolean
      /** The sender takes no gossip before the answer to this one, which must come even if there is nothing to tell. */
      readonly insists?: boolean | undefined
    }
  /** A 64-bit digest of what the sender knows, as two unsigned 32-bit halves. */
  | {
      readonly type: 'digest'
      readonly high: number
      readonly low: number
      /** The number of a question: is the sender still a member? */
      readonly asks?: number | undefined
      /** The question to which this says yes; the receiver has been told all that the sender knows. */
      readonly answers?: number | undefined
    }
  /** These members know the epoch that `leader` has cut under this number; on its way to the leader. */
  | {
      readonly type: 'report'
      readonly number: number
      readonly leader: Uid
      readonly members: readonly Uid[]
      /** The view in which they all report; undefined as in `PresenceEntry`. */
      readonly view?: Digest | undefined
    }
  /** Delivered once and in order, or the sender quarantines the receiver. `number` counts from 1 between two incarnations. */
  | { readonly type: 'system'; readonly number: number; readonly notice: Notice }
  /** All system messages up to `number` have arrived. */
  | { readonly type: 'systemAck'; readonly number: number }
  | DataCenterMessage

export type MessageType = Message['type']

/** What a member tells an outsider, or a member of another cluster, of its own. */
export interface ClusterCard {
  readonly lineage?: Lineage | undefined
  /** Digest of what all members must share. */
  readonly configuration?: Digest | undefined
  /** Where its leader is found; undefined where that is the sender. */
  readonly leader?: Address | undefined
}

/** A member as users see it. */
export interface Member extends UniqueAddress, Site {
  readonly roles: readonly string[]
  readonly appVersion: string
  readonly status: MemberStatus
  /** Order of becoming up, from 1; 0 before. The lowest among the members is the oldest. */
  readonly upNumber: number
  /** What the node tells of itself; live. */
  readonly metadata: Readonly<Record<string, string>>
  /** Rises with every change of `metadata`; 0 while there was none. */
  readonly metadataVersion: number
  /** How it is reached from here, by the aggregate of all observers: a second state, never derived from `status`. */
  readonly reachability: RowStatus
}

export interface Blocker extends UniqueAddress {
  /** `unreachable`: must be reachable or down. `stalled`: its loop does not turn. `unseen`: has not reported the epoch. `unconfirmed`: the roll call has not heard it. */
  readonly reason: 'unreachable' | 'stalled' | 'unseen' | 'unconfirmed'
}

/** Why a death watch fired. `ended`: the node said so itself, on its way out. */
export type TerminationCause = 'ended' | 'left' | 'downed' | 'failed'

export type QuarantineCause = 'removedAfterDown' | 'reliableDeliveryFailed' | 'deathWatch' | 'operator'

export interface QuarantinedNode extends UniqueAddress {
  readonly reason: QuarantineCause
}

/** A member of another cluster of this name that this node is in contact with, and what comes of it; see the event `otherCluster`. */
export interface OtherCluster extends UniqueAddress {
  readonly lineage: Lineage | undefined
  readonly outcome: 'yields' | 'waits' | 'stays'
  readonly why: string
}

/** An immutable picture of the cluster as one node sees it. */
export interface ClusterState {
  readonly cluster: string
  readonly self: Member
  /** Ordered by address. Tombstones are not members. */
  readonly members: readonly Member[]
  /** Members that cannot be reached now; they are still members. */
  readonly unreachable: readonly Member[]
  /** Members whose process answers and whose JavaScript loop does not turn. */
  readonly stalled: readonly Member[]
  readonly leader: Member | undefined
  /** Of each role the member that would lead if only those with the role existed. */
  readonly roleLeaders: Readonly<Record<string, Member>>
  /** False until the first member has come up: newcomers wait for as many members as the settings ask for. */
  readonly formed: boolean
  /** `preparing`: no joins and no promotions any more. `ready`: every member knows it; all may leave. */
  readonly shutdown: 'none' | 'preparing' | 'ready'
  /** This node may have been removed without knowing it, since it stood still or reaches too few: its work must wait. */
  readonly fenced: boolean
  readonly converged: boolean
  /** Who stands in the way of convergence, and why; empty when converged. */
  readonly blockers: readonly Blocker[]
  readonly quarantined: readonly QuarantinedNode[]
  /** Other clusters of this name, by the members through which they are in contact. */
  readonly otherClusters: readonly OtherCluster[]
  /** The other data centres, ordered by name; all else in this state is of the own one. Absent where this node is in none. */
  readonly dataCenters?: readonly DataCenter[]
}

export const DOWNING_DECISIONS = [
  'downNothing',
  /** The other side. */
  'downUnreachable',
  /** This side. */
  'downReachable',
  'downAll',
  /** Members that some cannot reach and others can, and whoever the strategy downs of the rest. */
  'downIndirectlyConnected',
  /** The same without the lease that it takes: those members, and this side. */
  'reverseDownIndirectlyConnected',
] as const
export type DowningDecision = (typeof DOWNING_DECISIONS)[number]

/** What a strategy saw and counted; the same on every side of a cut. */
export type DowningEvidence = Readonly<Record<string, number | string | boolean | readonly string[]>>

export type TerminationReason =
  /** Left gracefully. */
  | 'left'
  /** Found itself down, by a person or a strategy. */
  | 'downed'
  /** A member has quarantined this incarnation. */
  | 'quarantined'
  /** No seed let this node in in time. */
  | 'joinTimeout'
  /** A seed refused this node for good. */
  | 'joinRefused'
  /** This cluster has given way to another one of its name, which the node can join as a new incarnation. */
  | 'yielded'

/** Everything that happens, in the order in which this node learned it. */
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
      /** Only where it was downed: by whom. */
      readonly reason?: DownReason
      /** Only where it was downed, or fell silent while it left: how long to wait before replacing what ran there, for it may not know yet. */
      readonly downRemovalMarginMs?: number
    }
  /** Reachability, never membership. All that changed at once is one event. */
  | {
      readonly type: 'unreachable' | 'reachable' | 'stalled' | 'recovered'
      readonly members: readonly Member[]
    }
  /** A link is bad though both its ends are reachable through others. */
  | { readonly type: 'linkDegraded' | 'linkRestored'; readonly observer: Member; readonly subject: Member }
  | ZoneEvent
  | DataCenterEvent
  | { readonly type: 'leaderChanged'; readonly leader: Member | undefined }
  | { readonly type: 'roleLeaderChanged'; readonly role: string; readonly leader: Member | undefined }
  | { readonly type: 'metadataChanged'; readonly member: Member }
  /** A broadcast of a member, this node included; each one arrives once. */
  | { readonly type: 'broadcast'; readonly from: Member; readonly name: string; readonly bytes: Uint8Array }
  /** Broadcasts of this member that were replaced by newer ones before they came here. */
  | { readonly type: 'broadcastsMissed'; readonly from: Member; readonly count: number }
  | { readonly type: 'shutdownPreparing' | 'shutdownReady' }
  /**
   * A member of another cluster of this name was met. `yields`: this cluster gives way, and its members join the other. `waits`: the other
   * one is expected to. `stays`: nothing is done, and `why` says what an operator can do.
   */
  | {
      readonly type: 'otherCluster'
      readonly by: UniqueAddress
      readonly lineage: OtherCluster['lineage']
      readonly outcome: OtherCluster['outcome']
      readonly why: string
    }
  /**
   * This node would found a cluster, and too few of those that decide on it with it are heard. Told at once, and every ten seconds. `foundsInMs`:
   * undefined where it never founds without them.
   */
  | {
      readonly type: 'foundingWaits'
      readonly heard: readonly Address[]
      readonly missing: readonly Address[]
      readonly foundsInMs: number | undefined
      /** Never set since 0.3.0, in which every former member may found a cluster. */
      readonly hasVote?: false
    }
  /** This node has founded a cluster. `why` is a sentence. `returning`: the nodeIds of members of an earlier one that wait to join; `newestUid`: the highest of their uids. */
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
  /** What the next decision would go wrong by; told when it changes. */
  | { readonly type: 'downingWarning'; readonly strategy: string; readonly warning: string }
  | { readonly type: 'quarantined'; readonly node: QuarantinedNode }
  /** A node that is watched from here has ended. `failed`: it was unreachable for as long as the watch allows. */
  | { readonly type: 'terminated'; readonly node: UniqueAddress; readonly cause: TerminationCause }
  | { readonly type: 'thisNodeQuarantined'; readonly by: UniqueAddress; readonly reason: QuarantineCause }
  /** A newcomer was not let in. */
  | { readonly type: 'joinRejected'; readonly node: UniqueAddress; readonly reason: JoinRefusal }
  /** This process was not scheduled for `gapMs`; nobody was charged for it. */
  | { readonly type: 'selfPaused'; readonly gapMs: number }
  /** This node stood still for `gapMs`, or has reached too few members for so long, which is soon while it leaves: it holds its work until it is known to be a member still. */
  | { readonly type: 'selfFenced'; readonly gapMs: number; readonly cause?: 'stoodStill' | 'tooFew' }
  | { readonly type: 'selfConfirmed' }
  /** This node was let in although it is set up differently: `key=value`, here and there. */
  | {
      readonly type: 'configurationDiffers'
      readonly by: UniqueAddress
      readonly here: readonly string[]
      readonly there: readonly string[]
    }
  /** A peer sent something this protocol does not allow from it; nothing changed. */
  | { readonly type: 'messageDropped'; readonly from: Uid; readonly reason: DropReason }

export type DropReason =
  | 'notMember'
  | 'removedIncarnation'
  | 'unexpected'
  | 'malformed'
  | 'staleSession'
  | 'senderDown'

export type { Address, Uid, UniqueAddress }

/** Of an incarnation with this cluster. `member`: it is or was one. `forgotten`: it is too old to tell. */
export type Affiliation = 'member' | 'forgotten' | 'stranger'

/** The date of another host, as a uid that is drawn there, and when it was heard. */
export interface ToldDate {
  readonly date: Uid
  readonly atMs: number
}

/** F5: what a member sends to show which deployment it belongs to. Absent from 0.2.0 and older. */
export interface IdentityEvidence {
  /** The sender has proof already that the receiver belongs to the same deployment. */
  readonly isVouched: boolean
  /** Its configured seeds, as `host:port`. */
  readonly seeds: readonly string[]
  /** Some incarnations that it has known as members. */
  readonly incarnations: readonly Uid[]
}

/** What discovery contributes to founding: addresses and preconditions. */
export interface Discovered {
  /** The other nodes that answer as non-members and may found a cluster. */
  readonly candidates: readonly Address[]
  /** `newClusterEnabled` is set, and lookups have given the same result for `stableMarginMs`. */
  readonly isStable: boolean
  /** F3: this node has the lowest address that it knows, and waits for `stableMarginMs`. */
  readonly isCandidate: boolean
  /** `requiredContactPoints` and `contactAllPoints` are satisfied. This takes the place of "most" in F2. */
  readonly isComplete: boolean
  /** F4: a contact point rejects this node's token, or has a certificate that is not trusted. */
  readonly isRejected: boolean
  readonly stableMarginMs: number
}
