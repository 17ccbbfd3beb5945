/** What a data plane is given, and what it tells the layer above. */
import type { Transport } from '../transport.js'
import type { Association, AssociationEnd } from './association.js'
import type { UnackedFrame } from './kept-frames.js'
import type { FrameReceiver, Lane, LaneFault } from './lane.js'

export interface DataPlaneOptions {
  /** How long something waits for a peer that cannot be reached. */
  readonly unreachableTimeoutMs: number
  /** A lane without traffic for this long is closed. */
  readonly laneIdleMs: number
  /** Open lanes; one more closes those idle for longest. */
  readonly lanesMax: number
}

export interface DataPlanePorts {
  nowMs(): number
  /** Calls `onDeadline` at this time or soon after; replaces the last call. */
  arm(atMs: number | undefined): void
  /** Calls `run` when the turn's own code, promises included, has run. */
  defer(run: () => void): void
  /** Uniform in [0, 1). */
  random(): number
  /** Called before each batch of incoming frames is handled. */
  readonly onRead?: (() => void) | undefined
  /** Called when frames are queued outside such a batch, once per flush. */
  readonly onWrite?: (() => void) | undefined
}

/** What the layer above keeps of an association, and is told of it. `T` is what a topic stands for there. */
export interface AssociationClient<T> extends FrameReceiver<T> {
  readonly association: unknown
  /** A lane may have room again. */
  onRoom(lane: Lane<T>): void
  /** What was half received on a lane will not be completed. */
  onPeerReset(lane: Lane<T>): void
  /** The peer cannot be reached now: dials fail and no lane is open. What waits for an answer need not wait. */
  onUnreachable(): void
  /** A frame that was not acknowledged when its stream was given up. */
  onUnacked(frame: UnackedFrame, topic: string, reason: AssociationEnd, lane: Lane<T>): void
  /** All of them were told: our stream on this lane starts over. */
  onAbandoned(lane: Lane<T>, reason: AssociationEnd): void
  onEnded(reason: AssociationEnd): void
  /** A lane socket was closed because of what came in on it. */
  onFault(lane: Lane<T>, fault: LaneFault): void
}

/** The layer above. `C` is its state of an association. */
export interface DataPlaneUser<T, C extends AssociationClient<T>> {
  topicOf(name: string): T
  clientOf(association: Association<T, C>): C
}

/** Looks for ways around a link that has failed; only members of a cluster have one. */
export interface WayKeeper<C> {
  /** The peer owes a word. Told of what is queued only while `isWatched` of its association is false. */
  watch(client: C): void
  /** Dials fail. True: what waits for an answer may wait on, and is told by the keeper if no way is found. */
  takesOver(client: C): boolean
  /** Whether it is worth queuing a request though dials fail. */
  mayFindWay(client: C): boolean
  /** A search has been in vain, and the peer was not heard since. */
  isHopeless(client: C): boolean
}

/** What this layer needs of a transport; a cluster shares the wishes with its membership. */
export type LaneDialler = Pick<Transport, 'connect' | 'disconnect' | 'openLane'>
