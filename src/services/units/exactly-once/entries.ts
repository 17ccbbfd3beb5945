/**
 * The entries that skein keeps in the table of a unit, beside its entities (E1). See "Messages and keys" in
 * docs/internals/saved-changes.md. A singleton or job counts as one entity, whose id is its name.
 */
import type { MessageHeaders, StoredContext } from '../../../messaging/headers.js'
import * as json from '../../../wire/json.js'
import { bufferOf, type Entry, OWN_ID_START } from '../../snapshots/format/entity-table.js'

const KINDS = { outgoing: 'o', receipt: 'r', floor: 'f', key: 'k', attempts: 'a', epoch: 'e' } as const
export type EntryKind = keyof typeof KINDS

/**
 * The names are: the number of an outgoing message; the sending unit and the number of a receipt; the sending unit of a
 * floor; the entity and the text of a key; the entity and the work of attempts.
 */
export function entryId(kind: EntryKind, first = '', second?: string): string {
  return OWN_ID_START + KINDS[kind] + (second === undefined ? first : `${first}\0${second}`)
}

/** Returns undefined for an entry of another kind. */
export function namesIn(id: string, kind: EntryKind): readonly [string, string] | undefined {
  return id[0] === OWN_ID_START && id[1] === KINDS[kind]
    ? (id.slice(2).split('\0') as [string, string])
    : undefined
}

/** E4. Numbers have a fixed length, so they sort as text. */
export function messageNumber(epoch: number, count: number): string {
  return epoch.toString(36).padStart(10, '0') + count.toString(36).padStart(9, '0')
}

/** What a recipient keeps of its sender's entry when it parks a message. The headers that arrive may have tokens. */
export interface Parking extends StoredContext {
  readonly headers?: MessageHeaders | undefined
  readonly isRequest?: boolean | undefined
}

export interface OutgoingHead extends Parking {
  /** The entity that has sent or parked it. */
  readonly sender: string
  readonly unit: string
  readonly entity?: string | undefined
  readonly key?: string | undefined
  /** When it was stored, in Unix milliseconds. */
  readonly atMs: number
  /** Defined if it is parked: the first error of its handler. */
  readonly error?: string | undefined
}

const PARKING_FIELDS = {
  headers: json.optional(json.unchecked<MessageHeaders>()),
  contextHeaders: json.optional(json.unchecked<MessageHeaders>()),
  headerNames: json.optional(json.list(json.text)),
  isRequest: json.optional(json.flag),
}
export const PARKING = json.object<Parking>(PARKING_FIELDS)
const HEAD = json.object<OutgoingHead>({
  ...PARKING_FIELDS,
  sender: json.text,
  unit: json.text,
  entity: json.optional(json.text),
  key: json.optional(json.text),
  atMs: json.finite,
  error: json.optional(json.text),
})
const NEWLINE = 0x0a

/** `parts` are the name of the message type, if any, and the payload. */
export function writeOutgoing(head: OutgoingHead, ...parts: readonly (string | Uint8Array)[]): Uint8Array {
  return joined([`${JSON.stringify(HEAD.write(head))}\n`, ...parts])
}

export function readOutgoing(entry: Uint8Array): { readonly head: OutgoingHead; readonly bytes: Uint8Array } {
  const end = entry.indexOf(NEWLINE)
  return { head: json.decode(HEAD, entry.subarray(0, end))!, bytes: entry.subarray(end + 1) }
}

/**
 * - `handled`: the handler has succeeded.
 * - `begun`: a part of its changes is saved. It never runs again.
 * - `failed`: it has thrown, and was undone. It runs again once its sender no longer waits.
 * - `refused`: it has thrown a declared error, for which nobody waited.
 * - `parked`: the recipient has stored the message, to retry it.
 */
export const OUTCOMES = ['handled', 'begun', 'failed', 'refused', 'parked'] as const
export type Outcome = (typeof OUTCOMES)[number]

export interface Receipt {
  readonly outcome: Outcome
  /** The response, if somebody waits for it, or the text of the error. */
  readonly answer: Uint8Array
}

export function writeReceipt(outcome: Outcome, answer: string | Uint8Array = ''): Uint8Array {
  return joined([String.fromCharCode(OUTCOMES.indexOf(outcome)), answer])
}

export function readReceipt(entry: Uint8Array): Receipt {
  return { outcome: OUTCOMES[entry[0]!]!, answer: entry.subarray(1) }
}

export const DIGEST_BYTES = 16
const TIME_BYTES = 6

/** The entry of a key has the time of its commit, the digest of its message, and a receipt. */
export function writeKey(atMs: number, digest: Uint8Array, receipt: Uint8Array): Uint8Array {
  const time = Buffer.allocUnsafe(TIME_BYTES)
  time.writeUIntLE(Math.max(0, Math.round(atMs)), 0, TIME_BYTES)
  return joined([time, digest, receipt])
}

export function readKey(entry: Uint8Array): { readonly atMs: number; readonly digest: Uint8Array } & Receipt {
  const end = TIME_BYTES + DIGEST_BYTES
  const atMs = bufferOf(entry).readUIntLE(0, TIME_BYTES)
  return { atMs, digest: entry.subarray(TIME_BYTES, end), ...readReceipt(entry.subarray(end)) }
}

export function isKeyEntry(entry: Uint8Array): boolean {
  return OUTCOMES[entry[TIME_BYTES + DIGEST_BYTES]!] !== undefined
}

/** E5: all numbers below `next` are finished, except those in `open`. */
export interface Floor {
  readonly next: string
  readonly open: readonly string[]
}

export const FLOOR = json.object<Floor>({ next: json.text, open: json.list(json.text) })

export function isFinished(floor: Floor | undefined, number: string): boolean {
  return floor !== undefined && number < floor.next && !floor.open.includes(number)
}

/** The receipts and floors among the entries of a table. */
export function* receiptsIn(entries: Iterable<Entry>): Generator<Entry> {
  for (const entry of entries) if (namesIn(entry.id, 'receipt') || namesIn(entry.id, 'floor')) yield entry
}

/** E15: whether these entries of its recipient show that a message must not run again. */
export function isHandledIn(
  entries: ReadonlyMap<string, Entry> | undefined,
  from: string,
  number: string,
): boolean {
  const receipt = entries?.get(entryId('receipt', from, number))?.state
  if (receipt !== undefined) return readReceipt(receipt).outcome !== 'failed'
  return isFinished(json.decode(FLOOR, entries?.get(entryId('floor', from))?.state ?? ''), number)
}

/** E10: how many attempts at one piece of work have begun and not ended, and when the last began. */
export const ATTEMPTS = json.object({ count: json.count, atMs: json.finite })

/** The result has its own buffer, because a slice of Node's pool would keep the whole pool alive. */
export function joined(parts: readonly (string | Uint8Array)[]): Uint8Array {
  const bytes = Buffer.allocUnsafeSlow(parts.reduce((sum: number, part) => sum + Buffer.byteLength(part), 0))
  let at = 0
  for (const part of parts)
    at += typeof part === 'string' ? bytes.write(part, at) : bufferOf(part).copy(bytes, at)
  return bytes
}
