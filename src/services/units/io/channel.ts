/**
 * Sends allocation messages. In large clusters it suppresses duplicates, to avoid overloading slow members.
 */

import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Uid } from '../../../core/model/address.js'
import { memberByUid } from '../../../core/model/member-index.js'
import { isSkeinError } from '../../../errors.js'
import type { AllocationMessage } from '../allocation/machine-io.js'
import { UNIT_LIMITS } from '../limits.js'
import { encodeAllocation } from './codec.js'

/** The reserved topic of the allocation protocol. */
export const ALLOCATION_TOPIC = 'skein:work'

export class AllocationChannel {
  readonly #cluster: ServiceRuntime['cluster']
  readonly #answer: (from: Uid, message: AllocationMessage) => void
  /** The keys of messages in flight. */
  readonly #inFlight = new Set<string>()

  /** `answer` delivers an empty report on behalf of a member that has no unit service. */
  constructor(cluster: ServiceRuntime['cluster'], answer: (from: Uid, message: AllocationMessage) => void) {
    this.#cluster = cluster
    this.#answer = answer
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
    this.#cluster.request({ uid: to }, ALLOCATION_TOPIC, encodeAllocation(message), { timeoutMs }).then(
      () => this.#inFlight.delete(key),
      (error) => {
        this.#inFlight.delete(key)
        if (message.type !== 'ask' || !isSkeinError(error) || error.code !== 'ERR_SKEIN_NO_HANDLER') return
        // A member without a unit service holds no units.
        const emptyReport = { number: 1, order: 0, offers: [], holds: [], downed: [] }
        this.#answer(to, { type: 'report', term: message.term, ...emptyReport })
      },
    )
  }
}

/** A message and its retransmissions have the same key. */
function keyOf(to: Uid, message: AllocationMessage): string {
  const { type, term } = message
  const numbers =
    type === 'orders' ? [message.number, message.report] : type === 'report' ? message.number : ''
  return `${to} ${type} ${term.number} ${term.coordinator} ${numbers}`
}
