/**
 * Adds zone preference to another strategy. It chooses among the members with spare capacity in the local
 * zone, then among those in any zone, then among all members.
 */
import type { Routee, RoutingStrategy } from './routee.js'

export class OwnZoneFirst implements RoutingStrategy {
  readonly keyed = false
  /** Separate instances, so that spillover does not disturb the rotation within the local zone. */
  readonly #local: RoutingStrategy
  readonly #remote: RoutingStrategy
  readonly #zone: string
  readonly #hasRoom: (routee: Routee) => boolean
  #all: readonly Routee[] | undefined
  #near: readonly Routee[] = []

  /** A member has spare capacity while it has fewer than `inFlightMax` pending requests from this router. */
  constructor(make: () => RoutingStrategy, zone: string, inFlightMax: number) {
    this.#local = make()
    this.#remote = make()
    this.#zone = zone
    this.#hasRoom = ({ inFlight }) => inFlight < inFlightMax
  }

  choose(routees: readonly Routee[], key: string): Routee {
    if (routees !== this.#all) {
      this.#all = routees
      this.#near = routees.filter(({ member }) => member.zone === this.#zone)
    }
    if (this.#near.length === 0) return this.#remote.choose(routees, key)
    const first = this.#local.choose(this.#near, key)
    if (this.#hasRoom(first)) return first
    const near = this.#near.filter(this.#hasRoom)
    if (near.length > 0) return this.#local.choose(near, key)
    const free = routees.filter(this.#hasRoom)
    return this.#remote.choose(free.length > 0 ? free : routees, key)
  }
}
