/**
 * Chooses the less busy of two random members (Mitzenmacher, "The Power of Two Choices in Randomized Load
 * Balancing"). It balances almost as well as a full scan, and independent routers do not herd onto one
 * member.
 */
import type { Routee, RoutingStrategy } from './routee.js'

export class PowerOfTwoChoices implements RoutingStrategy {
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
