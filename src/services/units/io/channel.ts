/** Carries the words of keeper and runners. Both repeat what is not answered, which among many members must not make a slow one slower. */
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Uid } from '../../../core/model/address.js'
import { isSkeinError } from '../../../errors.js'
import type { WorkMessage } from '../allocation/machine-io.js'
import { WORK_LIMITS } from '../limits.js'
import { encodeWork } from './codec.js'

/** Reserved for it. */
export const WORK_TOPIC = 'skein:work'

export class WorkPost {
  readonly #cluster: ServiceRuntime['cluster']
  readonly #answer: (from: Uid, message: WorkMessage) => void
  /** What has not arrived yet, as far as is known. */
  readonly #underWay = new Set<string>()

  /** `answer`: in the name of a member that cannot. */
  constructor(cluster: ServiceRuntime['cluster'], answer: (from: Uid, message: WorkMessage) => void) {
    this.#cluster = cluster
    this.#answer = answer
  }

  /** What does not arrive is said again; whoever cannot be reached is told later. */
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
        // It knows nothing of units, and so has none.
        const nothing = { number: 1, order: 0, offers: [], holds: [], mourned: [] }
        this.#answer(to, { type: 'report', term: message.term, ...nothing })
      },
    )
  }
}

/** The same for a message and its repetitions. */
function keyOf(to: Uid, message: WorkMessage): string {
  const { type, term } = message
  const numbers =
    type === 'orders' ? [message.number, message.report] : type === 'report' ? message.number : ''
  return `${to} ${type} ${term.number} ${term.keeper} ${numbers}`
}
