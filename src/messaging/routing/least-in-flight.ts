/** Chooses the member with the fewest pending requests from this router. Ties are broken round-robin. */
import type { Routee, RoutingStrategy } from './routee.js'

export class LeastInFlight implements RoutingStrategy {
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
