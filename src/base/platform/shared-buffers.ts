/**
 * Marks the ArrayBuffers that hold the bytes of several messages. The mark is stored on the buffer, because
 * the package may be loaded twice and both copies then share the addon's receive buffer.
 */
import { markAsUntransferable } from 'node:worker_threads'

/** True while the buffer's owner may overwrite it, false if it never does, and absent if it is not shared. */
const IS_REUSED = Symbol.for('skein.isReused')
const HAS_TRANSFER = 'transfer' in ArrayBuffer.prototype

interface Marked {
  [IS_REUSED]?: boolean
  transfer?: unknown
  transferToFixedLength?: unknown
}

/**
 * Protects a buffer from being transferred, like Node's Buffer pool. On Node.js 20 and 22, a byte stream can
 * still detach it, so its owner must check for a length of 0.
 */
export function share<T extends ArrayBufferLike>(buffer: T): T {
  const marked = buffer as Marked
  if (marked[IS_REUSED] !== undefined) return buffer
  marked[IS_REUSED] = false
  markAsUntransferable(buffer)
  if (HAS_TRANSFER) {
    // Node.js 22 ignores the mark in these methods.
    marked.transfer = refuseTransfer
    marked.transferToFixedLength = refuseTransfer
  }
  return buffer
}

function refuseTransfer(): never {
  throw new TypeError('this buffer also holds other messages. Transfer the result of copyBytes() instead')
}

/** Allocates a shared buffer. Its owner must check `isReused` before it overwrites delivered bytes. */
export function receiveBuffer(length: number): Uint8Array<ArrayBuffer> {
  const buffer = share(new ArrayBuffer(length))
  ;(buffer as Marked)[IS_REUSED] = true
  return new Uint8Array(buffer)
}

export function isShared(buffer: ArrayBufferLike): boolean {
  return (buffer as Marked)[IS_REUSED] !== undefined
}

export function isReused(buffer: ArrayBufferLike): boolean {
  return (buffer as Marked)[IS_REUSED] === true
}

/** Makes the owner of a receive buffer replace it, so that the bytes being delivered stay valid. */
export function retire(buffer: ArrayBufferLike): void {
  if (isReused(buffer)) (buffer as Marked)[IS_REUSED] = false
}
