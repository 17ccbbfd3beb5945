/** A member as one router sees it: whom it may choose, and what it has learned of it by sending. */
import type { Member } from '../../core/model/model.js'
import { DISTANCE, type Distance } from '../peers/local-reachability.js'
import { hashText } from './hash.js'

export class Routee {
  /** Replaced when the cluster's word on the member changes. */
  member: Member
  /** Requests of this router that are not answered yet. */
  inFlight = 0
  /** Until then it is passed over where another can be chosen. */
  setAsideUntilMs = Number.NEGATIVE_INFINITY
  /** How this node reaches it. */
  distance: Distance = DISTANCE.direct
  /** Quarantined: nothing will ever go to this incarnation. */
  lost = false
  /**
   * Its place for rendezvous, 64 bits in two halves. Of the nodeId, which survives a restart: keys come home to the next
   * incarnation.
   */
  readonly placeHigh: number
  readonly placeLow: number

  constructor(member: Member) {
    this.member = member
    this.placeHigh = hashText(member.nodeId, 1)
    this.placeLow = hashText(member.nodeId, 2)
  }
}

/** How a router chooses among the members it may choose. A strategy sees nothing else, and sends nothing. */
export interface RoutingStrategy {
  /** True when a key decides: what belongs together must then stay together, so nothing but a failed request goes elsewhere. */
  readonly keyed: boolean
  /** One of `routees`: at least one, each once, ordered by address. `key` is empty for a strategy without keys. */
  choose(routees: readonly Routee[], key: string): Routee
}
