/** The inputs and effects of the sender's state machine. */
import type { Uid } from '../../base/address.js'
import type { Ack } from './frames.js'
import type { DroppedMessage } from './session-outbox.js'

/** Why a session dropped a message. If `maybeDelivered` is true, the receiver may still have handled it. */
export type SessionLoss =
  /** Its receiver has no handler for the topic, has found the value invalid, or its handler has failed every attempt. */
  | 'unhandled'
  /** It waited for longer than `ageMsMax`. */
  | 'expired'
  /** The outbox was full, and `overflow` is `dropOldest`. */
  | 'outboxFull'
  /** The receiver came back as a new incarnation, or left, or was removed, and `onNewIncarnation` is `fail`. */
  | 'replaced'
  | 'left'
  | 'quarantined'
  /** The outbox is a copy: the receiver has seen later messages, or another node owns the session. */
  | 'refused'
  /** The session was closed. */
  | 'closed'

export type OutgoingInput =
  /** The receiver's current incarnation. Repeated when it becomes reachable again. */
  | { readonly type: 'peer'; readonly uid: Uid }
  /** That incarnation was removed from the cluster. */
  | { readonly type: 'removed'; readonly uid: Uid; readonly cause: 'left' | 'quarantined' }
  | { readonly type: 'welcome'; readonly from: Uid; readonly epoch: number; readonly handled: number }
  | { readonly type: 'ack'; readonly from: Uid; readonly ack: Ack }
  /** This node is rejoining, and must repeat the handshake as its new incarnation. */
  | { readonly type: 'renamed' }
  /** `moveTo` has changed the receiver. */
  | { readonly type: 'moved' }
  /** The receiver does not know the session. Epoch 0 means that another node owns it. */
  | { readonly type: 'unknown'; readonly from: Uid; readonly epoch: number }
  /** Everything up to `upTo` is on disk. */
  | { readonly type: 'stored'; readonly upTo: number }
  | { readonly type: 'close'; readonly loss: SessionLoss; readonly isKept?: true }

export type OutgoingEffect =
  /** The frame is borrowed, and must be copied at once. */
  | { readonly type: 'send'; readonly to: Uid; readonly frame: Buffer }
  /** Persist the new batches, then reply with `stored`. */
  | { readonly type: 'store' }
  | { readonly type: 'undelivered'; readonly loss: SessionLoss; readonly messages: readonly DroppedMessage[] }
  /** Messages have left the outbox, so waiting callers may continue. */
  | { readonly type: 'progress' }
  /** The last effect. `isKept` says whether the durable outbox stays on disk. */
  | { readonly type: 'ended'; readonly loss: SessionLoss; readonly isKept: boolean }
