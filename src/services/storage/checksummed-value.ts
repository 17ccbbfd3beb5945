/** Prefixes values with a checksum. It also covers the key, which detects a value under the wrong key. */
import zlib from 'node:zlib'

const SUM_BYTES = 4

export function addChecksum(key: string, value: Uint8Array): Uint8Array {
  const sealed = Buffer.allocUnsafe(SUM_BYTES + value.length)
  sealed.set(value, SUM_BYTES)
  sealed.writeUInt32LE(sum(key, value), 0)
  return sealed
}

/** Returns undefined if the checksum does not match. */
export function verifyChecksum(key: string, sealed: Uint8Array): Uint8Array | undefined {
  if (sealed.length < SUM_BYTES) return undefined
  // Return a plain Uint8Array, not LevelDB's Buffer.
  const value = new Uint8Array(sealed.buffer, sealed.byteOffset + SUM_BYTES, sealed.length - SUM_BYTES)
  const expected = new DataView(sealed.buffer, sealed.byteOffset).getUint32(0, true)
  return sum(key, value) === expected ? value : undefined
}

function sum(key: string, value: Uint8Array): number {
  const sumOfKey = zlib.crc32(key)
  // For empty input, zlib may discard the initial value.
  return value.length === 0 ? sumOfKey : zlib.crc32(value, sumOfKey)
}
