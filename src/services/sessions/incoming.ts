/**
 * The receiving end of a session, without clock and network: what has arrived, in which order it is handed out, and what its sender is
 * told. One parcel is out at a time; the next one follows when every message of it is finished.
 */
import type { Uid } from '../../core/model/address.js'
import type { Ack, BatchHead, Range } from './frames.js'
import { SESSION_LIMITS } from './limits.js'

/** Messages in order, to be handled one after another. */
export interface Parcel {
  readonly bytes: Buffer
  /** Where the entries of the batch begin, and the number of the first. */
  readonly at: number
  readonly first: number
  /** Handled before, or given up by the sender: the first that is to be handled comes after. */
  readonly after: number
  readonly last: number
}

export interface ArrivedBatch extends BatchHead {
  readonly bytes: Buffer
  readonly at: number
}

interface Held extends Parcel {
  readonly size: number
}

const NOTHING: Range = [0, 0]

export class Incoming {
  arrived: number
  handled: number
  /** Bytes kept here until their turn comes. */
  heldBytes = 0
  private lastTransmission = 0
  /** In order, and waiting for what is out. */
  private readonly queue: Held[] = []
  /** Beyond a gap, sorted. */
  private readonly stash: Held[] = []
  private isOut = false
  private refused = NOTHING
  private unsaidBytes = 0
  private ackAtMs = Number.POSITIVE_INFINITY

  constructor(
    readonly session: string,
    /** The incarnation that sends now. */
    public from: Uid,
    public epoch: number,
    public isDurable: boolean,
    base: number,
    /** What all sessions of this node keep together. */
    private readonly all: { bytes: number },
  ) {
    this.arrived = base - 1
    this.handled = base - 1
  }

  /** When an acknowledgement is due; Infinity: nothing is owed. */
  get dueMs(): number {
    return this.ackAtMs
  }

  /** May ride along with something else: then it has no room for more than how far we are. */
  get isPlain(): boolean {
    return this.refused === NOTHING && this.stash.length === 0
  }

  /** The sender says hello again, perhaps as another incarnation. */
  greeted(from: Uid, epoch: number, isDurable: boolean): void {
    this.lastTransmission = 0
    this.isDurable = isDurable
    if (from === this.from) return
    this.from = from
    this.epoch = epoch
  }

  /**
   * A batch of this epoch. Returns what is to be handled now: its own bytes, which are lent, or earlier ones that were kept. What must wait
   * and finds no room is dropped, and comes again.
   */
  take(batch: ArrivedBatch, nowMs: number): Parcel | undefined {
    if (batch.transmission > this.lastTransmission) this.lastTransmission = batch.transmission
    const [, refusedTo] = this.refused
    if (refusedTo > 0 && batch.base > refusedTo) this.refused = NOTHING
    if (batch.base > this.arrived + 1) this.skipTo(batch.base - 1)
    if (batch.count === 0) {
      this.owe(nowMs)
      return this.next()
    }
    const last = batch.first + batch.count - 1
    if (last <= this.arrived) {
      this.owe(nowMs + SESSION_LIMITS.ackDelayMs)
      return this.next()
    }
    const size = batch.bytes.length - batch.at
    if (batch.first > this.arrived + 1) {
      const isFirstGap = this.stash.length === 0
      if (this.hasRoomFor(size)) this.hold(this.stash, batch, last, size)
      this.owe(isFirstGap ? nowMs : nowMs + SESSION_LIMITS.ackDelayMs)
      return this.next()
    }
    const isIdle = !this.isOut && this.queue.length === 0
    if (!isIdle && !this.hasRoomFor(size)) return this.next()
    const after = this.arrived
    this.unsaidBytes += size
    const dueNow = this.unsaidBytes >= SESSION_LIMITS.ackEveryBytes || this.stash.length > 0
    this.owe(dueNow ? nowMs : nowMs + SESSION_LIMITS.ackDelayMs)
    if (!isIdle) {
      this.hold(this.queue, batch, last, size)
      this.arrived = last
      this.unstash()
      return this.next()
    }
    this.arrived = last
    this.unstash()
    this.handled = after
    this.isOut = true
    return { bytes: batch.bytes, at: batch.at, first: batch.first, after, last }
  }

