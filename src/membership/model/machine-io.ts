/**
 * The machine's inputs and effects. They are plain data, so that a live node, the simulator and tests drive
 * the same code.
 * Rule numbers such as A7 refer to `docs/internals/rules.md`.
 */
import type { Address, Uid, UniqueAddress } from '../../base/address.js'
import type { Message } from './messages.js'
import type {
  ClusterEvent,
  Discovered,
  DiscoveredNode,
  Metadata,
  QuarantineCause,
  TerminationReason,
} from './model.js'

export type Input =
  /** Starts to join, by default through the seeds of the settings. Later ones update seeds or discovery. */
  | {
      readonly type: 'join'
      readonly seeds?: readonly Address[]
      readonly discovered?: Discovered
      /** The incarnations at `seeds`, if a periodic search of discovery has found them. */
      readonly incarnations?: readonly DiscoveredNode[] | undefined
    }
  | { readonly type: 'linkUp'; readonly peer: UniqueAddress; readonly session: number }
  | { readonly type: 'linkDown'; readonly uid: Uid; readonly session: number }
  | { readonly type: 'message'; readonly from: Uid; readonly session: number; readonly message: Message }
  /** The transport rejected a `send` effect, so the peer did not get the message. */
  | { readonly type: 'sendFailed'; readonly to: Uid }
  | {
      readonly type: 'suspicion'
      readonly uid: Uid
      readonly suspected: boolean
      readonly cause: 'silence' | 'gone'
      /** The time since the peer's last heartbeat, if it is known. */
      readonly silentMs?: number
    }
  | { readonly type: 'stalled'; readonly uid: Uid; readonly stalled: boolean; readonly loopAgeMs: number }
  | {
      readonly type: 'identityChanged'
      readonly expected: Uid
      readonly actual: UniqueAddress
      /** The address that was dialled. */
      readonly address?: Address
    }
  /** Replaces the non-member addresses that are dialled every second. */
  | { readonly type: 'probeAddresses'; readonly addresses: readonly Address[] }
  /** Those of them that discovery does not list. */
  | { readonly type: 'undiscovered'; readonly addresses: readonly Address[] }
  | { readonly type: 'probed'; readonly uid: Uid; readonly outcome: 'alive' | 'gone' | 'unknown' }
  | {
      readonly type: 'quarantinedBy'
      readonly uid: Uid
      readonly address: Address
      readonly reason: QuarantineCause
    }
  /** An incarnation that this node has quarantined answered a dial to this address. */
  | { readonly type: 'quarantinedAnswers'; readonly address: Address }
  | { readonly type: 'paused'; readonly gapMs: number }
  /** The result of `acquireLease` or `noteLease`, or the loss of the lease. */
  | { readonly type: 'lease'; readonly answer: LeaseAnswer }
  /** Operator commands. The machine ignores unknown uids; the I/O layer rejects them. */
  | { readonly type: 'down'; readonly uid: Uid }
  | { readonly type: 'leave'; readonly uid: Uid }
  /** Replaces this node's metadata, which must be ordered by key. */
  | { readonly type: 'setMetadata'; readonly metadata: Metadata }
  /** Broadcasts to all members, including this node. Check `broadcastRoomInMs` first. */
  | { readonly type: 'broadcast'; readonly name: string; readonly bytes: Uint8Array }
  /** Starts a death watch on this member; see `DeathWatch`. */
  | { readonly type: 'watchDeath'; readonly uid: Uid; readonly failAfterMs: number | undefined }
  | { readonly type: 'unwatchDeath'; readonly uid: Uid }
  /** Operator command: reject this incarnation permanently. */
  | { readonly type: 'quarantine'; readonly uid: Uid }
  /** Starts a coordinated shutdown of the whole cluster. */
  | { readonly type: 'prepareShutdown' }
  /**
   * A dial failed. `isRefused` means that the host answered, but no process of this cluster listens there.
   */
  | {
      readonly type: 'dialFailed'
      readonly address: Address
      readonly isRefused: boolean
      /** A process answered, but rejected the handshake. */
      readonly isAnswered?: boolean
    }
  /** The address turned out to be an alias of this node. */
  | { readonly type: 'selfFound'; readonly address: Address }
  /** Operator command: form a cluster now, without the peers that do not answer. */
  | { readonly type: 'found' }
  /** Operator command: the reachable members continue as a separate cluster, even without a quorum. */
  | { readonly type: 'goOnWithout' }
  /** This exiting node has finished its work. Used only with `holdExit`. */
  | { readonly type: 'exitReady' }
  /** This node has an authority record on its disk (A7a). */
  | { readonly type: 'recordStored' }
  /** F5: replaces the voters that have not returned since this node's seeds changed. */
  | {
      readonly type: 'absentVoters'
      readonly voters: readonly UniqueAddress[]
      readonly moved: readonly UniqueAddress[]
    }
  /** Whether the authority service needs this node's vote (A4). */
  | { readonly type: 'voting'; readonly isVoting: boolean }
  /** The time from `nextDeadline` has passed. Harmless at any other time. */
  | { readonly type: 'deadline' }

/** The outcome of a lease operation. `detail` is display text. */
export type LeaseAnswer =
  /**
   * `token` is a fencing token that rises with every grant. `removed` lists the recorded removals, or is
   * undefined if the lease cannot record any.
   */
  | {
      readonly outcome: 'granted'
      readonly token: number
      readonly removed?: readonly Uid[] | undefined
    }
  /** The lease has recorded the removals. `removed` includes all earlier ones. */
  | { readonly outcome: 'noted'; readonly removed: readonly Uid[] }
  /** Another node holds the lease, or the lease service is unavailable. `holder` is set if known. */
  | { readonly outcome: 'refused'; readonly holder: Uid | undefined; readonly detail: string }
  | { readonly outcome: 'lost'; readonly detail: string }

export type Effect =
  | { readonly type: 'send'; readonly to: Uid; readonly message: Message }
  | { readonly type: 'connect'; readonly address: Address; readonly uid?: Uid }
  | { readonly type: 'disconnect'; readonly address: Address }
  | { readonly type: 'watch'; readonly uid: Uid; readonly address: Address }
  | { readonly type: 'unwatch'; readonly uid: Uid }
  | { readonly type: 'probe'; readonly uid: Uid; readonly address: Address }
  | { readonly type: 'quarantine'; readonly uid: Uid; readonly reason: QuarantineCause }
  /** Requests the downing lease and holds it until `releaseLease`. One `lease` input follows. */
  | { readonly type: 'acquireLease' }
  | { readonly type: 'releaseLease' }
  /** Records these removals in the lease, under its newest token. One `lease` input follows. */
  | { readonly type: 'noteLease'; readonly removed: readonly Uid[] }
  | { readonly type: 'publish'; readonly event: ClusterEvent }
  /** The last effect: this incarnation has ended, and the I/O layer closes the transport. */
  | {
      readonly type: 'terminate'
      readonly reason: TerminationReason
      readonly detail: string
      readonly next?: NextIncarnation
    }

/** Hints that a terminating incarnation passes to the next one. */
export interface NextIncarnation {
  /** The next uid must be higher than this to be admitted. */
  readonly above?: Uid | undefined
  /** The addresses to try first. */
  readonly seeds?: readonly Address[] | undefined
}
