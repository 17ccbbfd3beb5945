/**
 * Chooses the peers whose updates this node subscribes to (follows). If all 2K monitoring links carried
 * gossip, each change would arrive 2K times. Instead, a node follows its nearest linked peer in both
 * directions on a few rings. Each ring connects all members, and together they spread an update in O(log N)
 * hops.
 */

import type { ReadonlyContext } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { ringPosition } from '../model/hash.js'
import { PEER_CHOICE_INTERVAL_MS } from './timing.js'

/** The rings used for gossip. They give up to six peers, half of which can fail before gossip slows down. */
const RINGS = 3

/** An incarnation's position on each gossip ring. */
export type RingPositions = readonly number[]

export interface Followable {
  readonly uid: Uid
  readonly positions: RingPositions
}

export function ringPositionsOf(uid: Uid): RingPositions {
  const positions: number[] = []
  for (let ring = 0; ring < RINGS; ring++) positions.push(ringPosition(uid, ring))
  return positions
}

/** Returns the nearest of `peers` in both directions on each ring. */
export function neighboursOf(self: RingPositions, peers: readonly Followable[]): ReadonlySet<Uid> {
  const neighbours = new Set<Uid>()
  const [first] = peers
  if (first === undefined) return neighbours
  for (let ring = 0; ring < RINGS; ring++) {
    const distance = (peer: Followable): number =>
      ((peer.positions[ring] as number) - (self[ring] as number)) >>> 0
    let [next, previous] = [first, first]
    for (const peer of peers) {
      if (distance(peer) < distance(next)) next = peer
      if (distance(peer) > distance(previous)) previous = peer
    }
    neighbours.add(next.uid).add(previous.uid)
  }
  return neighbours
}

export class GossipPeers {
  private readonly context: ReadonlyContext
  private readonly positions: RingPositions
  private chosen: ReadonlySet<Uid> = new Set()
  private chosenMs = Number.NEGATIVE_INFINITY
  /** The inputs of the last choice. */
  private basis: readonly unknown[] = []
  /** The inputs have changed since the last choice. */
  private isStale = false

  constructor(context: ReadonlyContext) {
    this.context = context
    this.positions = ringPositionsOf(context.self)
  }

  /**
   * Returns the peers to follow; the same set until it is chosen again. `linksVersion` changes when a link
   * opens or closes.
   */
  choose(links: ReadonlyMap<Uid, Followable>, linksVersion: number): ReadonlySet<Uid> {
    const { state, verdicts, self, nowMs } = this.context
    const basis = [linksVersion, state.membersVersion, verdicts, state.rows.get(self)]
    this.isStale ||= basis.some((value, i) => value !== this.basis[i])
    if (!this.isStale) return this.chosen
    const hasOne = [...this.chosen].some((uid) => links.has(uid))
    if (hasOne && nowMs < this.chosenMs + PEER_CHOICE_INTERVAL_MS) return this.chosen
    this.isStale = false
    this.basis = basis
    this.chosenMs = nowMs
    const healthy = this.healthyAmong(links)
    this.chosen = this.withOwnZone(neighboursOf(this.positions, healthy), healthy)
    return this.chosen
  }

  /**
   * Adds the ring neighbours within this node's zone, so that updates spread in a zone without leaving it.
   */
  private withOwnZone(chosen: ReadonlySet<Uid>, healthy: readonly Followable[]): ReadonlySet<Uid> {
    const { settings, state } = this.context
    const zone = settings.site?.zone
    if (zone === undefined) return chosen
    const near = healthy.filter(({ uid }) => state.living(uid)?.site?.zone === zone)
    return new Set([...chosen, ...neighboursOf(this.positions, near)])
  }

  nextDeadline(): number | undefined {
    return this.isStale ? this.chosenMs + PEER_CHOICE_INTERVAL_MS : undefined
  }

  /**
   * Returns the linked members that can relay gossip: not down, not suspected here, and without a verdict. If
   * there are none, verdicts are ignored. Otherwise two members could consider each other unreachable
   * forever, because neither receives the other's updates.
   */
  private healthyAmong(links: ReadonlyMap<Uid, Followable>): Followable[] {
    const { state, verdicts, self } = this.context
    const suspected = new Set(state.rows.get(self)?.rows.map((row) => row.subject))
    const heard = [...links.values()].filter(({ uid }) => {
      const status = state.living(uid)?.status
      return status !== undefined && status !== 'down' && !suspected.has(uid)
    })
    const healthy = heard.filter(({ uid }) => !verdicts.status.has(uid))
    return healthy.length > 0 ? healthy : heard
  }
}
