/** What sessions need of the node they stand on. */
import type { Uid } from '../../core/model/address.js'
import type { Handler, Sender } from '../../messaging/messaging.js'
import type { Logger } from '../../options/types.js'
import type { ShellClock } from '../../time/clock.js'
import type { SessionLoss } from './outgoing-io.js'

/** Reserved: what sessions say to each other. */
export const SESSION_TOPIC = 'skein:session'

/** A topic as it is handled now, or not yet. */
export interface HandledTopic {
  readonly handler: Handler | undefined
}

export interface SessionPorts {
  readonly clock: ShellClock
  readonly random: () => number
  readonly logger: Logger
  /** Another incarnation of this node goes on with its sessions, durable or not. */
  readonly comesBack: boolean
  /** Of this node. Undefined where it comes from its address, and may be another one at its next start. */
  chosenNodeId(): string | undefined
  /** Runs a task when the turn's own code has run. */
  readonly defer: (run: () => void) => void
  /** To the incarnation of that uid. The frame is copied. False: it could not be taken. */
  send(to: Uid, frame: Uint8Array): boolean
  topicOf(name: string): HandledTopic
  /** Whoever has this nodeId now. */
  memberOf(nodeId: string): Sender | undefined
  isMember(uid: Uid): boolean
  /** True while this node is no member, or does not know whether it is still one: its handlers wait. */
  isFenced(): boolean
  /** A message that came, and that nobody here gets. */
  notHandled(from: Sender, topic: string, bytes: number): void
  handlerFailed(topic: string, from: Sender, error: unknown): void
  undelivered(to: Sender, loss: SessionLoss, messages: readonly Undelivered[]): void
  /** Tells of members that come, go, or can be reached again, from now on. */
  watch(listener: MembershipListener): void
}

export interface MembershipListener {
  /** Whoever has this nodeId has come, or can be reached again. */
  changed(nodeId: string): void
  removed(uid: Uid, nodeId: string, cause: 'left' | 'quarantined'): void
  /** This node is no member any more, and becomes another incarnation. */
  left(): void
  /** It is a member again. */
  returned(): void
  closed(): void
}

/** A message that its session gave up. */
export interface Undelivered {
  readonly sequence: number
  readonly topic: string
  readonly bytes: Uint8Array
  readonly reason: SessionLoss
  /** It had been sent, and it is not known whether it was handled. */
  readonly maybeDelivered: boolean
}
