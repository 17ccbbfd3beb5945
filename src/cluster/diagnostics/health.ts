/** Computes a node's readiness, for `cluster.health()` and `/health/ready`. */

import type { Uid } from '../../base/address.js'
import type { ClusterState } from '../../membership/model/model.js'
import { isInService } from '../../membership/model/serving.js'
import type { StayingVoters } from '../../membership/view/staying-voters.js'
import type { EventHub } from '../events/hub.js'
import { eventText } from '../text/events.js'

/** Whether the node should receive traffic. If not, `why` gives the reason. */
export type Health = (
  | { readonly ready: true; readonly why?: undefined }
  | { readonly ready: false; readonly why: string }
) & {
  /** When the node's certificate expires, in ISO 8601. Absent without `tls`. After that it is not ready. */
  readonly certificateExpiresAt?: string
}

export const ENDED = 'this node has ended'

/** The events that explain why a node is not in a cluster. */
export const ABSENCES = ['bootstrapWaiting', 'foundingWaits', 'rejoining'] as const

/** Returns why a member is not ready, or undefined if it is ready. */
export function whyNotReady({ self, fenced, formed }: ClusterState): string | undefined {
  if (self.status === 'joining' && !formed)
    return 'this node is joining, and waits until enough members have joined (minMembers)'
  if (!isInService(self)) return `this node is ${self.status}`
  return fenced
    ? 'this process was paused or has no quorum, and waits for confirmation that it is still a member'
    : undefined
}

const REMEDY = 'Bring the unreachable members back, or down them'

export class HealthWatch {
  readonly #stayingVoters: () => StayingVoters | undefined
  #lastEventText = 'it looks for one'
  /** The incarnation that has reported ready. */
  #readyUid: Uid | undefined

  constructor(hub: EventHub, stayingVoters: () => StayingVoters | undefined) {
    this.#stayingVoters = stayingVoters
    for (const type of ABSENCES)
      hub.on(type, (event) => {
        this.#lastEventText = eventText(event).text
      })
  }

  /** `state` is undefined once the node has stopped. `fault` keeps even a member from working. */
  of(state: ClusterState | undefined, fault: string | undefined): Health {
    if (state === undefined) return { ready: false, why: ENDED }
    const why =
      state.members.length > 0
        ? (whyNotReady(state) ?? this.#whyAtRisk(state) ?? fault)
        : `this node is in no cluster: ${this.#lastEventText}`
    if (why !== undefined) return { ready: false, why }
    this.#readyUid = state.self.uid
    return { ready: true }
  }

  /**
   * M3: stops a rolling restart before it takes the last voter. A member that has reported ready stays so beside
   * that voter, which would otherwise get all the traffic.
   */
  #whyAtRisk({ self }: ClusterState): string | undefined {
    const voters = self.status === 'weaklyUp' ? this.#stayingVoters() : undefined
    if (voters === 'none')
      return `this node is weakly up, and will end because it reaches no member that is up. ${REMEDY}`
    if (voters === 'last' && this.#readyUid !== self.uid)
      return `this node is weakly up, and would end if the last reachable member that is up stopped. ${REMEDY}`
    return undefined
  }
}
