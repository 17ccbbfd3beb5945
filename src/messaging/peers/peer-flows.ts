/** Exchanges the back-pressure frames with one peer, and holds the flows to it. See `OutboundFlow`. */
import { SkeinError } from '../../base/errors.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { AssociationEnd } from '../../transport/data/association.js'
import type { DataLane } from '../../transport/transport.js'
import { DataKind } from '../../wire/data-frame.js'
import type { Payload } from '../bytes.js'
import { peerText } from '../failures.js'
import { decodeFlowFrame, encodeFlowFrame, topicOfKey } from '../flow/frames.js'
import { FLOW_LIMITS } from '../flow/limits.js'
import { OutboundFlow } from '../flow/outbound-flow.js'
import type { Link } from '../ports.js'
import type { SendOptions } from '../types.js'

export class PeerFlows {
  /** The flow of the latest one-way message, if it has one. `Peer.drain` waits for this flow only. */
  latest: OutboundFlow | undefined
  private readonly flows = new Map<string, OutboundFlow>()
  private readonly poll = new Deadline(() => this.onPoll())

  constructor(private readonly link: Link) {}

  get isIdle(): boolean {
    return this.flows.size === 0
  }

  /** Returns the flow with this key. The peer must be known to answer queries. */
  open(key: string, window: number = FLOW_LIMITS.windowMin): OutboundFlow {
    return this.flows.get(key) ?? this.add(key, window)
  }

  /** Queues a one-way message. Throws `ERR_SKEIN_OUTBOX_FULL` if its flow is full. */
  post(topic: string, payload: Payload, options: SendOptions | undefined): void {
    const { link } = this
    const flow = this.flows.get(topic)
    this.latest = flow
    if (flow?.isFull === true) {
      link.endpoint.counters.outboxFull += 1
      throw new SkeinError(
        'ERR_SKEIN_OUTBOX_FULL',
        `the handler of ${JSON.stringify(topic)} on ${peerText(link.sender)} is ${flow.messages} messages (${flow.bytes} bytes) behind; nothing was queued. Await drain(), or send less`,
        { retryable: true },
      )
    }
    link.post(DataKind.message, topic, 0, payload, options)
    flow?.onSent(Buffer.byteLength(payload))
  }

  /** Asks the peer to send a query: its messages are piling up here, or they have room again. */
  notify(key: string): void {
    this.write(DataKind.flowNotice, key, [])
  }

  onNotice(body: Uint8Array): void {
    const key = decodeFlowFrame(body, 0)?.key
    if (key !== undefined && (this.flows.has(key) || this.flows.size < FLOW_LIMITS.flowsMax))
      this.open(key, 0).ask()
  }

  onQuery(body: Uint8Array): void {
    const frame = decodeFlowFrame(body, 2)
    if (frame === undefined) return
    const { endpoint, sender } = this.link
    const { queued, window, limit, hasLoop } = endpoint.topics.flow.report(frame.key, sender.uid)
    const numbers = [...frame.numbers, queued.messages, queued.bytes, limit.messages, limit.bytes, window]
    this.write(DataKind.flowReport, frame.key, [...numbers, hasLoop ? 1 : 0])
  }

  onReport(body: Uint8Array): void {
    const frame = decodeFlowFrame(body, 8)
    if (frame === undefined) return
    const { key, numbers } = frame
    const amountAt = (index: number) => ({ messages: numbers[index]!, bytes: numbers[index + 1]! })
    this.flows.get(key)?.onReport(amountAt(0), {
      queued: amountAt(2),
      limit: amountAt(4),
      window: numbers[6]!,
      hasLoop: numbers[7] === 1,
    })
  }

  /** Reports what a lost peer had last queued. A peer that leaves reports its own queues. */
  end(reason: AssociationEnd): void {
    const { endpoint, sender: peer } = this.link
    endpoint.plane.clear(this.poll)
    for (const [key, flow] of this.flows) {
      const { messages: count, bytes } = flow.report.queued
      const topic = flow.reportedTopic ?? topicOfKey(key)
      flow.end()
      if (count > 0 && reason !== 'left' && reason !== 'closed')
        endpoint.deadLetter({ type: 'deadLetter', reason, peer, topic, bytes, count, maybeDelivered: true })
    }
    this.flows.clear()
  }

  private add(key: string, window: number): OutboundFlow {
    const { outboxMessagesMax, outboxBytesMax, largeOutboxBytesMax, largeMessageBytes } =
      this.link.endpoint.options
    const capacity = { messages: outboxMessagesMax, bytes: outboxBytesMax }
    const flow = new OutboundFlow(window, capacity, ({ messages, bytes }, lastBytes) => {
      const isLarge = lastBytes > largeMessageBytes
      if (isLarge) capacity.bytes = largeOutboxBytesMax
      this.write(DataKind.flowQuery, key, [messages, bytes], isLarge ? 'large' : 'ordinary')
    })
    this.flows.set(key, flow)
    this.pollLater()
    return flow
  }

  private pollLater(): void {
    const { plane } = this.link.endpoint
    if (this.poll.index < 0 && !plane.isClosing) plane.set(this.poll, plane.nowMs() + FLOW_LIMITS.pollMs)
  }

  private onPoll(): void {
    for (const [key, flow] of this.flows) {
      if (flow.onPoll()) continue
      flow.end()
      this.flows.delete(key)
    }
    if (this.flows.size > 0) this.pollLater()
  }

  /** The next poll makes up for a frame that finds no room. */
  private write(kind: DataKind, key: string, numbers: readonly number[], name: DataLane = 'ordinary'): void {
    const { link } = this
    const { options, plane } = link.endpoint
    if (link.association.ended !== undefined || plane.isClosing) return
    const lane = link.lane(name)
    if (lane.outbox.unackedFrames >= 2 * options.outboxMessagesMax) return
    const body = encodeFlowFrame(key, numbers)
    lane.outbox.append(kind, 0, 0, 0, body)
    link.queued(lane)
  }
}
