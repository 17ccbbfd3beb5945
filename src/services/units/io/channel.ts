/**
 * Sends allocation messages. In large clusters it suppresses duplicates, to avoid overloading slow members.
 */
import type { Uid } from '../../../base/address.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { AllocationInput, AllocationMessage } from '../allocation/machine-io.js'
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

/** Reports are batched for the member count divided by this, in milliseconds. */
const MEMBERS_PER_BATCH_MS = 20

/**
 * Passes received messages to the allocation machine. An optimisation: a step of the coordinator visits all
 * members, so in a large cluster one step takes many reports.
 */
export class AllocationInbox {
  #reports: AllocationInput[] = []
  #timer: { cancel(): void } | undefined

  constructor(
    private readonly runtime: ServiceRuntime,
    private readonly submit: (inputs: readonly AllocationInput[]) => void,
  ) {}

  add(input: Extract<AllocationInput, { readonly type: 'message' }>): void {
    const { cluster, clock } = this.runtime
    const delayMs = Math.floor(cluster.state.members.length / MEMBERS_PER_BATCH_MS)
    if (delayMs === 0 || input.message.type !== 'report') return this.submit([input])
    this.#reports.push(input)
    this.#timer ??= clock.schedule(delayMs, () => {
      const reports = this.#reports
      this.clear()
      this.submit(reports)
    })
  }

  clear(): void {
    this.#timer?.cancel()
    this.#timer = undefined
    this.#reports = []
  }
}
