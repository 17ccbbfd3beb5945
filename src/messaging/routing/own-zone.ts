/**
 * Adds zone preference to another strategy. It chooses among the members with spare capacity in the local
 * zone, then among those in any zone, then among all members. A slow local zone loses its preference.
 */
import type { Routee, RoutingStrategy, ZoneAdvice } from './routee.js'

type Split = Readonly<Record<'all' | 'near' | 'far', readonly Routee[]>>

/** Shared, so that a new router need not scan the members. */
const splits = new WeakMap<readonly Routee[], Split>()

function split(routees: readonly Routee[]) {
  const parts = {
    all: routees,
    near: routees.filter(({ isLocal }) => isLocal),
    far: routees.filter(({ isLocal }) => !isLocal),
  }
  splits.set(routees, parts)
  return parts
}

export class OwnZoneFirst implements RoutingStrategy {
  /** Separate instances, so that spillover does not disturb the rotation within the local zone. */
  readonly #local: RoutingStrategy
  readonly #remote: RoutingStrategy
  readonly #hasRoom: (routee: Routee) => boolean
  #split: Split | undefined

  /** A member has spare capacity while it has fewer than `inFlightMax` pending requests. */
  constructor(make: () => RoutingStrategy, inFlightMax: number) {
    this.#local = make()
    this.#remote = make()
    this.#hasRoom = ({ inFlight }) => inFlight < inFlightMax
  }

  choose(routees: readonly Routee[], key: string, zone?: ZoneAdvice): Routee {
    if (this.#split?.all !== routees) this.#split = splits.get(routees) ?? split(routees)
    const { near, far } = this.#split
    if (near.length === 0) return this.#remote.choose(routees, key)
    if (zone !== undefined && far.length > 0) {
      if (zone.isSlow) return this.#remote.choose(routees, key)
      if (zone.takeSample()) return this.#remote.choose(far, key)
    }
    const first = this.#local.choose(near, key)
    if (this.#hasRoom(first)) return first
    const nearAndFree = near.filter(this.#hasRoom)
    if (nearAndFree.length > 0) return this.#local.choose(nearAndFree, key)
    const free = far.filter(this.#hasRoom)
    return this.#remote.choose(free.length > 0 ? free : routees, key)
  }
}
