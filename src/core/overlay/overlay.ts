/**
 * The monitoring overlay: which members (observers) watch which (subjects). Every node derives the same
 * overlay from the member set.
 *
 * Up to K + 1 members form a full mesh. Larger clusters use K pseudo-random rings, as Rapid does: a node
 * watches its successor on each ring, skipping members that it already watches. The graph is an expander, so
 * an update reaches N nodes in O(log N) hops over O(K) links per node.
 */

import { type Roster, rosterOf } from '../collections/uid-index.js'
import type { Uid } from '../model/address.js'
import { Topology } from './rings.js'

/** The last topology built. Nodes in one process mostly know the same members, and share it. */
let latest:
  | { readonly topology: Topology; readonly roster: Roster; readonly observersMax: number }
  | undefined

/** The rings kept closed during a large partition: those that gossip uses (`gossip/gossip-peers.ts`). */
const RINGS_IN_CUT = 3

export class Overlay {
  private readonly observersMax: number
  private roster = rosterOf([])
  private known: Topology | undefined
  /** Cached result of `watchedBy`, valid while all its subjects are reachable. */
  private undisturbed: { readonly observer: Uid; readonly subjects: readonly Uid[] } | undefined

  /** `observersMax` is K, the number of rings. */
  constructor(observersMax: number) {
    this.observersMax = observersMax
  }

  /** Sets the current members, sorted by uid. Cheap if they have not changed. */
  update(members: readonly Uid[]): void {
    const roster = rosterOf(members)
    if (roster === this.roster) return
    this.roster = roster
    this.known = undefined
    this.undisturbed = undefined
  }

  /** The full observer graph, built on demand. */
  get topology(): Topology {
    if (this.known !== undefined) return this.known
    const { roster, observersMax } = this
    if (latest?.observersMax !== observersMax || latest.roster !== roster)
      latest = { topology: new Topology(roster, observersMax), roster, observersMax }
    this.known = latest.topology
    return this.known
  }

  /** Returns the members that `observer` watches when all are reachable. */
  subjectsOf(observer: Uid): readonly Uid[] {
    const { topology } = this
    const place = topology.placeOf(observer)
    return place === undefined ? [] : this.named(topology.subjectsOf(place))
  }

  /** Returns the members that watch `subject`: the inverse of `subjectsOf`. */
  observersOf(subject: Uid): readonly Uid[] {
    const { topology } = this
    const place = topology.placeOf(subject)
    return place === undefined ? [] : this.named(topology.observersOf(place))
  }

  /**
   * Returns the members that `observer` should watch now: K reachable successors, plus the unreachable
   * members before them on the rings. Members that fail together thus keep a live observer. It avoids
   * building the topology, which every membership change invalidates.
   */
  watchedBy(observer: Uid, unreachable: (uid: Uid) => boolean): readonly Uid[] {
    const { roster, observersMax } = this
    const { uids } = roster
    const place = roster.placeOf(observer)
    if (place === undefined) return []
    if (uids.length <= observersMax + 1) return uids.filter((uid) => uid !== observer)
    // Fast path: most failures affect none of this observer's subjects.
    if (this.undisturbed?.observer === observer && !this.undisturbed.subjects.some(unreachable))
      return this.undisturbed.subjects
    const chosen = new Set<Uid>()
    for (let ring = 0; ring < observersMax; ring++)
      walk(roster, roster.positionsOn(ring), place, unreachable, chosen)
    const subjects = [...chosen]
    if (!subjects.some(unreachable)) this.undisturbed = { observer, subjects }
    return subjects
  }

  /**
   * Replaces `watchedBy` when many members are unreachable. Returns the regular subjects plus the next
   * reachable member on a few rings, which keeps this side connected. The roll call covers the rest. Watching
   * every skipped member would double the suspicions, and make each node of a small side dial the whole
   * cluster.
   */
  watchedInCut(observer: Uid, unreachable: (uid: Uid) => boolean): readonly Uid[] {
    const { roster, observersMax } = this
    const place = roster.placeOf(observer)
    if (place === undefined) return []
    const met = new Set<Uid>()
    for (let ring = 0; ring < Math.min(observersMax, RINGS_IN_CUT); ring++)
      walk(roster, roster.positionsOn(ring), place, unreachable, met)
    return [...new Set([...this.subjectsOf(observer), ...[...met].filter((uid) => !unreachable(uid))])]
  }

  private named(places: Int32Array): readonly Uid[] {
    return Array.from(places, (place) => this.roster.uids[place] as Uid)
  }
}

/** XOR with this maps an unsigned distance to a signed one in the same order, which V8 need not box. */
const SIGN = 1 << 31

/**
 * Adds to `chosen` the first reachable successor not yet in it, and the unreachable members before that one.
 * A linear scan is cheaper than sorting each ring after every membership change.
 */
function walk(
  { uids }: Roster,
  positions: Int32Array,
  observer: number,
  unreachable: (uid: Uid) => boolean,
  chosen: Set<Uid>,
): void {
  const start = positions[observer] as number
  let nearest = -1
  let nearestDistance = 0
  const met: { readonly place: number; readonly distance: number }[] = []
  for (let place = 0; place < uids.length; place++) {
    const distance = (((positions[place] as number) - start) | 0) ^ SIGN
    if ((nearest >= 0 && distance >= nearestDistance) || place === observer) continue
    const uid = uids[place] as Uid
    if (chosen.has(uid)) continue
    if (unreachable(uid)) met.push({ place, distance })
    else {
      nearest = place
      nearestDistance = distance
    }
  }
  for (const { place, distance } of met.sort((a, b) => a.distance - b.distance))
    if (nearest < 0 || distance < nearestDistance) chosen.add(uids[place] as Uid)
  if (nearest >= 0) chosen.add(uids[nearest] as Uid)
}