  /** The parcel that was out is finished; returns the next one. */
  finished(last: number, nowMs: number): Parcel | undefined {
    this.isOut = false
    this.progress(last, nowMs)
    return this.next()
  }

  /** Of a parcel that is out: `sequence` and what came before is done. */
  progress(sequence: number, nowMs: number): void {
    this.handled = sequence
    this.owe(nowMs + SESSION_LIMITS.ackDelayMs)
  }

  /**
   * Nobody handles this message. False: the sender has yet to hear of others, and this one must wait.
   */
  refuse(sequence: number, nowMs: number): boolean {
    const [from, to] = this.refused
    if (to > 0 && to !== sequence - 1) return false
    this.refused = [to > 0 ? from : sequence, sequence]
    this.handled = sequence
    this.owe(nowMs)
    return true
  }

  /** What is owed is said with this. */
  takeAck(): Ack {
    this.ackAtMs = Number.POSITIVE_INFINITY
    this.unsaidBytes = 0
    const { session, epoch, handled, arrived, lastTransmission: transmission, refused } = this
    return { session, epoch, handled, arrived, transmission, refused, ranges: this.ranges() }
  }

  private owe(atMs: number): void {
    if (atMs < this.ackAtMs) this.ackAtMs = atMs
  }

  private hasRoomFor(size: number): boolean {
    if (this.heldBytes === 0) return true
    const { heldBytesMax, heldBytesTotalMax, heldBatchesMax } = SESSION_LIMITS
    if (this.queue.length + this.stash.length >= heldBatchesMax) return false
    return this.heldBytes + size <= heldBytesMax && this.all.bytes + size <= heldBytesTotalMax
  }

  private keep(bytes: number): void {
    this.heldBytes += bytes
    this.all.bytes += bytes
  }

  /** What its sender has given up does not come any more. */
  private skipTo(sequence: number): void {
    this.arrived = sequence
    this.unstash()
  }

  private next(): Parcel | undefined {
    if (this.isOut) return undefined
    const held = this.queue.shift()
    if (held === undefined) {
      this.handled = this.arrived
      return undefined
    }
    this.keep(-held.size)
    this.isOut = true
    this.handled = held.after
    return held
  }

  private hold(into: Held[], batch: ArrivedBatch, last: number, size: number): void {
    const { first, bytes, at } = batch
    const place = into.findLastIndex((held) => held.first <= first) + 1
    if (into === this.stash && into[place - 1]?.first === first) return
    // The bytes are lent; those that wait are copied.
    const copy = Buffer.from(bytes.subarray(at))
    into.splice(place, 0, { bytes: copy, at: 0, first, after: Math.max(first - 1, this.arrived), last, size })
    this.keep(size)
  }

  /** The gap before the stash may be closed. */
  private unstash(): void {
    for (
      let held = this.stash[0];
      held !== undefined && held.first <= this.arrived + 1;
      held = this.stash[0]
    ) {
      this.stash.shift()
      if (held.last <= this.arrived) {
        this.keep(-held.size)
        continue
      }
      this.queue.push({ ...held, after: this.arrived })
      this.arrived = held.last
    }
  }

  private ranges(): Range[] {
    const ranges: [number, number][] = []
    for (const { first, last } of this.stash) {
      const before = ranges[ranges.length - 1]
      if (before !== undefined && first <= before[1] + 1) before[1] = Math.max(before[1], last)
      else if (ranges.length < SESSION_LIMITS.rangesMax) ranges.push([first, last])
      else break
    }
    return ranges
  }
}
