/** Whether a node is to be given work, and why not: the same for `cluster.health()` and `/health/ready`. */
import type { ClusterState } from '../../core/model/model.js'
import type { EventHub } from '../events/hub.js'
import { eventText } from '../text/events.js'

/** `why` is a sentence for people. */
export type Health =
  | { readonly ready: true; readonly why?: undefined }
  | { readonly ready: false; readonly why: string }

export const ENDED = 'this node has ended'

/** Events by which a node that is in no cluster says why. */
export const ABSENCES = ['bootstrapWaiting', 'foundingWaits', 'rejoining'] as const

/** Of a node that is in a cluster. */
export function whyNotReady({ self, fenced, formed }: ClusterState): string | undefined {
  if (self.status === 'joining' && !formed)
    return 'this node is joining, and waits until the first members are enough (minMembers)'
  if (self.status !== 'up' && self.status !== 'weaklyUp') return `this node is ${self.status}`
  return fenced
    ? 'this process stood still, or reaches too few members, and awaits word that it is still a member'
    : undefined
}

export class HealthWatch {
  #said = 'it looks for one'

  constructor(hub: EventHub) {
    for (const type of ABSENCES)
      hub.on(type, (event) => {
        this.#said = eventText(event).text
      })
  }

  /** Without a state the node has ended. */
  of(state: ClusterState | undefined): Health {
    if (state === undefined) return { ready: false, why: ENDED }
    const why = state.members.length > 0 ? whyNotReady(state) : `this node is in no cluster: ${this.#said}`
    return why === undefined ? { ready: true } : { ready: false, why }
  }
}
