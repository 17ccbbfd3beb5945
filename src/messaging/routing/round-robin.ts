/**
 * Chooses members in address order. A membership change does not disturb the rotation of the other members.
 */
import { compareAddress } from '../../base/address.js'
import type { Member } from '../../membership/model/model.js'
import type { Routee, RoutingStrategy } from './routee.js'

export class RoundRobin implements RoutingStrategy {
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
