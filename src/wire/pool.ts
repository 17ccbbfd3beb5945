/** Small arrays of bytes that share their memory, as Node's buffers do: memory of its own costs more than to write or read most frames. */

const SLAB_BYTES = 16 * 1024
const POOLED_BYTES_MAX = 2048

/** Readers of FlatBuffers lay typed arrays over them. */
const ALIGNMENT = 8

let slab = new ArrayBuffer(0)
let used = 0

/** Zeros. Whoever keeps them keeps the slab that they lie in. */
export function pooled(length: number): Uint8Array {
  if (length > POOLED_BYTES_MAX) return new Uint8Array(length)
  if (used + length > slab.byteLength) {
    slab = new ArrayBuffer(SLAB_BYTES)
    used = 0
  }
  const bytes = new Uint8Array(slab, used, length)
  used += (length + ALIGNMENT - 1) & -ALIGNMENT
  return bytes
}

export function pooledCopy(from: Uint8Array, start: number, length: number): Uint8Array {
  const bytes = pooled(length)
  bytes.set(from.subarray(start, start + length))
  return bytes
}
