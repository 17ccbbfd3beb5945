/**
 * What goes into the machine and what comes out of it: plain data, so that the live node, the simulator and a test
 * drive the same code.
 */
import type { Address, Uid, UniqueAddress } from './address.js'
import type {
  ClusterEvent,
  Discovered,
  Message,
  Metadata,
  QuarantineCause,
  TerminationReason,
} from './model.js'

export type Input =
  /** Starts to join, by default through the seeds of the settings. Later ones update seeds or discovery. */
  | { readonly type: 'join'; readonly seeds?: readonly Address[]; readonly discovered?: Discovered }
  | { readonly type: 'linkUp'; readonly peer: UniqueAddress; readonly session: number }
  | { readonly type: 'linkDown'; readonly uid: Uid; readonly session: number }
  | { readonly type: 'message'; readonly from: Uid; readonly session: number; readonly message: Message }
  /** A `send` effect was not accepted by the transport: the peer lacks what it carried. */
  | { readonly type: 'sendFailed'; readonly to: Uid }
  | {
      readonly type: 'suspicion'
      readonly uid: Uid
      readonly suspected: boolean
      readonly cause: 'silence' | 'gone'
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
  /** At an address that was called somebody answers whom this node has quarantined. */
  | { readonly type: 'quarantinedAnswers'; readonly address: Address }
  | { readonly type: 'paused'; readonly gapMs: number }
  /** What became of an `acquireLease`, or of the lease since. */
  | { readonly type: 'lease'; readonly answer: LeaseAnswer }
  /** An operator's word. Unknown uids are ignored here and refused by the shell. */
  | { readonly type: 'down'; readonly uid: Uid }
  | { readonly type: 'leave'; readonly uid: Uid }
  /** What this node tells of itself from now on, ordered by key. */
  | { readonly type: 'setMetadata'; readonly metadata: Metadata }
  /** For every member, this node included. There must be room: `broadcastRoomInMs`. */
  | { readonly type: 'broadcast'; readonly name: string; readonly bytes: Uint8Array }
  /** Wants to hear of the end of this member; see `DeathWatch`. */
  | { readonly type: 'watchDeath'; readonly uid: Uid; readonly failAfterMs: number | undefined }
  | { readonly type: 'unwatchDeath'; readonly uid: Uid }
  /** An operator's word: this node is never to hear of that incarnation again. */
  | { readonly type: 'quarantine'; readonly uid: Uid }
  /** The whole cluster is to be shut down. */
  | { readonly type: 'prepareShutdown' }
  /** A dial has failed. `isRefused`: the host answers, and no process of this cluster is there. */
  | {
      readonly type: 'dialFailed'
      readonly address: Address
      readonly isRefused: boolean
      /** A process is there, and has refused the handshake. */
      readonly isAnswered?: boolean
    }
  /** This node itself answers there, under another name. */
  | { readonly type: 'selfFound'; readonly address: Address }
  /** An operator's word: this node, which is outside, founds a cluster without those that it does not hear. */
  | { readonly type: 'found' }
  /**
   * An operator's word: those in reach go on without the others, however few they are. They are a cluster of their own from then on.
   */
  | { readonly type: 'goOnWithout' }
  /** This exiting node has finished its work; with `holdExit` only. */
  | { readonly type: 'exitReady' }
  /** The armed deadline has passed. Harmless at any time. */
  | { readonly type: 'deadline' }

/** `detail` is for people. */
export type LeaseAnswer =
  /** `token` rises with every grant, whoever gets it. `removed`: who was removed under any of them; undefined where the lease keeps no note. */
  | {
      readonly outcome: 'granted'
      readonly token: number
      readonly removed?: readonly Uid[] | undefined
    }
  /** The lease has noted who is removed; `removed`: all that ever were. */
  | { readonly outcome: 'noted'; readonly removed: readonly Uid[] }
  /** Somebody else has it, or nobody could be asked. `holder` where it is known. */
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
  /** Asks for the lease of the downing strategy; one `lease` input answers. Kept until released. */
  | { readonly type: 'acquireLease' }
  | { readonly type: 'releaseLease' }
  /** Has the lease note, under its newest token, that these are removed; one `lease` input answers. */
  | { readonly type: 'noteLease'; readonly removed: readonly Uid[] }
  | { readonly type: 'publish'; readonly event: ClusterEvent }
  /** This node's membership is over; nothing follows. The shell closes the transport. `next`: for the next incarnation of this node. */
  | {
      readonly type: 'terminate'
      readonly reason: TerminationReason
      readonly detail: string
      readonly next?: NextIncarnation
    }

/** What the next incarnation of a node can know from the last one. */
export interface NextIncarnation {
  /** It is let in only with a higher uid than this. */
  readonly above?: Uid | undefined
  /** Where to ask first. */
  readonly seeds?: readonly Address[] | undefined
}
