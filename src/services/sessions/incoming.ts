/**
 * The sans-IO receiver of a session. It reorders and deduplicates batches, and decides when to acknowledge.
 * It releases the next batch only when all messages of the previous one are handled.
 */

import type { Uid } from '../../base/address.js'
import type { Sender } from '../../messaging/types.js'
import type { Ack, BatchHead, Range } from './frames.js'
import { SESSION_LIMITS } from './limits.js'

/** Messages in order, to be handled one after another. */
export interface Delivery {
  readonly bytes: Buffer
  /** The offset of the first entry, whose sequence number is `first`. */
  readonly at: number
  readonly first: number
  /** Skip messages up to this one: they are duplicates, or the sender has dropped them. */
  readonly after: number
  readonly last: number
  readonly sender?: Sender | undefined
}

export interface ArrivedBatch extends BatchHead {
  /** The `from` of its frame, which has the certificate of that connection. */
  readonly sender?: Sender
  readonly bytes: Buffer
  readonly at: number
}

interface Held extends Delivery {
  readonly size: number
}

const NO_RANGE: Range = [0, 0]

export class Incoming {
  /** All messages up to `arrived` were received or skipped, and all up to `handled` are done with. */
  arrived: number
  handled: number
  /** The size of the buffered batches. */
  heldBytes = 0
  /** From the latest batch, because the sender may reopen the session with other options. */
  mustKeep = false
  private lastTransmission = 0
  /** In-order batches that wait for the handlers. */
  private readonly queue: Held[] = []
  /** Batches that arrived after a gap, sorted by sequence number. */
  private readonly outOfOrder: Held[] = []
  private isDelivering = false
  private refused = NO_RANGE
  /** Messages whose handler threw, until the sender's `base` has passed them. */
  private failed: [number, number][] = []
  private unackedBytes = 0
  /** The last message before the sender asked for an ack. It is acknowledged as soon as it is handled. */
  private ackRequestedFor: number | undefined
  private ackAtMs = Number.POSITIVE_INFINITY

  constructor(
    readonly session: string,
    /** The sender's current incarnation. */
    public from: Uid,
    public epoch: number,
    public isDurable: boolean,
    private base: number,
    /** The buffered bytes of all inbound sessions of this node. */
    private readonly all: { bytes: number },
  ) {
    this.arrived = base - 1
    this.handled = base - 1
  }

  /** When the next ack is due, or Infinity if none is pending. */
  get dueMs(): number {
    return this.ackAtMs
  }

  /** True if the ack has no ranges or refusals, so that it fits the slot of a batch. */
  get canPiggyback(): boolean {
    return this.refused === NO_RANGE && this.failed.length === 0 && this.outOfOrder.length === 0
  }

  get hasUnconfirmedRefusal(): boolean {
    return this.refused !== NO_RANGE
  }

  get hasRoomForFailure(): boolean {
    return this.failed.length < SESSION_LIMITS.failedRangesMax
  }

  /** The position for a welcome. It stops before the messages whose fate only an ack can tell. */
  get resumesAfter(): number {
    const firsts = [this.refused[0], this.failed[0]?.[0] ?? 0].filter((first) => first > 0)
    return Math.min(this.handled + 1, ...firsts) - 1
  }

  /** Whether the sender has dropped this message, for example because it has expired. */
  isDropped(sequence: number): boolean {
    return sequence < this.base
  }

  /** Handles a repeated hello, which may come from a new incarnation. */
  onHello(from: Uid, epoch: number, isDurable: boolean): void {
    this.lastTransmission = 0
    this.isDurable = isDurable
    if (from === this.from) return
    this.from = from
    this.epoch = epoch
  }

  /**
   * Accepts a batch of the current epoch, and returns the messages to handle now. They are either in the
   * batch's borrowed bytes or in a buffered copy. If the buffer is full, the batch is dropped, and the sender
   * retransmits it.
   */
  take(batch: ArrivedBatch, nowMs: number): Delivery | undefined {
    if (batch.transmission > this.lastTransmission) this.lastTransmission = batch.transmission
    this.mustKeep = batch.mustKeep === true
    this.base = Math.max(this.base, batch.base)
    const [, refusedTo] = this.refused
    if (refusedTo > 0 && batch.base > refusedTo) this.refused = NO_RANGE
    if (this.failed.length > 0) this.failed = this.failed.filter(([, to]) => to >= batch.base)
    if (batch.base > this.arrived + 1) this.skipTo(batch.base - 1)
    if (batch.count === 0) {
      this.ackRequestedFor = this.arrived
      this.scheduleAck(nowMs)
      return this.next()
    }
    const last = batch.first + batch.count - 1
    if (last <= this.arrived) {
      this.scheduleAck(nowMs + SESSION_LIMITS.ackDelayMs)
      return this.next()
    }
    const size = batch.bytes.length - batch.at
    if (batch.first > this.arrived + 1) {
      const isFirstGap = this.outOfOrder.length === 0
      if (this.hasRoomFor(size)) this.hold(this.outOfOrder, batch, last, size)
      this.scheduleAck(isFirstGap ? nowMs : nowMs + SESSION_LIMITS.ackDelayMs)
      return this.next()
    }
    const isIdle = !this.isDelivering && this.queue.length === 0
    if (!isIdle && !this.hasRoomFor(size)) return this.next()
    const after = this.arrived
    this.unackedBytes += size
    const dueNow = this.unackedBytes >= SESSION_LIMITS.ackEveryBytes || this.outOfOrder.length > 0
    this.scheduleAck(dueNow ? nowMs : nowMs + SESSION_LIMITS.ackDelayMs)
    if (!isIdle) {
      this.hold(this.queue, batch, last, size)
      this.arrived = last
      this.promoteInOrder()
      return this.next()
    }
    this.arrived = last
    this.promoteInOrder()
    this.handled = after
    this.isDelivering = true
    return { bytes: batch.bytes, at: batch.at, first: batch.first, after, last, sender: batch.sender }
  }

