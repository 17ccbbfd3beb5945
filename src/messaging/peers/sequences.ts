/**
 * Keeps the calls of one topic or entity in order across both lanes. Only the sender takes part, and only from a
 * large message until the peer has handled it. See "Order across the lanes" in docs/internals/data-lanes.md.
 */

import { type Linked, LinkedList } from '../../base/platform/linked-list.js'
import { SHARD_SIGN } from '../../membership/model/shard-sign.js'
import type { DataLane } from '../../transport/transport.js'
import { DATA_OVERHEAD_BYTES, DataKind, Lane } from '../../wire/data-frame.js'
import { reportedTopic } from '../dispatch/dead-letters.js'
import { isApplicationTopic, UNIT_TOPIC } from '../dispatch/topics.js'
import type { Link } from '../ports.js'

const NO_BYTES = new Uint8Array(0)

export interface Sequenced<M> extends Linked<M> {
  /** Undefined if the message keeps no order. */
  readonly key: string | undefined
  /** The message would use the ordinary lane, if it did not follow a large one. */
  readonly isSmall: boolean
  readonly body: { readonly length: number; readonly sent: number }
}

class Sequence<M extends Linked<M>> extends LinkedList<M> {
  /** The large messages in this list. */
  largeCount = 0
  /** The message that has left this list, and is not completely in the outbox yet. */
  current: M | undefined
  hasUsedLargeLane = false

  constructor(readonly key: string) {
    super()
  }
}

interface SequencePorts<M> {
  /** Starts the transfer of a message. */
  start(message: M): void
  /** Appends small messages to the ordinary outbox. */
  release(messages: readonly M[]): void
}

/** The topic, published topic, unit or entity within which a call keeps its order. Internal topics have none. */
export function orderKeyOf(topic: string, bytes: Uint8Array): string | undefined {
  if (!isApplicationTopic(topic)) return undefined
  const key = reportedTopic(topic, bytes)
  if (topic !== UNIT_TOPIC || !key.includes(SHARD_SIGN)) return key
  return key + reportedTopic(topic, bytes, 2 + (bytes[0]! | (bytes[1]! << 8)))
}

export class Sequences<M extends Sequenced<M>> {
  /** The small messages that wait, and the room that they will need in the ordinary outbox. */
  smallCount = 0
  smallBytes = 0
  private readonly byKey = new Map<string, Sequence<M>>()
  /** The sequences that wait for the ack of a barrier, with its end position. The positions ascend. */
  private readonly barriers: Record<DataLane, Map<Sequence<M>, number>> = {
    ordinary: new Map(),
    large: new Map(),
  }
  private readonly unflushed = new Set<DataLane>()

  constructor(
    private readonly link: Link,
    private readonly ports: SequencePorts<M>,
  ) {}

  has(key: string): boolean {
    return this.byKey.has(key)
  }

  /** Whether the message waits here. */
  holds(message: M): boolean {
    const sequence = this.sequenceOf(message)
    return sequence !== undefined && sequence.current !== message
  }

  /** The messages that wait here. */
  *[Symbol.iterator](): Generator<M> {
    for (const sequence of this.byKey.values()) yield* sequence.toArray()
  }

  /** `isAfterOrdinary`: an earlier call with this key may still be on its way on the ordinary lane. */
  add(key: string, message: M, isAfterOrdinary: boolean): void {
    let sequence = this.byKey.get(key)
    if (sequence === undefined) {
      sequence = new Sequence(key)
      this.byKey.set(key, sequence)
      this.link.isOrdering = true
      if (isAfterOrdinary) this.awaitBarrier(sequence, 'ordinary')
    }
    sequence.add(message)
    this.count(sequence, message, 1)
    this.advance(sequence)
  }

  /** The message is completely in the outbox, or was canceled or lost. */
  remove(message: M): void {
    const sequence = this.sequenceOf(message)
    if (sequence === undefined) return
    if (sequence.current === message) {
      sequence.current = undefined
      sequence.hasUsedLargeLane ||= message.body.sent > 0
    } else if (sequence.delete(message)) this.count(sequence, message, -1)
    this.advance(sequence)
  }

  /** Continues the sequences whose barrier the peer has acknowledged. */
  onAck(name: DataLane): void {
    const barriers = this.barriers[name]
    for (const [sequence, position] of barriers) {
      if (position > this.link.lane(name).outbox.ackedPosition) return
      barriers.delete(sequence)
      if (name === 'large') this.finish(sequence)
      else this.advance(sequence)
    }
  }

  /** The lane has a new outbox, in which the former positions mean nothing. */
  onRestart(name: DataLane): void {
    for (const sequence of [...this.barriers[name].keys()]) this.awaitBarrier(sequence, name)
  }

  /** Forgets all sequences, and returns the messages that waited. */
  clear(): M[] {
    const messages = [...this]
    for (const map of [this.byKey, this.barriers.ordinary, this.barriers.large, this.unflushed]) map.clear()
    this.countSmall(-this.smallCount, -this.smallBytes)
    this.link.isOrdering = false
    return messages
  }

  /** Schedules the writing of new barriers and released messages. */
  flush(): void {
    for (const name of this.unflushed) {
      this.unflushed.delete(name)
      this.link.queued(this.link.lane(name))
    }
  }

  private sequenceOf({ key }: M): Sequence<M> | undefined {
    return key === undefined ? undefined : this.byKey.get(key)
  }

  private advance(sequence: Sequence<M>): void {
    if (sequence.current !== undefined || this.barriers.ordinary.has(sequence)) return
    if (sequence.largeCount > 0) {
      // Speed: small messages between large ones use the large lane, because each change of lane takes a round trip.
      this.barriers.large.delete(sequence)
      sequence.current = this.shift(sequence)
      this.ports.start(sequence.current)
    } else if (!sequence.hasUsedLargeLane) this.finish(sequence)
    else if (!this.barriers.large.has(sequence)) this.awaitBarrier(sequence, 'large')
  }

  private finish(sequence: Sequence<M>): void {
    const messages: M[] = []
    while (sequence.first !== undefined) messages.push(this.shift(sequence))
    this.byKey.delete(sequence.key)
    this.link.isOrdering = this.byKey.size > 0
    if (messages.length === 0) return
    this.ports.release(messages)
    this.unflushed.add('ordinary')
  }

  private shift(sequence: Sequence<M>): M {
    const message = sequence.first!
    sequence.delete(message)
    this.count(sequence, message, -1)
    return message
  }

  private count(sequence: Sequence<M>, { isSmall, body }: M, step: number): void {
    if (isSmall) this.countSmall(step, step * (body.length + DATA_OVERHEAD_BYTES))
    else sequence.largeCount += step
  }

  private countSmall(count: number, bytes: number): void {
    this.smallCount += count
    this.smallBytes += bytes
    this.link.endpoint.budget.addToLane(Lane.ordinary, bytes)
  }

  /** A barrier is an empty `flowQuery`. The peer acknowledges it after the earlier frames have reached their handlers. */
  private awaitBarrier(sequence: Sequence<M>, name: DataLane): void {
    const lane = this.link.lane(name)
    lane.outbox.append(DataKind.flowQuery, 0, 0, 0, NO_BYTES)
    this.barriers[name].set(sequence, lane.outbox.endPosition)
    // A flush could call back in the middle of a change, so `Transfers.pump` schedules it.
    this.unflushed.add(name)
  }
}
