/** The position of a lane in its peer's stream, and how much of that stream it has acknowledged. */
import type { Ack } from '../../wire/data-frame.js'

export class IncomingStream {
  epoch = 0
  /** The lane knew no epoch before this one, so an earlier association may have received a part of it. */
  private isFirstEpoch = false
  received = 0
  frames = 0
  /** The sequence number of the next frame. */
  expected = 1
  /** The value of `received` before the latest frame. */
  bytesBeforeFrame = 0
  acknowledged = 0
  private acknowledgedFrames = 0
  /** Acks stop at this position, while the frames after it wait for their handlers. */
  private ackLimit = Number.POSITIVE_INFINITY
  private ackLimitFrames = 0
  /** A `resume` omits the waiting frames too. This is how much of them the peer has yet to resend. */
  private repeatedBytes = 0
  repeatedFrames = 0

  /** The peer does not wait for an ack of the frames before this position. */
  unawaitedEnd = 0
  /** The end of the latest request. */
  requestEnd = 0

  /** Whether an ack is owed, and may cover everything. This object is then that ack. */
  get mayAcknowledgeAll(): boolean {
    return this.received > this.acknowledged && this.received <= this.ackLimit && this.repeatedFrames === 0
  }

  /** The bytes that an ack would newly cover. */
  get owedBytes(): number {
    return Math.min(this.received - this.repeatedBytes, this.ackLimit) - this.acknowledged
  }

  /**
   * The epoch that a `resume` reports. Safety: with the position 0, it would assure the peer that no frame has arrived,
   * and the peer would send them all again.
   */
  get seenEpoch(): number {
    return this.isFirstEpoch && this.received === 0 ? 0 : this.epoch
  }

  beginEpoch(epoch: number): void {
    this.isFirstEpoch = this.epoch === 0
    this.startAt(epoch, 0, 0)
  }

  /** Continues at a position up to which everything is acknowledged. */
  startAt(epoch: number, received: number, frames: number): void {
    this.epoch = epoch
    this.received = received
    this.frames = frames
    this.expected = (frames + 1) >>> 0
    this.repeatedBytes = 0
    this.repeatedFrames = 0
    this.unawaitedEnd = 0
    this.requestEnd = 0
    this.onAcknowledged(received, frames)
  }

  count(bytes: number): void {
    this.bytesBeforeFrame = this.received
    this.frames += 1
    this.received += bytes
    this.expected = (this.expected + 1) >>> 0
  }

  /** Skips a frame that the peer has resent. Returns false if it is out of sequence. */
  skipRepeated(sequence: number, bytes: number): boolean {
    if (sequence !== (this.expected - this.repeatedFrames) >>> 0) return false
    this.repeatedFrames -= 1
    this.repeatedBytes = this.repeatedFrames === 0 ? 0 : Math.max(0, this.repeatedBytes - bytes)
    return true
  }

  limitAcks(position: number, frames: number): void {
    this.ackLimit = position
    this.ackLimitFrames = frames
  }

  /** Returns the position for the `resume` on a new socket. */
  resume(): Ack {
    const ack = this.upToLimit(this.received, this.frames)
    this.onAcknowledged(ack.received, ack.frames)
    this.unawaitedEnd = 0
    this.repeatedBytes = this.received - ack.received
    this.repeatedFrames = this.frames - ack.frames
    return ack
  }

  /** The peer rejects an ack beyond what it has sent on this socket. */
  nextAck(): Ack {
    return this.upToLimit(this.received - this.repeatedBytes, this.frames - this.repeatedFrames)
  }

  onAcknowledged(received: number, frames: number): void {
    this.acknowledged = received
    this.acknowledgedFrames = frames
  }

  private upToLimit(received: number, frames: number): Ack {
    if (Math.min(received, this.ackLimit) <= this.acknowledged)
      return { received: this.acknowledged, frames: this.acknowledgedFrames }
    return this.ackLimit < received
      ? { received: this.ackLimit, frames: this.ackLimitFrames }
      : { received, frames }
  }
}
