/**
 * The monitoring overlay: which members (observers) watch which (subjects). Every node derives the same
 * overlay from the member set.
 *
 * K is `observersMax`. Up to K + 1 members form a full mesh. Larger clusters use K pseudo-random rings, as
 * Rapid does: a node watches its successor on each ring, skipping members that it already watches. The graph
 * is an expander, so an update reaches N nodes in O(log N) hops over O(K) links per node.
 */

import type { Uid } from '../../base/address.js'
import { sameUids, type UidIndex, uidIndexOf } from '../collections/uid-index.js'
import { RingTopology } from './rings.js'

/** Nodes in one process mostly know the same members, and share their topology. */
const sharedTopologies = new WeakMap<
  UidIndex,
  { readonly topology: RingTopology; readonly observersMax: number }
>()

/** The rings kept closed during a large partition: those that gossip uses (`gossip/gossip-peers.ts`). */
const RINGS_IN_PARTITION = 3

export class Overlay {
  private uidIndex = uidIndexOf([])
  private cachedTopology: RingTopology | undefined
  private members: readonly Uid[] = []

  /** `observersMax` is K, the number of rings. */
  constructor(private readonly observersMax: number) {}

  /** Sets the current members, sorted by uid. Cheap if they have not changed. */
  update(members: readonly Uid[]): void {
    this.members = members
    const uidIndex = uidIndexOf(members)
    if (uidIndex === this.uidIndex) return
    this.uidIndex = uidIndex
    this.cachedTopology = undefined
  }

  /** Whether `update` was last called with these members. */
  isFor(members: readonly Uid[]): boolean {
    return sameUids(members, this.members)
  }

  /** The full observer graph, built on demand. */
  get topology(): RingTopology {
    if (this.cachedTopology !== undefined) return this.cachedTopology
    const { uidIndex, observersMax } = this
    const known = sharedTopologies.get(uidIndex)
    if (known?.observersMax === observersMax) this.cachedTopology = known.topology
    else {
      this.cachedTopology = new RingTopology(uidIndex, observersMax)
      sharedTopologies.set(uidIndex, { topology: this.cachedTopology, observersMax })
    }
    return this.cachedTopology
  }

  /** Returns the members that `observer` watches when all are reachable. */
  subjectsOf(observer: Uid): readonly Uid[] {
    const { topology } = this
    const slot = topology.slotOf(observer)
    return slot === undefined ? [] : this.toUids(topology.subjectsOf(slot))
  }

  /** Returns the members that watch `subject`: the inverse of `subjectsOf`. */
  observersOf(subject: Uid): readonly Uid[] {
    const { topology } = this
    const slot = topology.slotOf(subject)
    return slot === undefined ? [] : this.toUids(topology.observersOf(slot))
  }

  /**
   * Returns the members that `observer` should watch now: K reachable successors, plus the unreachable
   * members before them on the rings. Members that fail together thus keep a live observer.
   */
  watchedBy(observer: Uid, unreachable: (uid: Uid) => boolean): readonly Uid[] {
    const { uidIndex, observersMax } = this
    const { uids } = uidIndex
    const slot = uidIndex.slotOf(observer)
    if (slot === undefined) return []
    if (uids.length <= observersMax + 1) return uids.filter((uid) => uid !== observer)
    // Fast path: most failures affect none of this observer's subjects.
    const regular = this.subjectsOf(observer)
    if (!regular.some(unreachable)) return regular
    const chosen = new Set<Uid>()
    for (let ring = 0; ring < observersMax; ring++)
      addSuccessors(uidIndex, uidIndex.positionsOn(ring), slot, unreachable, chosen)
    return [...chosen]
  }

  /**
   * Replaces `watchedBy` when many members are unreachable. Returns the regular subjects plus the next
   * reachable member on a few rings, which keeps this side connected. The roll call covers the rest. Watching
   * every skipped member would double the suspicions, and make each node of a small side dial the whole
   * cluster.
   */
  watchedInPartition(observer: Uid, unreachable: (uid: Uid) => boolean): readonly Uid[] {
    const { uidIndex, observersMax } = this
    const slot = uidIndex.slotOf(observer)
    if (slot === undefined) return []
    const visited = new Set<Uid>()
    for (let ring = 0; ring < Math.min(observersMax, RINGS_IN_PARTITION); ring++)
      addSuccessors(uidIndex, uidIndex.positionsOn(ring), slot, unreachable, visited)
    return [...new Set([...this.subjectsOf(observer), ...[...visited].filter((uid) => !unreachable(uid))])]
  }

  private toUids(slots: Int32Array): readonly Uid[] {
    const uids: Uid[] = []
    for (let i = 0; i < slots.length; i++) uids.push(this.uidIndex.uids[slots[i]!] as Uid)
    return uids
  }
}

/** XOR with this maps an unsigned distance to a signed one in the same order, which V8 need not box. */
const SIGN = 1 << 31

/**
 * Adds to `chosen` the first reachable successor not yet in it, and the unreachable members before that one.
 * A linear scan is cheaper than sorting each ring after every membership change.
 */
function addSuccessors(
  { uids }: UidIndex,
  positions: Int32Array,
  observer: number,
  unreachable: (uid: Uid) => boolean,
  chosen: Set<Uid>,
): void {
  const start = positions[observer] as number
  let nearest = -1
  let nearestDistance = 0
  const visited: { readonly slot: number; readonly distance: number }[] = []
  for (let slot = 0; slot < uids.length; slot++) {
    const distance = (((positions[slot] as number) - start) | 0) ^ SIGN
    if ((nearest >= 0 && distance >= nearestDistance) || slot === observer) continue
    const uid = uids[slot] as Uid
    if (chosen.has(uid)) continue
    if (unreachable(uid)) visited.push({ slot, distance })
    else {
      nearest = slot
      nearestDistance = distance
    }
  }
  for (const { slot, distance } of visited.sort((a, b) => a.distance - b.distance))
    if (nearest < 0 || distance < nearestDistance) chosen.add(uids[slot] as Uid)
  if (nearest >= 0) chosen.add(uids[nearest] as Uid)
}
