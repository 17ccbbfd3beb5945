/** Computes a node's readiness, for `cluster.health()` and `/health/ready`. */

import type { ClusterState } from '../../core/model/model.js'
import { isInService } from '../../core/model/serving.js'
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

export class HealthWatch {
  #lastEventText = 'it looks for one'

  constructor(hub: EventHub) {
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
        ? (whyNotReady(state) ?? fault)
        : `this node is in no cluster: ${this.#lastEventText}`
    return why === undefined ? { ready: true } : { ready: false, why }
  }
}
