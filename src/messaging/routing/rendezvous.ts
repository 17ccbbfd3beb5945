/**
 * Rendezvous hashing (Thaler and Ravishankar, "highest random weight"). Routers that see the same members map
 * a key to the same member. When a member joins or leaves, only its own keys move.
 */
import { hashText, weightOf } from './hash.js'
import type { Routee, RoutingStrategy } from './routee.js'

const KEY_SEED = 0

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
