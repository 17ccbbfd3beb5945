/** The public events of a node: those of the membership core and those of the runtime. */

import type { Address, Uid, UniqueAddress } from '../../base/address.js'
import type { ClusterEvent, ClusterState, Member, TerminationReason } from '../../membership/model/model.js'
import type { MessagingEvent } from '../../messaging/endpoint.js'
import type { DetectionTargets } from '../../transport/detectors/quality/configurator.js'
import type {
  BadInputReason,
  CertificateFault,
  RefusalReason,
  SecretMismatch,
  TransportEvent,
  TransportKind,
} from '../../transport/transport.js'
import type { AuthorityWait } from '../diagnostics/authority-facts.js'

/** Why a node stopped. The reason is `closed` after a call to `close()`. */
export interface Closed {
  readonly reason: TerminationReason | 'closed'
  /** A human-readable description of the cause. */
  readonly detail: string
  /**
   * The units whose latest state a graceful shutdown could not save or replicate in time. Keep this node's
   * `dataDir`. If there are any, the reason is `closed` instead of `left`.
   */
  readonly unitsAtRisk?: readonly string[]
  /**
   * The topics whose handlers, subscribers or loops a graceful shutdown did not see finish, and `beforeExit`
   * for such a task. At most 64 names. They do not change the reason.
   */
  readonly cutOff?: readonly string[]
}

/**
 * Identifies a snapshot. The fencing token `fence` increases with each owner, `version` with each snapshot.
 */
export interface SnapshotMeta {
  readonly fence: number
  readonly version: number
}

/**
 * Why a unit stopped on this node.
 * - `handedOver`: it moved to another node gracefully.
 * - `fenced`: another node had already taken it over.
 * - `withdrawn`: the application stopped hosting it.
 */
export type UnitStopReason = 'handedOver' | 'fenced' | 'withdrawn' | 'failed' | 'closed'

