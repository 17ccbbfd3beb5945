/**
 * The sending half of a stream. It pulls from the source only while it has credit and the lane has room, and
 * releases each chunk as soon as it is written.
 */
import { bindContext } from '../../base/platform/async-context.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import { isBytes, notBytes, PAYLOAD, type Payload } from '../bytes.js'
import type { LoopPace } from '../dispatch/loop-pace.js'
import { iteratorOf } from '../dispatch/sources.js'
import { chunkOf, framedBytesMax, VALUE_STEPS } from './value-writing.js'

export interface OutgoingOwner {
  /** True if the lane has room and no other stream is waiting for it. */
  readonly isFree: boolean
  /** Requests a call to `step` when the lane has room. */
  onReady(): void
  write(bytes: Uint8Array, from: number, to: number): void
  /** Sends an encoded value, and returns the credit that it takes: at most `bytesMax`. `refund` may return a part. */
  writeValue(payload: Payload, bytesMax: number): number
  /** The source is exhausted. `returned` is the value with which the source has ended. */
  onSourceEnd(returned?: unknown): void
  /** The source threw. This can also happen after `stop`, during its cleanup. */
  onSourceFailed(error: unknown): void
  /** `closed` settles once the source has finished its cleanup. */
  onSourceClosing(closed: Promise<unknown>): void
}

export class OutgoingHalf {
  /** True once the end frame has been written. */
  isEnded = false
  /** True while the stream is in the ready queue of its `StreamWriter`. */
  isQueued = false
  /** True once the peer has closed its input. */
  isUnwanted = false
  private source: AsyncIterator<Payload> | undefined
  /** Runs the source in the async context of its own stream, whichever event has made room for it. */
  private readonly inContext = bindContext((task: () => Promise<unknown>) => task())
  private isPulling = false
  private chunk: Uint8Array | undefined
  private chunkAt = 0
  private creditBytes = 0
  /** Bytes written that the peer has not read yet. */
  private unreadBytes = 0

  constructor(
    private readonly owner: OutgoingOwner,
    private readonly pace?: LoopPace,
  ) {}

  /** Starts pulling from the source. Without a source, this direction ends immediately. `isOwned`: see `iteratorOf`. */
  start(source: AsyncIterable<Payload> | undefined, isOwned = false): void {
    if (source === undefined) return this.owner.onSourceEnd()
    try {
      this.source = iteratorOf(source, isOwned)
    } catch (error) {
      return this.owner.onSourceFailed(error)
    }
    this.wake()
  }

  /** True if the peer has read everything written so far. */
  get isRead(): boolean {
    return this.unreadBytes <= 0
  }

  /** Grants the initial window. */
  open(windowBytes: number): void {
    this.creditBytes += windowBytes
    this.wake()
  }

  /** The peer has read `bytes`, and changed the window by `change`. */
  giveCredit(bytes: number, change = 0): void {
    this.creditBytes += bytes + change
    this.unreadBytes -= bytes
    this.wake()
  }

  /** Returns credit that values have taken, but not needed. */
  refund(bytes: number): void {
    this.creditBytes += bytes
    this.unreadBytes -= bytes
  }

  get isReady(): boolean {
    return this.source !== undefined && !this.isPulling && this.creditBytes > 0
  }

  /** Writes one frame of the current chunk, or pulls the next chunk. The lane must have room. */
  step(): void {
    if (!this.isReady) return
    const { chunk, chunkAt: from } = this
    // The chunk can also be empty because the application has transferred its ArrayBuffer.
    if (chunk === undefined || from >= chunk.length) void this.inContext(() => this.pull(this.source!))
    else this.writePart(chunk, from)
  }

  private writePart(chunk: Uint8Array, from: number): void {
    const size = Math.min(chunk.length - from, this.creditBytes, DATA_LIMITS.frameBodyBytesMax)
    this.creditBytes -= size
    this.unreadBytes += size
    this.chunkAt += size
    this.owner.write(chunk, from, from + size)
    if (this.chunkAt >= chunk.length) this.chunk = undefined
  }

  /** Writes a value without a chunk of its own, if it can go into one frame now. */
  private writeValue(payload: Payload): boolean {
    const bytesMax = framedBytesMax(payload)
    if (bytesMax > this.creditBytes || bytesMax > DATA_LIMITS.frameBodyBytesMax || !this.owner.isFree)
      return false
    const bytes = this.owner.writeValue(payload, bytesMax)
    this.creditBytes -= bytes
    this.unreadBytes += bytes
    return true
  }

  /** Stops sending and closes the source iterator. */
  stop(): void {
    const { source } = this
    this.source = undefined
    this.chunk = undefined
    if (source?.return === undefined) return
    this.owner.onSourceClosing(callAsPromise(() => this.inContext(() => source.return!())))
  }

  /**
   * The peer reads no more. A source that owes its next step may still end, so that the stream learns whether
   * the peer has read all of it.
   */
  onUnwanted(): void {
    this.isUnwanted = true
    if (this.chunk !== undefined || this.creditBytes <= 0) this.stop()
  }

  private wake(): void {
    if (this.isReady) this.owner.onReady()
  }

  /** Pulls chunks in a loop while each can be written immediately, which keeps small chunks cheap. */
  private async pull(source: AsyncIterator<Payload>): Promise<void> {
    this.isPulling = true
    this.chunk = undefined
    const steps = VALUE_STEPS.get(source)
    for (;;) {
      const pause = this.pace?.pause()
      if (pause !== undefined) {
        await pause
        if (this.source !== source) break
      }
      let result: IteratorResult<unknown> | undefined
      let payload: Payload | undefined
      try {
        if (steps === undefined) result = await source.next()
        else {
          result = await steps.next()
          const encoded = steps.encode(result)
          payload = encoded instanceof Promise ? await encoded : encoded
        }
      } catch (error) {
        return this.onFailed(source, error)
      }
      if (this.source !== source) break
      if (steps === undefined ? result?.done === true : payload === undefined) {
        this.isPulling = false
        this.source = undefined
        return this.owner.onSourceEnd(steps === undefined ? result.value : undefined)
      }
      if (this.isUnwanted) return this.stop()
      if (payload !== undefined && this.writeValue(payload)) {
        if (this.creditBytes > 0 && this.owner.isFree) continue
        break
      }
      const given = payload === undefined ? result?.value : chunkOf(payload)
      const value = typeof given === 'string' ? Buffer.from(given) : given
      if (!isBytes(value)) {
        this.isPulling = false
        return this.owner.onSourceFailed(notBytes(value, 'the stream was reset because a chunk', PAYLOAD))
      }
      if (value.length === 0) continue
      this.chunk = value
      this.chunkAt = 0
      if (value.length > this.creditBytes || !this.owner.isFree) break
      this.writePart(value, 0)
      if (this.chunk !== undefined || this.creditBytes <= 0 || !this.owner.isFree) break
    }
    this.isPulling = false
    if (this.source === source) this.wake()
  }

  private onFailed(source: AsyncIterator<Payload>, error: unknown): void {
    this.isPulling = false
    if (this.source === source) this.source = undefined
    this.owner.onSourceFailed(error)
  }
}

/** Calls application code and converts a synchronous result or exception to a promise. */
function callAsPromise<T>(what: () => Promise<T>): Promise<T> {
  try {
    return Promise.resolve(what())
  } catch (error) {
    return Promise.reject(error)
  }
}
