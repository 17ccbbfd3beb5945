/** What a node tells its users: the core's events, and those of the shell around it. */
import type { Address, Uid, UniqueAddress } from '../../core/model/address.js'
import type { ClusterEvent, ClusterState, Member, TerminationReason } from '../../core/model/model.js'
import type { DetectionTargets } from '../../detectors/quality/configurator.js'
import type { MessagingEvent } from '../../messaging/endpoint.js'
import type {
  BadInputReason,
  CertificateFault,
  RefusalReason,
  SecretMismatch,
  TransportEvent,
  TransportKind,
} from '../../transport/transport.js'

/** How a node ended. `closed`: by `close()`. */
export interface Closed {
  readonly reason: TerminationReason | 'closed'
  /** What led to it, for people. */
  readonly detail: string
}

/** Which snapshot of a unit: `fence` rises with every owner, `version` with every snapshot. */
export interface SnapshotMark {
  readonly fence: number
  readonly version: number
}

/** `handedOver`: another node has it now. `fenced`: another node had taken it over. `withdrawn`: by this node's user. */
export type UnitStopReason = 'handedOver' | 'fenced' | 'withdrawn' | 'failed' | 'closed'

export type ShellEvent =
  | ClusterEvent
  /** The listener is bound; joining begins. */
  | { readonly type: 'listening'; readonly self: UniqueAddress; readonly transport: TransportKind }
  /** The management server of this node answers at `url`. */
  | { readonly type: 'managementListening'; readonly url: string; readonly host: string }
  /** The contact points allow this node neither to join a cluster nor to found one yet; told when the reason changes. */
  | { readonly type: 'bootstrapWaiting'; readonly waitsFor: string; readonly why: string }
  /** The bootstrap is over: this node founds a cluster, or joins one through these members. */
  | {
      readonly type: 'bootstrapDecided'
      readonly decision: 'found' | 'join'
      readonly seeds: readonly Address[]
    }
  /** This node was let in, and nobody is up until the first members are enough. `missingByRole`: how many more of each role `minMembersByRole` asks for. Repeated every 10 s. */
  | {
      readonly type: 'formingWaits'
      readonly present: number
      readonly minMembers: number
      readonly missingByRole: Readonly<Record<string, number>>
    }
  /** `auto` found no native binary: `net` serves, with wider thresholds and no stall reports. */
  | {
      readonly type: 'transportFallback'
      readonly from: 'native'
      readonly to: 'net'
      readonly reason: string
    }
  /** A dial failed; the next one follows by itself. Not quarantine: that never ends. */
  | {
      readonly type: 'gated'
      readonly address: Address
      readonly reason: Extract<TransportEvent, { type: 'gated' }>['reason']
      readonly attempts: number
      readonly retryInMs: number
    }
  /** A peer refused our hello. `isUnproven`: this node has a secret, and the peer did not prove to know it. */
  | {
      readonly type: 'refused'
      readonly address: Address
      readonly by: Uid
      readonly reason: RefusalReason
      readonly isUnproven?: true
      /** Of `unauthenticated`: what this node finds wrong with its own certificate. */
      readonly ownCertificate?: CertificateFault
    }
  /**
   * A connection was closed because of what it sent; nothing else changed. Where two nodes share no secret both are told: `node` is the other one,
   * as it names itself, and `secrets` says who has some.
   */
  | {
      readonly type: 'connectionRejected'
      readonly remote: string
      readonly reason: BadInputReason
      readonly node?: UniqueAddress
      readonly secrets?: SecretMismatch
      /** Of `unauthenticated`: what the peer's certificate is refused for. */
      readonly certificate?: CertificateFault
      /** Of `unauthenticated`: what this node finds wrong with its own certificate. */
      readonly ownCertificate?: CertificateFault
    }
  /** Messages that were not delivered, handlers that threw, lanes that were closed. */
  | MessagingEvent
  /** The targets of option `detection` are out of reach on this network, as measured; `nearest` says for each what it would have to be alone. */
  | {
      readonly type: 'detectionInfeasible'
      readonly targets: DetectionTargets
      readonly nearest: Partial<DetectionTargets>
      /** What a silent crash takes to be reported meanwhile, in milliseconds. */
      readonly detectsWithinMs: number
    }
  /** They are within reach again. */
  | { readonly type: 'detectionFeasible'; readonly targets: DetectionTargets }
  /** Somebody asked `by` to join under a nodeId that is bound to the secret of another node, and was refused. Every member tells. */
  | { readonly type: 'impostorRefused'; readonly node: UniqueAddress; readonly by: UniqueAddress }
  /** A file in `dataDir` is damaged, or cannot be written; or, with the path `snapshots`, the store of that option. What was damaged is kept as `setAside`. */
  | {
      readonly type: 'storageFault'
      readonly path: string
      readonly fault: string
      readonly setAside: string | undefined
    }
  /** The disk under `dataDir`, or the file descriptors of this process, run out; and once more when nothing is left. `why` says what to do. */
  | {
      readonly type: 'shortage'
      readonly resource: 'disk' | 'descriptors'
      readonly isExhausted: boolean
      readonly why: string
    }
  /** There is enough of it again. */
  | { readonly type: 'shortageOver'; readonly resource: 'disk' | 'descriptors' }
  /** Two owners have written snapshots of one unit side by side. `kept` is gone on with; the other one is kept for inspection. */
  | {
      readonly type: 'snapshotConflict'
      readonly unit: string
      readonly kept: SnapshotMark
      readonly other: SnapshotMark
    }
  /**
   * The last snapshot of a unit that was to begin here is at members that do not answer: `last` or a later one. `found` is what those have who do. `isAccepted`: the unit
   * goes on with that, as `acceptOlderSnapshots` allows; else it waits.
   */
  | {
      readonly type: 'snapshotMissing'
      readonly unit: string
      readonly last: SnapshotMark
      /** The nodeIds of those who have it. */
      readonly at: readonly string[]
      readonly found: SnapshotMark | undefined
      readonly isAccepted: boolean
    }
  /** A unit runs on this node from now on; `fence` is its incarnation. */
  | { readonly type: 'unitStarted'; readonly unit: string; readonly fence: number }
  | { readonly type: 'unitStopped'; readonly unit: string; readonly reason: UnitStopReason }
  /** It threw. It is started again, later each time. */
  | { readonly type: 'unitFailed'; readonly unit: string; readonly error: unknown }
  /**
   * An incarnation of this node has ended, for `reason`, and the node goes on as another one: `uid`, which joins after `delayMs`. Until it is a member
   * (`rejoined`) there are no members here. `closed`: the join before it has failed, as `detail` says.
   */
  | ({ readonly type: 'rejoining'; readonly uid: Uid; readonly delayMs: number } & Closed)
  /** This node is a member again. */
  | { readonly type: 'rejoined'; readonly self: Member }
  /** The last event. */
  | ({ readonly type: 'closed' } & Closed)

/** One vocabulary: the same names are used in logs, counters (`events.<type>`), the CLI and the documentation. */
export type ShellEventType = ShellEvent['type']

/** The events of one type, also where several types share a shape. */
export type EventOf<T extends ShellEventType> = ShellEvent extends infer E
  ? E extends { readonly type: ShellEventType }
    ? T extends E['type']
      ? { readonly [Field in keyof E]: Field extends 'type' ? T : E[Field] }
      : never
    : never
  : never

/**
 * The first item of an event iterator is the state it starts from; every later change follows as an event. After `rejoining` there is another
 * such state: what follows it happens to the next incarnation.
 */
export type StreamItem = { readonly type: 'snapshot'; readonly state: ClusterState } | ShellEvent

/** What `diagnostics_channel` `skein:event` carries: every event of every node in this process. */
export interface DiagnosticsMessage {
  readonly cluster: string
  readonly nodeId: string
  readonly uid: Uid
  readonly event: ShellEvent
}
