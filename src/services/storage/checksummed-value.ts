/** Prefixes values with a checksum. It also covers the key, which detects a value under the wrong key. */
import zlib from 'node:zlib'

const SUM_BYTES = 4

export function addChecksum(
  key: string,
  value: Uint8Array,
  allocate: (length: number) => Buffer = Buffer.allocUnsafe,
): Uint8Array {
  const checksummed = allocate(SUM_BYTES + value.length)
  checksummed.set(value, SUM_BYTES)
  checksummed.writeUInt32LE(checksumOf(key, value), 0)
  return checksummed
}

/** Returns undefined if the checksum does not match. */
export function verifyChecksum(key: string, checksummed: Uint8Array): Uint8Array | undefined {
  if (checksummed.length < SUM_BYTES) return undefined
  // Return a plain Uint8Array, not LevelDB's Buffer.
  const value = new Uint8Array(
    checksummed.buffer,
    checksummed.byteOffset + SUM_BYTES,
    checksummed.length - SUM_BYTES,
  )
  const expected = new DataView(checksummed.buffer, checksummed.byteOffset).getUint32(0, true)
  return checksumOf(key, value) === expected ? value : undefined
}

function checksumOf(key: string, value: Uint8Array): number {
  const sumOfKey = zlib.crc32(key)
  // For empty input, zlib may discard the initial value.
  return value.length === 0 ? sumOfKey : zlib.crc32(value, sumOfKey)
}
