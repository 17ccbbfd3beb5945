/**
 * The back-pressure of one node's handler queues and `for await` loops. Their messages leave the lane at once, so
 * that they delay no others. Senders instead ask how far behind each queue is (`peers/peer-flows.ts`).
 */
import type { Uid } from '../../base/address.js'
import type { Deadline } from '../../base/time/deadlines.js'
import type { DeadLetter, MessageContext, Sender } from '../types.js'
import type { Backlog } from './backlog.js'
import { type Amount, type FlowReport, groupKey, isPooled } from './frames.js'
import { FLOW_LIMITS } from './limits.js'
import type { OutboundFlow } from './outbound-flow.js'
import { QueueLoad } from './queue-load.js'
import type { RunningWork } from './running-work.js'

interface FlowPeer {
  readonly client: { readonly flows: { notify(key: string): void; open(key: string): OutboundFlow } }
}

/** The user endpoint of the node's current incarnation. */
export interface FlowEndpoint {
  readonly backlog: Backlog
  readonly plane: {
    readonly isHeld: boolean
    readonly isClosing: boolean
    set(deadline: Deadline, atMs: number): void
    get(uid: Uid): FlowPeer | undefined
    ensureIfRoom(uid: Uid, address: Sender['address'], nodeId: string): FlowPeer | undefined
  }
  deadLetter(letter: DeadLetter): void
  messageFailed(error: unknown, context: MessageContext, bytes: number): void
}

export class FlowControl {
  endpoint: FlowEndpoint | undefined
  /** The requests in all handler queues. They do not count against their peer's running handlers. */
  waitingRequests = 0
  readonly queues = new Set<{ discard(reason: 'closed'): void; schedule(): void }>()
  private readonly loads = new Map<string, readonly QueueLoad[]>()

  constructor(
    readonly running: RunningWork,
    readonly interceptors: { readonly isOn: boolean },
  ) {}

  /** Reports a consumer's load to its senders until `release` is called. A handler has no `group`. */
  track(topic: string, group: string | undefined, concurrency: number, limit: Amount) {
    const notify = (uid: Uid, key: string) => this.endpoint?.plane.get(uid)?.client.flows.notify(key)
    const load = new QueueLoad(topic, concurrency, limit, notify)
    const keys = group === undefined ? [topic] : [topic, groupKey(topic, group)]
    for (const key of keys) this.loads.set(key, [...(this.loads.get(key) ?? []), load])
    const release = (): void => {
      for (const key of keys) {
        const rest = this.loads.get(key)?.filter((other) => other !== load) ?? []
        if (rest.length > 0) this.loads.set(key, rest)
        else this.loads.delete(key)
      }
    }
    return { load, release }
  }

  /** The queues of a group add up. Otherwise the one that is furthest behind counts. */
  report(key: string, uid: Uid): FlowReport {
    const loads = this.loads.get(key) ?? []
    const nowMs = this.endpoint!.backlog.clock.nowMs()
    const pooled = isPooled(key)
    const { windowMax } = FLOW_LIMITS
    const queued = { messages: 0, bytes: 0 }
    const limit = { ...(loads[0]?.limitFor(uid, nowMs) ?? windowMax) }
    let window = pooled && loads.length > 0 ? 0 : limit.messages
    for (const load of loads) {
      const ownLimit = load.limitFor(uid, nowMs)
      for (const unit of ['messages', 'bytes'] as const) {
        const own = load.of(uid)?.[unit] ?? 0
        queued[unit] = pooled ? queued[unit] + own : Math.max(queued[unit], own)
        limit[unit] = Math.min(limit[unit], ownLimit[unit])
      }
      const own = load.window(nowMs, pooled)
      // A queue that is beyond its window takes no room from the others of its group.
      const part = loads.length > 1 ? Math.max(own, load.of(uid)?.messages ?? 0) : own
      window = Math.min(limit.messages, pooled ? window + part : Math.min(window, own))
    }
    const parts = pooled ? 2 * loads.length : 2
    for (const load of loads) {
      const sender = load.of(uid)
      if (sender === undefined) continue
      const messages = Math.min(window / parts, load.window(nowMs, pooled) / 2)
      const level = { messages, bytes: limit.bytes / parts }
      sender.unreported = 0
      if (sender.messages > level.messages || sender.bytes > level.bytes)
        sender.wakeAt = (sender.wakeAt ?? new Map()).set(key, level)
    }
    return { queued, window, limit, hasLoop: loads.some(({ loopBuffer }) => loopBuffer !== undefined) }
  }

  /** Returns undefined if the peer is gone, or this node is closing. */
  flowTo({ uid, address, nodeId }: Sender, key: string): OutboundFlow | undefined {
    const plane = this.endpoint?.plane
    return plane?.isClosing === false
      ? plane.ensureIfRoom(uid, address, nodeId)?.client.flows.open(key)
      : undefined
  }

  onOpen(endpoint: FlowEndpoint): void {
    if (this.endpoint !== undefined) this.onClose(this.endpoint)
    this.endpoint = endpoint
    for (const queue of this.queues) queue.schedule()
  }

  onClose(endpoint: FlowEndpoint): void {
    if (endpoint === this.endpoint) for (const queue of this.queues) queue.discard('closed')
  }
}
