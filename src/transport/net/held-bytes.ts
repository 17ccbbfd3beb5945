/**
 * Buffers the bytes that a lane's handler has not consumed, usually the start of one frame. Each
 * `NetLaneSocket` has one, because Node's chunks do not end at frame boundaries.
 */
import { isReused, receiveBuffer } from '../../base/platform/shared-buffers.js'
import { FRAME_LENGTH_BYTES } from '../../wire/frame.js'

/** A lane retains an empty buffer up to this size. */
const KEPT_BYTES_MAX = 4096
/** Larger buffers are released. One of up to this size is cached for any lane to reuse. */
const SPARE_BYTES_MAX = 256 * 1024

const NONE = new Uint8Array(0)
let spare = NONE

/** False once a handler has detached the buffer, or kept it with `retire` (`shared-buffers.ts`). */
function isReusable(bytes: Uint8Array): boolean {
  return bytes.length > 0 && isReused(bytes.buffer)
}

export class HeldBytes {
  /** The first `length` bytes are valid. */
  bytes = NONE
  length = 0

  /**
   * Appends just enough of `chunk` to complete the buffered frame, and returns the count. Only split frames
   * are therefore copied. If the frame already looks complete, appends the whole chunk.
   */
  complete(chunk: Uint8Array): number {
    const head = Math.min(Math.max(0, FRAME_LENGTH_BYTES - this.length), chunk.length)
    this.append(chunk, 0, head)
    const { bytes, length } = this
    if (length < FRAME_LENGTH_BYTES) return head
    const frameBytes = bytes[0]! + bytes[1]! * 0x100 + bytes[2]! * 0x1_0000 + bytes[3]! * 0x100_0000
    const missing = FRAME_LENGTH_BYTES + frameBytes - length
    const to = missing > 0 ? Math.min(head + missing, chunk.length) : chunk.length
    this.append(chunk, head, to)
    return to
  }

  append(bytes: Uint8Array, from: number, to: number): void {
    if (from === to) return
    const length = this.length + to - from
    if (length > this.bytes.length) this.grow(length)
    this.bytes.set(bytes.subarray(from, to), this.length)
    this.length = length
  }

  /** Removes the first `count` bytes. */
  drop(count: number): void {
    this.length -= count
    const { bytes } = this
    if (!isReusable(bytes)) {
      const to = count + this.length
      this.bytes = NONE
      this.length = 0
      this.append(bytes, count, to)
    } else if (this.length > 0) bytes.copyWithin(0, count, count + this.length)
    else if (bytes.length > KEPT_BYTES_MAX) this.clear()
  }

  /** Discards the bytes and releases the buffer. */
  clear(): void {
    const { length } = this.bytes
    if (length > spare.length && length > KEPT_BYTES_MAX && length <= SPARE_BYTES_MAX) spare = this.bytes
    this.bytes = NONE
    this.length = 0
  }

  private grow(length: number): void {
    const { bytes } = this
    // A handler that closes its lane retires the buffer only after it has become the spare.
    if (!isReusable(spare)) spare = NONE
    if (length > KEPT_BYTES_MAX && length <= spare.length) {
      this.bytes = spare
      spare = NONE
    } else {
      this.bytes = receiveBuffer(2 ** Math.ceil(Math.log2(length)))
    }
    this.bytes.set(bytes.subarray(0, this.length))
  }
}
