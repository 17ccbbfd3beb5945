/**
 * Chooses the peers whose updates this node subscribes to (follows). If all 2K monitoring links (K is
 * `observersMax`) carried gossip, each change would arrive 2K times.
 *
 * In a small cluster, a node follows its *ring neighbours*: the nearest linked peer in both directions on a
 * few rings. In a large one it normally follows only its parent in a spanning tree (`tree-parent.ts`), so
 * that each update arrives once. It adds the ring neighbours while it has no working parent, and those in its
 * own zone if there are several zones.
 *
 * A node's *subjects* are the members whose heartbeats it monitors (`overlay/overlay.ts`).
 */

import type { Uid } from '../../base/address.js'
import { earliest, type ReadonlyContext } from '../context/context.js'
import { GOSSIP_RINGS, type Link, type RingPositions, ringPositionsOf } from './link.js'
import { PARENT_SYNC_MS, PEER_CHOICE_INTERVAL_MS, TREE_HOPS } from './timing.js'
import { parentCandidates, rootOf } from './tree-parent.js'

/** A few random links per node connect all parts of a broken tree. */
const GRAFTS_MAX = 3

type Followable = Pick<Link, 'uid' | 'positions'>
type Links = ReadonlyMap<Uid, Link>

/** Returns the nearest of `peers` in both directions on each ring. */
export function neighboursOf(self: RingPositions, peers: readonly Followable[]): ReadonlySet<Uid> {
  const neighbours = new Set<Uid>()
  const [first] = peers
  if (first === undefined) return neighbours
  for (let ring = 0; ring < GOSSIP_RINGS; ring++) {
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
  /** The chosen parent in the tree. It may still be connecting. */
  parent: Uid | undefined
  /** When the parent was chosen, until it has synced or timed out. */
  private syncingSinceMs: number | undefined
  /** Subjects that this node hears, but whose roll call answer the tree has failed to deliver. */
  private grafts: readonly Uid[] = []
  private readonly positions: RingPositions
  private chosen: ReadonlySet<Uid> = new Set()
  private chosenMs = Number.NEGATIVE_INFINITY
  /** The inputs of the last choice. */
  private inputs: readonly unknown[] = []
  /** The inputs have changed since the last choice. */
  private isStale = false

  /** `isResponsive` is this node's own judgement of a subject, which needs no gossip. */
  constructor(
    private readonly context: ReadonlyContext,
    private readonly isResponsive: (uid: Uid) => boolean,
  ) {
    this.positions = ringPositionsOf(context.self)
  }

  get isParentSyncing(): boolean {
    return this.syncingSinceMs !== undefined
  }

  /** The result of `isResponsive` may have changed. */
  healthChanged(): void {
    this.isStale ||= this.context.isLarge
  }

  /**
   * Follows a subject directly until no member is suspected any more. In a one-way partition, a parent sends
   * heartbeats but hears nothing, and only missing answers reveal that.
   */
  graft(uid: Uid): void {
    if (!this.isResponsive(uid) || this.grafts.includes(uid)) return
    this.grafts = [...this.grafts, uid]
    this.isStale = true
  }

  /**
   * Returns the peers to follow; the same set until it is chosen again. `linksVersion` changes when a link
   * opens or closes. With `needsSeveral`, a parent alone is not enough.
   */
  choose(links: Links, linksVersion: number, needsSeveral: boolean): ReadonlySet<Uid> {
    const { state, verdicts, self, nowMs, isLarge } = this.context
    if (isLarge) return this.chooseInTree(links, linksVersion, needsSeveral)
    this.parent = this.syncingSinceMs = undefined
    if (!this.hasChanged([linksVersion, state.membersVersion, verdicts, state.rows.get(self)]))
      return this.chosen
    const hasLinkedPeer = [...this.chosen].some((uid) => links.has(uid))
    if (hasLinkedPeer && nowMs < this.chosenMs + PEER_CHOICE_INTERVAL_MS) return this.chosen
    this.isStale = false
    this.chosenMs = nowMs
    const healthy = this.healthyAmong(links)
    this.chosen = this.withOwnZone(neighboursOf(this.positions, healthy), healthy)
    return this.chosen
  }

  private hasChanged(inputs: readonly unknown[]): boolean {
    this.isStale ||= inputs.some((value, i) => value !== this.inputs[i])
    this.inputs = inputs
    return this.isStale
  }

  private chooseInTree(links: Links, linksVersion: number, needsSeveral: boolean): ReadonlySet<Uid> {
    const { context } = this
    const { state, overlay, nowMs } = context
    // The rules have yet to see a change of members, and to watch the new subjects.
    if (!overlay.isFor(context.memberCounts().uids)) {
      this.isStale = false
      this.inputs = []
      if (nowMs >= (this.syncDueMs() ?? nowMs)) this.syncingSinceMs = undefined
      return this.chosen
    }
    const inputs = () => [
      linksVersion,
      state.membersVersion,
      context.verdicts.status,
      state.rows.get(context.self),
      this.parent && state.rows.get(this.parent),
      this.parent && this.isResponsive(this.parent),
      this.isParentSynced(links),
      needsSeveral,
      state.rowCount === 0,
    ]
    if (!this.hasChanged(inputs()) && nowMs < (this.syncDueMs() ?? Number.POSITIVE_INFINITY))
      return this.chosen
    this.isStale = false
    this.chooseParent(links)
    this.inputs = inputs()
    const chosen = this.treePeers(links, needsSeveral)
    if (chosen.size !== this.chosen.size || [...chosen].some((uid) => !this.chosen.has(uid)))
      this.chosen = chosen
    return this.chosen
  }

  private chooseParent(links: Links): void {
    const { context, parent: before } = this
    const candidates = parentCandidates(context, before).filter((uid) => this.canRelay(uid))
    const isSyncing = context.nowMs < (this.syncDueMs() ?? context.nowMs)
    // A new subject gets time to connect. A parent whose link has closed has probably crashed.
    const [best] = candidates
    const mayWaitForBest = best === before ? isSyncing : before === undefined || !candidates.includes(before)
    this.parent = mayWaitForBest ? best : (candidates.find((uid) => links.has(uid)) ?? best)
    if (this.parent === undefined || this.isParentSynced(links)) this.syncingSinceMs = undefined
    else if (this.parent !== before) this.syncingSinceMs = context.nowMs
    else if (!isSyncing) this.syncingSinceMs = undefined
  }

  private treePeers(links: Links, needsSeveral: boolean): ReadonlySet<Uid> {
    const { context, parent } = this
    const isSyncing = this.isParentSyncing
    // Make before break: the former peers may be the only path on which the new parent learns of this node.
    const chosen = new Set(isSyncing ? this.chosen : [])
    if (parent !== undefined) chosen.add(parent)
    this.grafts = context.state.rowCount === 0 ? [] : this.grafts.filter((uid) => this.canRelay(uid))
    for (const uid of this.grafts.filter((one) => !context.isUnreachable(one)).slice(0, GRAFTS_MAX))
      chosen.add(uid)
    // A root that suspects several members may be in a partition without any of its children.
    const isAttached =
      rootOf(context) === context.self
        ? (context.state.rows.get(context.self)?.rows.length ?? 0) <= context.settings.observersMax / 4
        : isSyncing || this.isParentSynced(links)
    if (!isAttached || needsSeveral) for (const uid of this.fallbackPeers(links)) chosen.add(uid)
    return context.memberCounts().zones > 1 ? this.withOwnZone(chosen, this.healthyAmong(links)) : chosen
  }

  /** Prefers subjects: this node cannot tell whether its other links still work. */
  private fallbackPeers(links: Links): ReadonlySet<Uid> {
    const healthy = this.healthyAmong(links)
    const subjects = healthy.filter(({ uid }) => this.canRelay(uid))
    return neighboursOf(this.positions, subjects.length >= GRAFTS_MAX ? subjects : healthy)
  }

  /** A member that suspects all its subjects has lost its inbound traffic, even if its heartbeats arrive. */
  private canRelay(uid: Uid): boolean {
    const { state, settings } = this.context
    if (!this.isResponsive(uid) || (state.currentMember(uid)?.status ?? 'down') === 'down') return false
    return (state.rows.get(uid)?.rows.length ?? 0) < settings.observersMax
  }

  private isParentSynced(links: Links): boolean {
    return this.parent !== undefined && links.get(this.parent)?.cursor !== undefined
  }

  private syncDueMs(): number | undefined {
    const { syncingSinceMs } = this
    return syncingSinceMs === undefined
      ? undefined
      : syncingSinceMs + PARENT_SYNC_MS + this.context.worstLagMs * TREE_HOPS
  }

  /**
   * Adds the ring neighbours within this node's zone, so that updates spread in a zone without leaving it.
   */
  private withOwnZone(chosen: ReadonlySet<Uid>, healthy: readonly Followable[]): ReadonlySet<Uid> {
    const { settings, state } = this.context
    const zone = settings.site?.zone
    if (zone === undefined) return chosen
    const near = healthy.filter(({ uid }) => state.currentMember(uid)?.site?.zone === zone)
    return new Set([...chosen, ...neighboursOf(this.positions, near)])
  }

  nextDeadline(): number | undefined {
    return earliest(this.syncDueMs(), this.isStale ? this.chosenMs + PEER_CHOICE_INTERVAL_MS : undefined)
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
      const status = state.currentMember(uid)?.status
      return status !== undefined && status !== 'down' && !suspected.has(uid)
    })
    const healthy = heard.filter(({ uid }) => !verdicts.status.has(uid))
    return healthy.length > 0 ? healthy : heard
  }
}
