/**
 * The receiving half of a stream, with credit-based flow control. The peer may send one window ahead, and
 * gets new credit as the reader consumes data. `Stream` passes in the peer's frames, and the application
 * reads them as an async iterator.
 */

import { copyRange } from '../bytes.js'
import type { LoopPace } from '../dispatch/loop-pace.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { ChunkQueue } from './chunk-queue.js'

type Result = IteratorResult<Uint8Array, undefined>

interface PendingRead {
  readonly resolve: (result: Result) => void
  readonly reject: (error: unknown) => void
}

export interface IncomingOwner {
  /** Sends the peer credit for bytes that the reader has consumed. `hasWaited` if it ran out of data. */
  grant(bytes: number, hasWaited: boolean): void
  /** The reader stopped before the end of the stream. The owner may grant `ungrantedBytes` as the last credit. */
  onLeft(ungrantedBytes: number): void
}

export class IncomingHalf implements AsyncIterableIterator<Uint8Array, undefined> {
  /** True once the application has started reading. */
  isClaimed = false
  /** True once the peer has ended its direction. */
  isEnded = false
  /** True once the reader has left its loop. Later chunks are discarded, and earn no credit. */
  hasReaderStopped = false
  /** True if the handler may not continue to read after it has finished. */
  endsWithHandler = false
  /** Private at run time, as are `#owner` and `#pace`, because the application may log this object. */
  readonly #buffered = new ChunkQueue()
  readonly #owner: IncomingOwner
  readonly #pace: LoopPace | undefined
  private pendingReads: PendingRead[] = []
  /** Bytes that the peer may still send. */
  private creditBytes: number
  /** Credit is batched up to this amount, to save frames. */
  private readonly grantBytesMin: number
  /** Bytes consumed but not yet returned as credit. */
  private ungrantedBytes = 0
  private failure: { readonly error: unknown } | undefined
  /** A read has waited for data since the last grant. Only then may the window grow (windows.ts). */
  private hasWaited = false

  constructor(
    owner: IncomingOwner,
    pace?: LoopPace,
    windowBytes: number = MESSAGING_LIMITS.streamWindowBytes,
  ) {
    this.#owner = owner
    this.#pace = pace
    this.creditBytes = windowBytes
    this.grantBytesMin = windowBytes >> 2
  }

  get pace(): LoopPace | undefined {
    return this.#pace
  }

  [Symbol.asyncIterator](): this {
    this.isClaimed = true
    return this
  }

  /** Returns buffered chunks first. After those, every call on a failed stream rejects. */
  next(): Promise<Result> {
    this.isClaimed = true
    const pause = this.#buffered.isEmpty ? undefined : this.#pace?.pause()
    return pause === undefined ? this.read() : this.readAfter(pause)
  }

  private readAfter(pause: Promise<void>): Promise<Result> {
    return pause.then(() => this.read())
  }

  private read(): Promise<Result> {
    const chunk = this.#buffered.shift()
    if (chunk !== undefined) {
      this.onConsumed(chunk.length)
      return Promise.resolve({ done: false, value: chunk })
    }
    if (this.hasReaderStopped) return Promise.resolve({ done: true, value: undefined })
    if (this.failure !== undefined) return Promise.reject(this.failure.error)
    if (this.isEnded) return Promise.resolve({ done: true, value: undefined })
    return new Promise((resolve, reject) => this.pendingReads.push({ resolve, reject }))
  }

  /** Called when the reader breaks out of its loop. */
  return(): Promise<Result> {
    const isComplete = this.isEnded && this.#buffered.isEmpty
    if (!this.hasReaderStopped && this.failure === undefined) {
      this.hasReaderStopped = true
      this.#buffered.clear()
      this.finishReaders()
      const { ungrantedBytes } = this
      this.ungrantedBytes = 0
      this.creditBytes += ungrantedBytes
      if (!isComplete) this.#owner.onLeft(ungrantedBytes)
    }
    this.hasReaderStopped = true
    return Promise.resolve({ done: true, value: undefined })
  }

  /** Copies `bytes[from..to)`. Returns false if the peer exceeded its credit or sent data after its end. */
  receive(bytes: Uint8Array, from: number, to: number): boolean {
    const size = to - from
    if (size > this.creditBytes || this.isEnded) return false
    this.creditBytes -= size
    if (size === 0 || this.hasReaderStopped) return true
    const reader = this.pendingReads.shift()
    if (reader === undefined) {
      this.#buffered.push(bytes, from, to)
    } else {
      this.hasWaited = true
      reader.resolve({ done: false, value: copyRange(bytes, from, to) })
      this.onConsumed(size)
    }
    return true
  }

  /** Applies a change of the window, which the owner sends with a grant. */
  resize(change: number): void {
    this.creditBytes += change
  }

  end(): void {
    if (this.isEnded) return
    this.isEnded = true
    if (this.#buffered.isEmpty) this.grantCredit()
    this.finishReaders()
  }

  /**
   * Fails this direction. Without `discard`, buffered chunks remain readable, and a direction that the peer
   * has already ended does not fail.
   */
  fail(error: unknown, discard: boolean): void {
    if (discard) this.#buffered.clear()
    else if (this.isEnded) return
    this.failure = { error }
    const pendingReads = this.pendingReads
    this.pendingReads = []
    for (const { reject } of pendingReads) reject(error)
  }

  private finishReaders(): void {
    const pendingReads = this.pendingReads
    this.pendingReads = []
    for (const { resolve } of pendingReads) resolve({ done: true, value: undefined })
  }

  private onConsumed(bytes: number): void {
    this.ungrantedBytes += bytes
    // After the end, one final credit tells the sender that everything has been read.
    if (this.isEnded ? this.#buffered.isEmpty : this.ungrantedBytes >= this.grantBytesMin) this.grantCredit()
  }

  private grantCredit(): void {
    const bytes = this.ungrantedBytes
    if (bytes === 0) return
    this.ungrantedBytes = 0
    this.creditBytes += bytes
    this.#owner.grant(bytes, this.hasWaited)
    this.hasWaited = false
  }
}
