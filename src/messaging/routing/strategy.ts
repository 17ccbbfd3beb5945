/** Creates routing strategies by name. */

import { compareAddress } from '../../base/address.js'
import type { Member } from '../../membership/model/model.js'
import { hashText, weightOf } from './hash.js'
import type { Routee, RoutingStrategy } from './routee.js'

export const ROUTING_STRATEGIES = ['roundRobin', 'leastInFlight', 'rendezvous', 'powerOfTwoChoices'] as const
export type RoutingStrategyName = (typeof ROUTING_STRATEGIES)[number]

/** `random` returns numbers in [0, 1). It also staggers the first choices of routers that start together. */
export function routingStrategy(name: RoutingStrategyName, random: () => number): RoutingStrategy {
  switch (name) {
    case 'roundRobin':
      return new RoundRobin(random)
    case 'leastInFlight':
      return new LeastInFlight(random)
    case 'rendezvous':
      return new Rendezvous()
    case 'powerOfTwoChoices':
      return new PowerOfTwoChoices(random)
  }
}

/** Chooses the member with the fewest pending requests from this router. Ties are broken round-robin. */
class LeastInFlight implements RoutingStrategy {
  /**
   * The index at which the search starts. It rotates, or the first member would get all traffic at low load.
   */
  #from: number

  constructor(random: () => number) {
    this.#from = Math.floor(random() * 2 ** 31)
  }

  choose(routees: readonly Routee[]): Routee {
    const count = routees.length
    let at = this.#from % count
    let best = at
    for (let step = 1; step < count && routees[best]!.inFlight > 0; step++) {
      at = at + 1 === count ? 0 : at + 1
      if (routees[at]!.inFlight < routees[best]!.inFlight) best = at
    }
    this.#from = best + 1
    return routees[best]!
  }
}

/**
 * Chooses the less busy of two random members (Mitzenmacher, "The Power of Two Choices in Randomized Load
 * Balancing"). It balances almost as well as a full scan, and independent routers do not herd onto one
 * member.
 */
class PowerOfTwoChoices implements RoutingStrategy {
  readonly #random: () => number

  constructor(random: () => number) {
    this.#random = random
  }

  choose(routees: readonly Routee[]): Routee {
    const count = routees.length
    const at = Math.floor(this.#random() * count)
    const one = routees[at]!
    if (count === 1) return one
    // Drawn from the others, so that the two are never the same.
    const other = routees[(at + 1 + Math.floor(this.#random() * (count - 1))) % count]!
    return other.inFlight < one.inFlight ? other : one
  }
}

/**
 * Chooses members in address order. A membership change does not disturb the rotation of the other members.
 */
class RoundRobin implements RoutingStrategy {
  readonly #random: () => number
  /** The index of `#last` in `#list`. */
  #at = 0
  #list: readonly Routee[] | undefined
  #last: Member | undefined

  constructor(random: () => number) {
    this.#random = random
  }

  choose(routees: readonly Routee[]): Routee {
    this.#at = routees === this.#list ? (this.#at + 1) % routees.length : this.#successor(routees)
    this.#list = routees
    const chosen = routees[this.#at]!
    this.#last = chosen.member
    return chosen
  }

  /** Finds the member after the last one chosen, which may no longer be in the list. */
  #successor(routees: readonly Routee[]): number {
    const last = this.#last
    if (last === undefined) return Math.floor(this.#random() * routees.length)
    const next = routees.findIndex(({ member }) => {
      const order = compareAddress(member.address, last.address)
      return order > 0 || (order === 0 && member.uid > last.uid)
    })
    return next === -1 ? 0 : next
  }
}

const KEY_SEED = 0

/**
 * Rendezvous hashing (Thaler and Ravishankar, "highest random weight"). Routers that see the same members map
 * a key to the same member. When a member joins or leaves, only its own keys move.
 */
export class Rendezvous implements RoutingStrategy {
  choose(routees: readonly Routee[], key: string): Routee {
    const hash = hashText(key, KEY_SEED)
    let best = routees[0]!
    let bestWeight = weightOf(hash, best.hashHigh, best.hashLow)
    for (let i = 1; i < routees.length; i++) {
      const routee = routees[i]!
      const weight = weightOf(hash, routee.hashHigh, routee.hashLow)
      if (weight < bestWeight || (weight === bestWeight && routee.member.uid > best.member.uid)) continue
      best = routee
      bestWeight = weight
    }
    return best
  }
}
