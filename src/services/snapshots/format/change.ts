/**
 * A change is a list of operations: one byte for the kind, and an entry as in `entity-table.ts`. Each
 * operation overwrites. So consecutive changes can be concatenated, and the result also applies to any
 * version in between.
 */
import type { Sliced } from '../changes/slices.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import {
  bufferOf,
  type Entry,
  entryBytes,
  entryEnd,
  readEntry,
  readTable,
  writeEntry,
  writeTable,
} from './entity-table.js'

/** `REPLACE` has an empty id, and the whole state of a unit. */
const [RUNNING, PASSIVATED, DELETE, REPLACE] = [0, 1, 2, 3]

type Operation = { readonly kind: number; readonly entry: Entry }

/**
 * Encodes the current entries of `ids`, of which the absent ones are deleted. Returns undefined if a full
 * snapshot of `size` bytes should be written instead.
 */
export function changeOf(
  ids: Iterable<string>,
  entries: ReadonlyMap<string, Entry>,
  size: number,
): Uint8Array | undefined {
  const { smallChangeBytes, changeBytesMax } = SNAPSHOT_LIMITS
  const lengthMax = Math.min(changeBytesMax, Math.max(smallChangeBytes, size / 2))
  const operations: Operation[] = []
  let length = 0
  for (const id of ids) {
    const found = entries.get(id)
    const entry = found ?? { id, state: undefined, isPassivated: false }
    operations.push({ kind: found === undefined ? DELETE : found.isPassivated ? PASSIVATED : RUNNING, entry })
    length += 1 + entryBytes(entry)
    if (length > lengthMax) return undefined
  }
  return encode(operations, length)
}

/** Returns undefined if the state is so large that it should be written as a full snapshot. */
export function replacementBy(state: Uint8Array): Uint8Array | undefined {
  if (state.length > SNAPSHOT_LIMITS.smallChangeBytes) return undefined
  const entry = { id: '', state, isPassivated: false }
  return encode([{ kind: REPLACE, entry }], 1 + entryBytes(entry))
}

function encode(operations: readonly Operation[], length: number): Uint8Array {
  const bytes = Buffer.allocUnsafe(length)
  let at = 0
  for (const { kind, entry } of operations) at = writeEntry(bytes, bytes.writeUInt8(kind, at), entry)
  return bytes
}

/** Whether the change needs no base. */
export function isReplacement(change: Uint8Array): boolean {
  return change[0] === REPLACE
}

export function isChange(change: Buffer): boolean {
  let at = 0
  while (at < change.length && change[at]! <= REPLACE) at = entryEnd(change, at + 1)
  return at === change.length
}

/** Returns the full state after the changes. It does not refer to their bytes. */
export function* applyChanges(snapshot: Uint8Array, changes: readonly Uint8Array[]): Sliced<Uint8Array> {
  let whole = snapshot
  let entries: Map<string, Entry> | undefined
  let count = 0
  for (const change of changes) {
    const bytes = bufferOf(change)
    for (let at = 0; at < bytes.length; at = entryEnd(bytes, at + 1)) {
      const entry = readEntry(bytes, at + 1, bytes[at] === PASSIVATED)
      if (bytes[at] === REPLACE) [whole, entries] = [entry.state ?? new Uint8Array(), undefined]
      else {
        entries ??= yield* readTable(whole)
        if (bytes[at] === DELETE) entries.delete(entry.id)
        else entries.set(entry.id, entry)
      }
      if (++count % SNAPSHOT_LIMITS.sliceEntries === 0) yield
    }
  }
  if (entries === undefined && whole !== snapshot) return new Uint8Array(whole)
  const { buffer, byteOffset, length } = entries === undefined ? whole : yield* writeTable(entries.values())
  return new Uint8Array(buffer, byteOffset, length)
}
