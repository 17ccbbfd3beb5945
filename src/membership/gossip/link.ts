/**
 * The gossip state of one control link. A control link is the connection to a peer that carries heartbeats
 * and gossip. `gossip-links.ts` updates these fields, and `gossip-peers.ts` chooses neighbours by their ring
 * positions.
 */

import type { Uid, UniqueAddress } from '../../base/address.js'
import { ringPosition } from '../../base/hash.js'
import type { AnswerBitmaps } from '../model/messages.js'
import type { ClusterIdentity } from '../state/replicated-state.js'

/** The rings used for gossip. They give up to six peers, half of which can fail before gossip slows down. */
export const GOSSIP_RINGS = 3

/** An incarnation's position on each gossip ring. */
export type RingPositions = readonly number[]

export function ringPositionsOf(uid: Uid): RingPositions {
  const positions: number[] = []
  for (let ring = 0; ring < GOSSIP_RINGS; ring++) positions.push(ringPosition(uid, ring))
  return positions
}

export class Link {
  readonly uid: Uid
  /** This node has subscribed to the peer's updates. */
  follows = false
  /** The peer has subscribed to this node's updates. */
  followed = false
  /** The peer has everything before this position of the change log. Undefined until its vector arrives. */
  cursor: number | undefined
  /** The cluster identity last sent on this link. */
  sentIdentity: ClusterIdentity | undefined
  /** The roll call answers that the peer has. */
  knownAnswers: AnswerBitmaps | undefined
  vectorSent = false
  /** This node has unfollowed the peer. If the peer followed at the same time, its end never stopped. */
  hasUnfollowed = false
  /** When this node last sent its vector. */
  vectorMs = Number.NEGATIVE_INFINITY
  /** The peer sent its vector before this node knew it as a member, and still needs a reply. */
  vectorOwed = false
  /** When `vectorOwed` was set. */
  owedSinceMs = 0
  /** A summary from the peer could not be expanded. Its gossip is ignored until it answers our vector. */
  needsResync = false
  private cachedPositions: RingPositions | undefined

  constructor(
    readonly peer: UniqueAddress,
    readonly session: number,
  ) {
    this.uid = peer.uid
  }

  get positions(): RingPositions {
    this.cachedPositions ??= ringPositionsOf(this.uid)
    return this.cachedPositions
  }

  /** Both ends push their updates while either follows the other. */
  get carriesGossip(): boolean {
    return this.follows || this.followed
  }

  /** Gossip on this link waits for a vector exchange. */
  get isUnsynced(): boolean {
    return this.needsResync || (this.carriesGossip && this.cursor === undefined)
  }
}
