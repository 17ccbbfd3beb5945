/**
 * Another strategy, among the members of the own zone while one of them has room; then among those of other zones that have; then among all. Whoever
 * cannot be sent to, is stalled or has a full outbox is not offered in the first place.
 */
import type { Routee, RoutingStrategy } from './routee.js'

export class OwnZoneFirst implements RoutingStrategy {
  readonly keyed = false
  /** One for each side: turns that are taken abroad must not disturb those at home. */
  readonly #home: RoutingStrategy
  readonly #abroad: RoutingStrategy
  readonly #zone: string
  readonly #hasRoom: (routee: Routee) => boolean
  #all: readonly Routee[] | undefined
  #near: readonly Routee[] = []

  /** `inFlightMax`: with so many unanswered requests of this router a member has no room. */
  constructor(make: () => RoutingStrategy, zone: string, inFlightMax: number) {
    this.#home = make()
    this.#abroad = make()
    this.#zone = zone
    this.#hasRoom = ({ inFlight }) => inFlight < inFlightMax
  }

  choose(routees: readonly Routee[], key: string): Routee {
    if (routees !== this.#all) {
      this.#all = routees
      this.#near = routees.filter(({ member }) => member.zone === this.#zone)
    }
    if (this.#near.length === 0) return this.#abroad.choose(routees, key)
    const first = this.#home.choose(this.#near, key)
    if (this.#hasRoom(first)) return first
    const near = this.#near.filter(this.#hasRoom)
    if (near.length > 0) return this.#home.choose(near, key)
    const free = routees.filter(this.#hasRoom)
    return this.#abroad.choose(free.length > 0 ? free : routees, key)
  }
}