export type ShellEvent =
  | ClusterEvent
  /** The node is listening and starts to join. */
  | { readonly type: 'listening'; readonly self: UniqueAddress; readonly transport: TransportKind }
  /** The management server is listening at `url`. */
  | { readonly type: 'managementListening'; readonly url: string; readonly host: string }
  /**
   * This node can neither join nor form a cluster through its contact points yet. Emitted when the reason
   * changes.
   */
  | { readonly type: 'bootstrapWaiting'; readonly waitsFor: string; readonly why: string }
  /** Bootstrap has finished: this node founds a cluster, or joins one through these members. */
  | {
      readonly type: 'bootstrapDecided'
      readonly decision: 'found' | 'join'
      readonly seeds: readonly Address[]
    }
  /**
   * This node is admitted, but no member comes up until the minimum size is reached. `missingByRole` counts
   * the members that `minMembersByRole` still requires. Repeated every 10 s.
   */
  | {
      readonly type: 'formingWaits'
      readonly present: number
      readonly minMembers: number
      readonly missingByRole: Readonly<Record<string, number>>
    }
  /**
   * The native addon could not be loaded. The `net` transport detects failures later and cannot report
   * stalls.
   */
  | {
      readonly type: 'transportFallback'
      readonly from: 'native'
      readonly to: 'net'
      readonly reason: string
    }
  /** A connection attempt failed. The node retries after `retryInMs`. */
  | {
      readonly type: 'gated'
      readonly address: Address
      readonly reason: Extract<TransportEvent, { type: 'gated' }>['reason']
      readonly attempts: number
      readonly retryInMs: number
      /** The error code, if the lookup of the host name failed. `ETIMEOUT` if it has not answered. */
      readonly lookupFailure?: string
    }
  /**
   * A peer refused the handshake. `isUnproven` is set if it did not prove that it knows the cluster secret.
   */
  | {
      readonly type: 'refused'
      readonly address: Address
      readonly by: Uid
      readonly reason: RefusalReason
      readonly isUnproven?: true
      /** With `unauthenticated`: the fault of this node's own certificate, if any. */
      readonly ownCertificate?: CertificateFault
    }
  /**
   * This node closed a connection because of invalid input. Membership is unaffected. If two nodes share no
   * secret, both emit this event: `node` is the identity that the peer claims, and `secrets` says which side
   * has a secret.
   */
  | {
      readonly type: 'connectionRejected'
      readonly remote: string
      readonly reason: BadInputReason
      /** The peer sent an HTTP request, such as a health check. */
      readonly isHttp?: true
      readonly node?: UniqueAddress
      readonly secrets?: SecretMismatch
      /** With `unauthenticated`: why the peer's certificate was rejected. */
      readonly certificate?: CertificateFault
      /** With `unauthenticated`: the fault of this node's own certificate, if any. */
      readonly ownCertificate?: CertificateFault
    }
  /**
   * The certificate of this node or its management server is unusable, or `expiring`: in the last tenth of its
   * lifetime. Emitted once per certificate and fault. `validUntil` is in ISO 8601.
   */
  | {
      readonly type: 'certificateFault'
      readonly of: 'node' | 'management'
      readonly fault: 'expiring' | 'expired' | 'notYetValid' | 'wrongName' | 'unknownAuthority'
      readonly validUntil: string
      readonly message: string
    }
  /** Undelivered messages, failed handlers and rejected data connections. */
  | MessagingEvent
  /**
   * The measured network cannot meet the `detection` targets. For each target, `nearest` gives the value that
   * would be feasible if the others stayed unchanged.
   */
  | {
      readonly type: 'detectionInfeasible'
      readonly targets: DetectionTargets
      readonly nearest: Partial<DetectionTargets>
      /** The current detection time for a silent crash, in milliseconds. */
      readonly detectsWithinMs: number
    }
  /** The `detection` targets can be met again. */
  | { readonly type: 'detectionFeasible'; readonly targets: DetectionTargets }
  /** Member `by` rejected a node whose `nodeId` is bound to another `nodeSecret`. Every member emits this. */
  | { readonly type: 'impostorRefused'; readonly node: UniqueAddress; readonly by: UniqueAddress }
  /**
   * A file in `dataDir` is corrupt or cannot be written. `path` is `snapshots` for a fault of the external
   * snapshot store, and `arbiter` if this node lacks its arbiter.
   * `setAside` names the file that preserves the corrupt data.
   */
  | {
      readonly type: 'storageFault'
      readonly path: string
      readonly fault: string
      readonly setAside: string | undefined
    }
  /**
   * Disk space under `dataDir` or file descriptors are running low. Emitted again when the resource is
   * exhausted. `why` includes the remedy.
   */
  | {
      readonly type: 'shortage'
      readonly resource: 'disk' | 'descriptors'
      readonly isExhausted: boolean
      readonly why: string
    }
  /** The resource is available again. */
  | { readonly type: 'shortageOver'; readonly resource: 'disk' | 'descriptors' }
  /**
   * Two owners wrote snapshots of one unit concurrently. The unit uses `kept`; `other` remains for
   * inspection.
   */
  | {
      readonly type: 'snapshotConflict'
      readonly unit: string
      readonly kept: SnapshotMeta
      readonly other: SnapshotMeta
    }
  /**
   * A unit is due to start here, but the holders of its latest snapshot (`last` or newer) are unreachable, or
   * their data is damaged. `found` is the newest snapshot available. If `isAccepted` is true, the unit starts from it (see
   * `acceptOlderSnapshots`). Otherwise it waits.
   */
  | {
      readonly type: 'snapshotMissing'
      readonly unit: string
      readonly last: SnapshotMeta
      /** The node IDs of the members that hold the latest snapshot. */
      readonly at: readonly string[]
      readonly found: SnapshotMeta | undefined
      readonly isAccepted: boolean
    }
  /** Units, locks and elections have waited for 5 s, usually for a quorum. `why` includes the remedy. */
  | ({ readonly type: 'authorityWaits'; readonly why: string } & Omit<AuthorityWait, 'detail' | 'cause'>)
  /** The wait that `authorityWaits` reported is over. */
  | { readonly type: 'authorityRestored'; readonly waitedMs: number }
  /** This node, as coordinator, started a history. Exclusion is guaranteed only within one history. */
  | {
      readonly type: 'historyStarted'
      readonly history: string
      readonly reason: 'firstStart' | 'lostVoters' | 'override'
      readonly voters: number
    }
  /** This node lost its lease and aborts its units and locks. `superseded`: two histories have merged. */
  | { readonly type: 'leaseExpired'; readonly cause: 'expired' | 'superseded' }
  /** A unit started on this node, with the fencing token `fence`. */
  | { readonly type: 'unitStarted'; readonly unit: string; readonly fence: number }
  | { readonly type: 'unitStopped'; readonly unit: string; readonly reason: UnitStopReason }
  /** A unit threw an error. It is restarted with backoff. */
  | { readonly type: 'unitFailed'; readonly unit: string; readonly error: unknown }
  /**
   * A stored state has opened, but it lacked fields that a handler may have deleted, or a release may have renamed.
   * Emitted once per declared name and field.
   */
  | {
      readonly type: 'stateMismatch'
      readonly unit: string
      readonly reason: 'missing'
      readonly fields: readonly string[]
    }
  /**
   * This node's incarnation ended for `reason`. The node joins again after `delayMs` as incarnation `uid`,
   * and its member list is empty until `rejoined`. The reason `closed` means that the previous join failed.
   */
  | ({ readonly type: 'rejoining'; readonly uid: Uid; readonly delayMs: number } & Closed)
  /** This node is a member again. */
  | { readonly type: 'rejoined'; readonly self: Member }
  /** The node has stopped. No event follows. */
  | ({ readonly type: 'closed' } & Closed)

/** The name of an event, as it also appears in logs, counters (`events.<type>`) and the CLI. */
export type ShellEventType = ShellEvent['type']

/** The event of type `T`. Unlike `Extract`, this also works for types that share one shape. */
export type EventOf<T extends ShellEventType> = ShellEvent extends infer E
  ? E extends { readonly type: ShellEventType }
    ? T extends E['type']
      ? { readonly [Field in keyof E]: Field extends 'type' ? T : E[Field] }
      : never
    : never
  : never

/**
 * An item of `cluster.events()`. The iterator yields a snapshot of the state, then an event for each change.
 * After `rejoining` it yields another snapshot, for the new incarnation.
 */
export type StreamItem = { readonly type: 'snapshot'; readonly state: ClusterState } | ShellEvent

/**
 * A message on the diagnostics channel `skein:event`, which carries the events of all nodes in the process.
 */
export interface DiagnosticsMessage {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
  readonly event: ShellEvent
}
