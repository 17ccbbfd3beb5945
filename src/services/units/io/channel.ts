/**
 * Sends allocation messages. In large clusters it suppresses duplicates, to avoid overloading slow members.
 */

import type { Uid } from '../../../base/address.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { AllocationMessage } from '../allocation/machine-io.js'
import { UNIT_LIMITS } from '../limits.js'
import { encodeAllocation } from './codec.js'

/** The reserved topic of the allocation protocol. */
export const ALLOCATION_TOPIC = 'skein:work'

export class AllocationChannel {
  readonly #cluster: ServiceRuntime['cluster']
  /** The keys of messages in flight. */
  readonly #inFlight = new Set<string>()

  constructor(cluster: ServiceRuntime['cluster']) {
    this.#cluster = cluster
  }

  /** Best effort: the allocation machine repeats unacknowledged messages. */
  send(to: Uid, message: AllocationMessage): void {
    const { members } = this.#cluster.state
    const member = memberByUid(members, to)
    const key = keyOf(to, message)
    if (member === undefined || member.reachability === 'unreachable' || this.#inFlight.has(key)) return
    const { repeatMs, repeatMembers, inFlightMsMax } = UNIT_LIMITS
    const timeoutMs = Math.min(inFlightMsMax, repeatMs * Math.ceil(members.length / repeatMembers))
    // In a small cluster a request times out before it is repeated, so there is no duplicate to suppress.
    if (timeoutMs > repeatMs) this.#inFlight.add(key)
    const done = () => this.#inFlight.delete(key)
    this.#cluster
      .request({ uid: to }, ALLOCATION_TOPIC, encodeAllocation(message), { timeoutMs })
      .then(done, done)
  }
}

/** A message and its retransmissions have the same key. */
function keyOf(to: Uid, message: AllocationMessage): string {
  const { type, term } = message
  const numbers =
    type === 'orders' ? [message.number, message.report] : type === 'report' ? message.number : ''
  return `${to} ${type} ${term.number} ${term.coordinator} ${numbers}`
}
