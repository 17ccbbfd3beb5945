/**
 * The snapshot of a shard. Each entry is: id length (16 bits, little endian), state length (32 bits), id,
 * state. Passivated entities come last, and the first of them is written twice as a marker.
 */
import { type Sliced, visitAll } from '../changes/slices.js'
import { SNAPSHOT_LIMITS } from '../limits.js'

/** The state length of an entity without state. */
const NO_STATE = 0xffff_ffff
const HEAD_BYTES = 6

/** Begins the id of an entry that is skein's own, such as a receipt. No entity's id has a control character. */
export const OWN_ID_START = '\x01'

export function isOwn(id: string): boolean {
  return id[0] === OWN_ID_START
}

export interface Entry {
  readonly id: string
  readonly state: Uint8Array | undefined
  /** True if the entity is passivated. */
  readonly isPassivated: boolean
}

export function bufferOf(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
}

export function entryBytes({ id, state }: Entry): number {
  return HEAD_BYTES + Buffer.byteLength(id) + (state?.length ?? 0)
}

/** Returns the end of the entry. */
export function writeEntry(bytes: Buffer, at: number, { id, state }: Entry): number {
  const idBytes = bytes.write(id, at + HEAD_BYTES)
  bytes.writeUInt16LE(idBytes, at)
  bytes.writeUInt32LE(state?.length ?? NO_STATE, at + 2)
  if (state !== undefined) bytes.set(state, at + HEAD_BYTES + idBytes)
  return at + HEAD_BYTES + idBytes + (state?.length ?? 0)
}

/** The result is beyond `bytes` if the entry is truncated. */
export function entryEnd(bytes: Buffer, at: number): number {
  if (at + HEAD_BYTES > bytes.length) return at + HEAD_BYTES
  const length = bytes.readUInt32LE(at + 2)
  return at + HEAD_BYTES + bytes.readUInt16LE(at) + (length === NO_STATE ? 0 : length)
}

/** The state is a view of `bytes`. */
export function readEntry(bytes: Buffer, at: number, isPassivated: boolean): Entry {
  const idEnd = at + HEAD_BYTES + bytes.readUInt16LE(at)
  const length = bytes.readUInt32LE(at + 2)
  const state = length === NO_STATE ? undefined : bytes.subarray(idEnd, idEnd + length)
  return { id: bytes.toString('utf8', at + HEAD_BYTES, idEnd), state, isPassivated }
}

export function* readTable(table: Uint8Array): Sliced<Map<string, Entry>> {
  const bytes = bufferOf(table)
  const entries = new Map<string, Entry>()
  let isPassivated = false
  for (let at = 0; at < bytes.length; at = entryEnd(bytes, at)) {
    const entry = readEntry(bytes, at, isPassivated)
    isPassivated ||= entries.has(entry.id)
    entries.set(entry.id, isPassivated === entry.isPassivated ? entry : { ...entry, isPassivated })
    if (entries.size % SNAPSHOT_LIMITS.sliceEntries === 0) yield
  }
  return entries
}

export function* writeTable(entries: Iterable<Entry>): Sliced<Uint8Array> {
  const { sliceEntries, sliceBytes } = SNAPSHOT_LIMITS
  const [running, passivated]: [Entry[], Entry[]] = [[], []]
  let length = 0
  yield* visitAll(entries, sliceEntries, (entry) => {
    const group = entry.isPassivated ? passivated : running
    group.push(entry)
    length += entryBytes(entry)
  })
  const marker = passivated.slice(0, 1)
  const bytes = Buffer.allocUnsafe(length + (marker[0] === undefined ? 0 : entryBytes(marker[0])))
  let [at, pausedAt, count] = [0, 0, 0]
  for (const group of [running, marker, passivated])
    for (const entry of group) {
      at = writeEntry(bytes, at, entry)
      if (++count % sliceEntries !== 0 && at - pausedAt < sliceBytes) continue
      pausedAt = at
      yield
    }
  return bytes
}
