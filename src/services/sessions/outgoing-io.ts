/** What goes into the sending end of a session, and what comes out of it. */
import type { Uid } from '../../core/model/address.js'
import type { Ack } from './frames.js'
import type { GivenUp } from './session-outbox.js'

/** Why a message is not delivered; `maybeDelivered` says what is not known of it. */
export type SessionLoss =
  /** Its receiver has no handler for the topic, or has found the value invalid. */
  | 'unhandled'
  /** It waited for longer than `ageMsMax`. */
  | 'expired'
  /** It was the oldest when there was no more room, and `overflow` is `dropOldest`. */
  | 'outboxFull'
  /** The receiver came back as a new incarnation, or left, or was removed, and `onNewIncarnation` is `fail`. */
  | 'replaced'
  | 'left'
  | 'quarantined'
  /** The receiver knows later messages than the outbox, or has the session with another node: the outbox is a copy. */
  | 'refused'
  /** The session was closed. */
  | 'closed'

export type OutgoingInput =
  /** Who has the receiver's nodeId now; said again when there is a way to it once more. */
  | { readonly type: 'peer'; readonly uid: Uid }
  /** That incarnation is no member any more. */
  | { readonly type: 'removed'; readonly uid: Uid; readonly cause: 'left' | 'quarantined' }
  | { readonly type: 'welcome'; readonly from: Uid; readonly epoch: number; readonly handled: number }
  | { readonly type: 'ack'; readonly from: Uid; readonly ack: Ack }
  /** This node is another incarnation from now on: receivers know it by its greeting only. */
  | { readonly type: 'renamed' }
  /** Another nodeId is to get what waits. */
  | { readonly type: 'moved' }
  /** The receiver does not know the session, or not that epoch of it; epoch 0: it has it with another node. */
  | { readonly type: 'unknown'; readonly from: Uid; readonly epoch: number }
  /** Everything up to `upTo` is on disk. */
  | { readonly type: 'stored'; readonly upTo: number }
  | { readonly type: 'close'; readonly loss: SessionLoss; readonly isKept?: true }

export type OutgoingEffect =
  /** Lent: to be copied at once. */
  | { readonly type: 'send'; readonly to: Uid; readonly frame: Buffer }
  /** To be written, from the first batch that is not stored; `stored` follows. */
  | { readonly type: 'store' }
  | { readonly type: 'undelivered'; readonly loss: SessionLoss; readonly messages: readonly GivenUp[] }
  /** Something is acknowledged or given up: there may be room. */
  | { readonly type: 'progress' }
  /** The session is over, after everything else. What is on disk is left to whoever opens it next, or erased. */
  | { readonly type: 'ended'; readonly loss: SessionLoss; readonly isKept: boolean }
