/** Creates routing strategies by name. */
import { LeastInFlight } from './least-in-flight.js'
import { PowerOfTwoChoices } from './power-of-two-choices.js'
import { Rendezvous } from './rendezvous.js'
import { RoundRobin } from './round-robin.js'
import type { RoutingStrategy } from './routee.js'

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
