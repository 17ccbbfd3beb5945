/** A slab allocator for small byte arrays. A separate allocation costs more than encoding most frames. */

const SLAB_BYTES = 16 * 1024
const POOLED_BYTES_MAX = 2048

/** FlatBuffers readers create typed array views, which must be aligned. */
const ALIGNMENT = 8

let slab = new ArrayBuffer(0)
let used = 0

/** Returns zeroed bytes. Retaining them pins their whole slab. */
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
