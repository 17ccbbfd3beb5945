/**
 * Sends allocation messages. In large clusters it suppresses duplicates, to avoid overloading slow members.
 */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Uid } from '../../../core/model/address.js'
import { isSkeinError } from '../../../errors.js'
import type { WorkMessage } from '../allocation/machine-io.js'
import { WORK_LIMITS } from '../limits.js'
import { encodeWork } from './codec.js'

/** The reserved topic of the allocation protocol. */
export const WORK_TOPIC = 'skein:work'

export class WorkPost {
  readonly #cluster: ServiceRuntime['cluster']
  readonly #answer: (from: Uid, message: WorkMessage) => void
  /** The keys of messages in flight. */
  readonly #underWay = new Set<string>()

  /** `answer` delivers an empty report on behalf of a member that has no unit service. */
  constructor(cluster: ServiceRuntime['cluster'], answer: (from: Uid, message: WorkMessage) => void) {
    this.#cluster = cluster
    this.#answer = answer
  }

  /** Best effort: the allocation machine repeats unacknowledged messages. */
  send(to: Uid, message: WorkMessage): void {
    const { members } = this.#cluster.state
    const member = members.find(({ uid }) => uid === to)
    const key = keyOf(to, message)
    if (member === undefined || member.reachability === 'unreachable' || this.#underWay.has(key)) return
    const { repeatMs, repeatMembers, underWayMsMax } = WORK_LIMITS
    const timeoutMs = Math.min(underWayMsMax, repeatMs * Math.ceil(members.length / repeatMembers))
    if (timeoutMs > repeatMs) this.#underWay.add(key)
    this.#cluster.request({ uid: to }, WORK_TOPIC, encodeWork(message), { timeoutMs }).then(
      () => this.#underWay.delete(key),
      (error) => {
        this.#underWay.delete(key)
        if (message.type !== 'ask' || !isSkeinError(error) || error.code !== 'ERR_SKEIN_NO_HANDLER') return
        // A member without a unit service holds no units.
        const nothing = { number: 1, order: 0, offers: [], holds: [], mourned: [] }
        this.#answer(to, { type: 'report', term: message.term, ...nothing })
      },
    )
  }
}

/** A message and its retransmissions have the same key. */
function keyOf(to: Uid, message: WorkMessage): string {
  const { type, term } = message
  const numbers =
    type === 'orders' ? [message.number, message.report] : type === 'report' ? message.number : ''
  return `${to} ${type} ${term.number} ${term.keeper} ${numbers}`
}
