/** The interface that sessions need from their node. */
import type { Uid } from '../../base/address.js'
import type { Logger } from '../../base/options/types.js'
import type { ShellClock } from '../../base/time/clock.js'
import type { Handler, Sender } from '../../messaging/messaging.js'
import type { SessionLoss } from './outgoing-io.js'

export { SESSION_TOPIC } from '../../messaging/dispatch/topics.js'

/** A live view of a topic's current handler. */
export interface HandledTopic {
  readonly handler: Handler | undefined
}

export interface SessionPorts {
  readonly clock: ShellClock
  readonly random: () => number
  readonly logger: Logger
  /** The next incarnation of this process resumes its sessions, even those in memory. */
  readonly rejoins: boolean
  /**
   * The configured nodeId. A durable outbox stores it, to detect a copy from another node. Undefined if the id
   * derives from the address, and so may change on restart.
   */
  chosenNodeId(): string | undefined
  /** Runs a task after the current synchronous code. */
  readonly defer: (run: () => void) => void
  /** Copies and queues the frame. Returns false if messaging refused it. */
  send(to: Uid, frame: Uint8Array): boolean
  topicOf(name: string): HandledTopic
  /** The newest member with this nodeId. */
  memberOf(nodeId: string): Sender | undefined
  isMember(uid: Uid): boolean
  /** True while this node is not a member or has fenced itself. Delivery to handlers pauses. */
  isFenced(): boolean
  /** Reports a received message that no handler accepted. */
  notHandled(from: Sender, topic: string, bytes: number): void
  /** Counts an async handler as running, until the returned function is called. */
  readonly handlerStarted?: ((topic: string) => () => void) | undefined
  /** The signal for `context.draining`. */
  readonly draining?: (() => AbortSignal) | undefined
  /** Reports why a message blocks its session, at least every 5 s. The returned function ends the report. */
  readonly blocked?: ((topic: string, message: string, cause: unknown) => () => void) | undefined
  handlerFailed(topic: string, from: Sender, error: unknown): void
  /** `isReturned`: the application gets the messages back. */
  undelivered(to: Sender, loss: SessionLoss, messages: readonly Undelivered[], isReturned: boolean): void
  /** Subscribes to membership changes. */
  watch(listener: MembershipListener): void
}

export interface MembershipListener {
  /** A member with this nodeId has joined, or is reachable again. */
  changed(nodeId: string): void
  removed(uid: Uid, nodeId: string, cause: 'left' | 'quarantined'): void
  /** This node was removed, and is rejoining. */
  left(): void
  /** This node has rejoined. */
  returned(): void
  closed(): void
}

/** A message that a session has dropped. */
export interface Undelivered {
  readonly sequence: number
  readonly topic: string
  readonly bytes: Uint8Array
  readonly reason: SessionLoss
  /** True if the message had been sent, so that the receiver may have handled it. */
  readonly maybeDelivered: boolean
}
