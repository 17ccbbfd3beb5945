/**
 * Who watches whom, computed alike by everybody from the set of members. Up to K + 1 members: everyone watches
 * everyone. Above: K pseudo-random rings, and each node watches its successor on each, walking past those it has
 * already; an expander, so that news reaches N nodes in O(log N) steps over O(K) links each.
 */

import { type Roster, rosterOf } from '../collections/uid-index.js'
import type { Uid } from '../model/address.js'
import { Topology } from './rings.js'

/** The last one made: nodes of one process mostly know the same members, and a thousand of them need one, not a thousand. */
let latest:
  | { readonly topology: Topology; readonly roster: Roster; readonly observersMax: number }
  | undefined

/** Those that gossip takes (`following.ts`). */
const RINGS_IN_CUT = 3

export class Overlay {
  private readonly observersMax: number
  private roster = rosterOf([])
  private known: Topology | undefined
  /** Whom somebody watches while all of them can be reached. */
  private undisturbed: { readonly observer: Uid; readonly subjects: readonly Uid[] } | undefined

  /** `observersMax` is K, the number of rings. */
  constructor(observersMax: number) {
    this.observersMax = observersMax
  }

  /** Takes the members in order, removed ones excluded; cheap when they have not changed. */
  update(members: readonly Uid[]): void {
    const roster = rosterOf(members)
    if (roster === this.roster) return
    this.roster = roster
    this.known = undefined
    this.undisturbed = undefined
  }

  /** The whole of it; made when somebody asks. */
  get topology(): Topology {
    if (this.known !== undefined) return this.known
    const { roster, observersMax } = this
    if (latest?.observersMax !== observersMax || latest.roster !== roster)
      latest = { topology: new Topology(roster, observersMax), roster, observersMax }
    this.known = latest.topology
    return this.known
  }

  /** Whom `observer` watches when nobody is unreachable. */
  subjectsOf(observer: Uid): readonly Uid[] {
    const { topology } = this
    const place = topology.placeOf(observer)
    return place === undefined ? [] : this.named(topology.subjectsOf(place))
  }

  /** Who watches `subject`: the inverse of `subjectsOf`. */
  observersOf(subject: Uid): readonly Uid[] {
    const { topology } = this
    const place = topology.placeOf(subject)
    return place === undefined ? [] : this.named(topology.observersOf(place))
  }

  /**
   * Whom `observer` watches now: K reachable subjects, and the unreachable ones met on the way, so that many
   * that die at once are still watched by somebody living. Needs no topology: members come and go often.
   */
  watchedBy(observer: Uid, unreachable: (uid: Uid) => boolean): readonly Uid[] {
    const { roster, observersMax } = this
    const { uids } = roster
    const place = roster.placeOf(observer)
    if (place === undefined) return []
    if (uids.length <= observersMax + 1) return uids.filter((uid) => uid !== observer)
    // Most deaths concern none of one's own subjects.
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
   * The same where a large part is missing: its subjects as they were, and the next reachable member on a few rings, so that all of this side are
   * watched and linked. The roll call tells of the others. To watch all on the way would double the accusations, and on a small side have
   * everybody dial everybody.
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

/** Turns an unsigned distance into a signed number of the same order: V8 takes memory for half of all unsigned ones. */
const SIGN = 1 << 31

/**
 * Adds to `chosen` the first reachable successor that it lacks, and the unreachable ones before it. Reads all members instead of keeping their order
 * on each ring: to sort them would cost more, and they come and go often.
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
