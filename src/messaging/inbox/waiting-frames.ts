/** The frames of one lane that wait for their handlers, in the order of their arrival. */
import type { Frame } from '../../transport/data/lane.js'
import type { PeerCertificate } from '../../transport/peer-certificate.js'
import { DataKind } from '../../wire/data-frame.js'
import type { Topic } from '../dispatch/topics.js'
import type { MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'

export const NO_BYTES = new Uint8Array(0)

/** A frame, or a reassembled large message. For a response, it marks only the place in the order. */
export interface WaitingFrame extends Frame<Topic> {
  isWithdrawn: boolean
  readonly headers: MessageHeaders | undefined
  readonly certificate: PeerCertificate | undefined
  /** When the caller of a request will have timed out. */
  readonly deadlineMs: number
  /** True if it arrived before this node began to leave. */
  readonly isOwed: boolean
  /** Orders the waiting frames of both lanes. */
  readonly arrival: number
  /** The bytes and frames of the lane that precede it. */
  position: number
  frames: number
  next: WaitingFrame | undefined
}

export class WaitingFrames {
  /** The oldest frame. It is never a withdrawn one. */
  first: WaitingFrame | undefined
  /** The memory in use. */
  bytes = 0
  /** One-way messages and stream frames. Their senders learn of a loss only from the missing ack. */
  unanswered = 0
  /** One-way messages, and those of them that arrived before this node began to leave. */
  messages = 0
  owedMessages = 0
  /** By correlation id. */
  readonly requests = new Map<number, WaitingFrame>()
  readonly responses = new Set<WaitingFrame>()
  private last: WaitingFrame | undefined

  /** `total` sums the memory of all lanes. */
  constructor(private readonly total: { bytes: number }) {}

  push(frame: WaitingFrame): void {
    if (this.last === undefined) this.first = frame
    else this.last.next = frame
    this.last = frame
    this.resize(frame.bytes.length + MESSAGING_LIMITS.waitingFrameBytes)
    if (frame.kind === DataKind.request) this.requests.set(frame.correlation, frame)
    else if (frame.kind === DataKind.response) this.responses.add(frame)
    else this.count(frame, 1)
  }

  /** Removes a frame from any position. Read its bytes first. */
  withdraw(frame: WaitingFrame): void {
    if (frame.isWithdrawn) return
    if (frame.kind === DataKind.request) this.requests.delete(frame.correlation)
    else if (frame.kind === DataKind.response) this.responses.delete(frame)
    else this.count(frame, -1)
    this.resize(-frame.bytes.length)
    frame.isWithdrawn = true
    frame.bytes = NO_BYTES
    while (this.first?.isWithdrawn === true) {
      this.first = this.first.next
      this.resize(-MESSAGING_LIMITS.waitingFrameBytes)
    }
    if (this.first === undefined) this.last = undefined
  }

  *[Symbol.iterator](): Generator<WaitingFrame> {
    for (let frame = this.first; frame !== undefined; frame = frame.next) if (!frame.isWithdrawn) yield frame
  }

  private count({ kind, isOwed }: WaitingFrame, step: number): void {
    this.unanswered += step
    if (kind !== DataKind.message) return
    this.messages += step
    if (isOwed) this.owedMessages += step
  }

  private resize(bytes: number): void {
    this.bytes += bytes
    this.total.bytes += bytes
  }
}
