/**
 * Whose news a node follows. Every link carries beats; if every link carried gossip as well, each change would reach a
 * node once over each of its 2 K links. So a node follows the nearest of its linked peers on both sides of a few rings:
 * each ring is a closed circle through all members, and a few of them together spread news in O(log N) steps.
 */

import type { Env } from '../context/context.js'
import type { Uid } from '../model/address.js'
import { ringPosition } from '../model/hash.js'

/** Rings on which both neighbours are followed: up to six peers, of which half may fall silent before news slows down. */
const RINGS = 3

/** While links open and members come a nearer neighbour may appear at any moment, and each change of mind costs an exchange of vectors. */
const CHOICE_INTERVAL_MS = 100

/** Where an incarnation stands on each of the rings. */
export type Places = readonly number[]

export interface Followable {
  readonly uid: Uid
  readonly places: Places
}

export function placesOf(uid: Uid): Places {
  const places: number[] = []
  for (let ring = 0; ring < RINGS; ring++) places.push(ringPosition(uid, ring))
  return places
}

/** Those of `peers` that stand next to `self`, on either side of each ring. */
export function neighboursOf(self: Places, peers: readonly Followable[]): ReadonlySet<Uid> {
  const neighbours = new Set<Uid>()
  const [first] = peers
  if (first === undefined) return neighbours
  for (let ring = 0; ring < RINGS; ring++) {
    const distance = (peer: Followable): number =>
      ((peer.places[ring] as number) - (self[ring] as number)) >>> 0
    let [next, previous] = [first, first]
    for (const peer of peers) {
      if (distance(peer) < distance(next)) next = peer
      if (distance(peer) > distance(previous)) previous = peer
    }
    neighbours.add(next.uid).add(previous.uid)
  }
  return neighbours
}

export class Following {
  private readonly env: Env
  private readonly places: Places
  private chosen: ReadonlySet<Uid> = new Set()
  private chosenMs = Number.NEGATIVE_INFINITY
  /** What the choice was made from. */
  private basis: readonly unknown[] = []
  /** The basis has changed since. */
  private isOpen = false

  constructor(env: Env) {
    this.env = env
    this.places = placesOf(env.self)
  }

  /** Whom to follow; the same set until a better one is due. `linksVersion` rises when a link opens or closes. */
  choose(links: ReadonlyMap<Uid, Followable>, linksVersion: number): ReadonlySet<Uid> {
    const { state, verdicts, self, nowMs } = this.env
    const basis = [linksVersion, state.membersVersion, verdicts, state.rows.get(self)]
    this.isOpen ||= basis.some((value, i) => value !== this.basis[i])
    if (!this.isOpen) return this.chosen
    const hasOne = [...this.chosen].some((uid) => links.has(uid))
    if (hasOne && nowMs < this.chosenMs + CHOICE_INTERVAL_MS) return this.chosen
    this.isOpen = false
    this.basis = basis
    this.chosenMs = nowMs
    const well = this.wellAmong(links)
    this.chosen = this.withOwnZone(neighboursOf(this.places, well), well)
    return this.chosen
  }

  /** Each zone has circles of its own, too: its news reaches its members without a way through others. */
  private withOwnZone(chosen: ReadonlySet<Uid>, well: readonly Followable[]): ReadonlySet<Uid> {
    const { settings, state } = this.env
    const zone = settings.site?.zone
    if (zone === undefined) return chosen
    const near = well.filter(({ uid }) => state.living(uid)?.site?.zone === zone)
    return new Set([...chosen, ...neighboursOf(this.places, near)])
  }

  nextDeadline(): number | undefined {
    return this.isOpen ? this.chosenMs + CHOICE_INTERVAL_MS : undefined
  }

  /**
   * Living members that neither this node nor the cluster takes for unreachable or stalled: others pass nothing on. Where there is none, those
   * that this node has nothing against: they may take each other for unreachable for as long as neither hears of the other.
   */
  private wellAmong(links: ReadonlyMap<Uid, Followable>): Followable[] {
    const { state, verdicts, self } = this.env
    const accused = new Set(state.rows.get(self)?.rows.map((row) => row.subject))
    const heard = [...links.values()].filter(({ uid }) => {
      const status = state.living(uid)?.status
      return status !== undefined && status !== 'down' && !accused.has(uid)
    })
    const well = heard.filter(({ uid }) => !verdicts.status.has(uid))
    return well.length > 0 ? well : heard
  }
}