  /** Marks the current batch as handled, and returns the next one. */
  finished(last: number, nowMs: number): Delivery | undefined {
    this.isDelivering = false
    this.progress(last, nowMs)
    return this.next()
  }

  /** Marks the current batch as handled up to `sequence`. */
  progress(sequence: number, nowMs: number): void {
    this.handled = sequence
    this.scheduleAck(sequence === this.ackRequestedFor ? nowMs : nowMs + SESSION_LIMITS.ackDelayMs)
  }

  /** Rejects a message. Returns false if the sender must first confirm an earlier, separate range. */
  refuse(sequence: number, nowMs: number): boolean {
    const [from, to] = this.refused
    if (to > 0 && to !== sequence - 1) return false
    this.refused = [to > 0 ? from : sequence, sequence]
    this.handled = sequence
    this.scheduleAck(nowMs)
    return true
  }

  /** Marks a message as handled, and tells the sender that its handler threw. */
  fail(sequence: number, nowMs: number): void {
    const last = this.failed.at(-1)
    if (last?.[1] === sequence - 1) last[1] = sequence
    else this.failed.push([sequence, sequence])
    this.progress(sequence, nowMs)
  }

  /** For a sender that cannot read them, or is gone. */
  forgetFailures(): void {
    this.failed = []
  }

  /** Builds an ack, and clears the ack deadline. */
  takeAck(): Ack {
    this.ackAtMs = Number.POSITIVE_INFINITY
    this.unackedBytes = 0
    const { session, epoch, handled, arrived, lastTransmission: transmission, refused } = this
    const ack = { session, epoch, handled, arrived, transmission, refused, ranges: this.ranges() }
    return this.failed.length === 0 ? ack : { ...ack, failed: this.failed }
  }

  private scheduleAck(atMs: number): void {
    if (atMs < this.ackAtMs) this.ackAtMs = atMs
  }

  private hasRoomFor(size: number): boolean {
    if (this.heldBytes === 0) return true
    const { heldBytesMax, heldBytesTotalMax, heldBatchesMax } = SESSION_LIMITS
    if (this.queue.length + this.outOfOrder.length >= heldBatchesMax) return false
    return this.heldBytes + size <= heldBytesMax && this.all.bytes + size <= heldBytesTotalMax
  }

  private addHeldBytes(bytes: number): void {
    this.heldBytes += bytes
    this.all.bytes += bytes
  }

  /** Stops waiting for messages that the sender has dropped. */
  private skipTo(sequence: number): void {
    this.arrived = sequence
    this.promoteInOrder()
  }

  private next(): Delivery | undefined {
    if (this.isDelivering) return undefined
    const held = this.queue.shift()
    if (held === undefined) {
      this.handled = this.arrived
      return undefined
    }
    this.addHeldBytes(-held.size)
    this.isDelivering = true
    this.handled = held.after
    return held
  }

  private hold(into: Held[], batch: ArrivedBatch, last: number, size: number): void {
    const { first, bytes, at, sender } = batch
    const index = into.findLastIndex((held) => held.first <= first) + 1
    if (into === this.outOfOrder && into[index - 1]?.first === first) return
    // The frame's bytes are borrowed, so copy them.
    const copy = Buffer.from(bytes.subarray(at))
    const after = Math.max(first - 1, this.arrived)
    into.splice(index, 0, { bytes: copy, at: 0, first, after, last, size, sender })
    this.addHeldBytes(size)
  }

  /** Moves out-of-order batches to the queue once the gap before them has closed. */
  private promoteInOrder(): void {
    for (
      let held = this.outOfOrder[0];
      held !== undefined && held.first <= this.arrived + 1;
      held = this.outOfOrder[0]
    ) {
      this.outOfOrder.shift()
      if (held.last <= this.arrived) {
        this.addHeldBytes(-held.size)
        continue
      }
      this.queue.push({ ...held, after: this.arrived })
      this.arrived = held.last
    }
  }

  private ranges(): Range[] {
    const ranges: [number, number][] = []
    for (const { first, last } of this.outOfOrder) {
      const before = ranges[ranges.length - 1]
      if (before !== undefined && first <= before[1] + 1) before[1] = Math.max(before[1], last)
      else if (ranges.length < SESSION_LIMITS.rangesMax) ranges.push([first, last])
      else break
    }
    return ranges
  }
}
