/**
 * Decodes a message's tables of uids, strings and role lists. Records refer to them by 1-based index, and
 * every reference is checked here.
 */

import { NO_UID, type Uid } from '../base/address.js'
import { mix } from '../base/hash.js'
import { CORE_LIMITS } from '../membership/model/limits.js'
import { Halves } from './generated/halves.js'
import type { Message } from './generated/message.js'
import { WIRE_LIMITS } from './limits.js'
import { uidText } from './uid-text.js'

const NO_ROLES: readonly string[] = Object.freeze([])
// `ignoreBOM` preserves a leading byte order mark, so that every name survives a round trip.
const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })

/** Aborts decoding. `decodeMessage` catches it. */
export class MalformedError extends Error {}

export function malformed(detail: string): never {
  throw new MalformedError(detail)
}

export class DecodeTables {
  private readonly uids: readonly Uid[]
  private readonly strings: readonly string[]
  private readonly stringBytes: readonly number[]
  private readonly roleLists: readonly (readonly string[])[]

  constructor(message: Message) {
    this.uids = readUids(message)
    this.stringBytes = readLengths(message)
    this.strings = readStrings(message, this.stringBytes)
    this.roleLists = this.readRoleLists(message)
  }

  uid(reference: number, path: string): Uid {
    return this.uids[reference - 1] ?? malformed(`${path}: no uid ${reference}`)
  }

  /** Like `uid`, but reference 0 means `NO_UID`. */
  uidOrNone(reference: number, path: string): Uid {
    return reference === 0 ? NO_UID : this.uid(reference, path)
  }

  string(reference: number, bytesMax: number, path: string): string {
    const text = this.strings[reference - 1] ?? malformed(`${path}: no string ${reference}`)
    if ((this.stringBytes[reference - 1] as number) > bytesMax)
      malformed(`${path}: longer than ${bytesMax} bytes`)
    return text
  }

  /** Like `string`, but reference 0 means the empty string. */
  stringOrNone(reference: number, bytesMax: number, path: string): string {
    return reference === 0 ? '' : this.string(reference, bytesMax, path)
  }

  /** Reference 0 is the empty list. */
  roles(reference: number, path: string): readonly string[] {
    if (reference === 0) return NO_ROLES
    return this.roleLists[reference - 1] ?? malformed(`${path}: no role list ${reference}`)
  }

  private readRoleLists(message: Message): (readonly string[])[] {
    const lists: (readonly string[])[] = []
    let next = 0
    for (let i = 0; i < message.roleLengthsLength(); i++) {
      const length = message.roleLengths(i) as number
      // Lists are never empty (that is reference 0), so the name count bounds the list count.
      if (length === 0 || length > CORE_LIMITS.rolesPerMemberMax) malformed(`roleLengths[${i}]: ${length}`)
      if (next + length > message.roleNamesLength()) malformed('roleLengths: more than there are roleNames')
      const roles: string[] = []
      for (const end = next + length; next < end; next++) {
        roles.push(this.string(message.roleNames(next) as number, CORE_LIMITS.roleBytesMax, 'roleNames'))
      }
      lists.push(Object.freeze(roles))
    }
    if (next !== message.roleNamesLength()) malformed('roleLengths: fewer than there are roleNames')
    return lists
  }
}

/** Creates a table of the last list that used each reference. It needs no clearing between lists. */
export function listMarks(): Float64Array {
  return new Float64Array(WIRE_LIMITS.referencesMax + 1)
}

/** Shared by lists that are read sequentially. */
const marks = listMarks()
let lists = 0

/** Detects duplicate references in a list. Nested lists need separate marks. */
export class SeenOnce {
  private list = ++lists

  constructor(private readonly usedBy: Float64Array = marks) {}

  /** Starts a new list. */
  restart(): void {
    this.list = ++lists
  }

  add(reference: number, path: string): void {
    if (this.usedBy[reference] === this.list) malformed(`${path}: twice`)
    this.usedBy[reference] = this.list
  }
}

/** Sequences start at 1; 0 is "nothing known" and is never sent. */
export function sequence(seq: number, path: string): number {
  return seq > 0 ? seq : malformed(`${path}: 0`)
}

/**
 * An open-addressing hash table that detects duplicate uids. Each message has its own range of values, and
 * those of earlier messages count as empty.
 */
const SLOTS = 2 * (WIRE_LIMITS.referencesMax + 1)
const slots = new Float64Array(SLOTS)
let nextValue = 1

/** Reads the uid table and rejects duplicates, so that later checks can compare references. */
function readUids(message: Message): Uid[] {
  const uids: Uid[] = []
  const halves = new Halves()
  const count = message.uidsLength()
  // Liveness: a rejected message must free its slots too, because a probe of a full table never ends.
  const firstOfMessage = nextValue
  nextValue += count
  for (let i = 0; i < count; i++) {
    message.uids(i, halves)
    const high = halves.high()
    const low = halves.low()
    if (high === 0 && low === 0) malformed('uids: contains 0')
    const uid = uidText(high, low)
    let slot = mix(high ^ mix(low)) & (SLOTS - 1)
    for (let before = slots[slot] as number; before >= firstOfMessage; before = slots[slot] as number) {
      if (uids[before - firstOfMessage] === uid) malformed('uids: not distinct')
      slot = (slot + 1) & (SLOTS - 1)
    }
    slots[slot] = firstOfMessage + i
    uids.push(uid)
  }
  return uids
}

function readLengths(message: Message): number[] {
  const lengths: number[] = []
  let sum = 0
  for (let i = 0, count = message.stringLengthsLength(); i < count; i++) {
    const length = message.stringLengths(i) as number
    // No string of this protocol may be empty, so the bytes bound the number of strings.
    if (length === 0) malformed(`strings[${i}]: empty`)
    lengths.push(length)
    sum += length
  }
  if (sum !== message.stringBytesLength())
    malformed(`strings: lengths add up to ${sum}, not ${message.stringBytesLength()}`)
  return lengths
}

/** V8 copies a slice up to this length. A longer one would keep the text of the whole message alive. */
const COPIED_MAX = 12

function readStrings(message: Message, lengths: readonly number[]): string[] {
  const view = message.stringBytesArray()
  if (view === null) return []
  const bytes = Buffer.from(view.buffer, view.byteOffset, view.byteLength)
  const ascii = isAscii(bytes) ? bytes.toString('latin1') : undefined
  const strings: string[] = []
  let start = 0
  for (const length of lengths) {
    const end = start + length
    if (ascii === undefined) strings.push(decodeUtf8(bytes.subarray(start, end), strings.length))
    else strings.push(length <= COPIED_MAX ? ascii.slice(start, end) : bytes.toString('latin1', start, end))
    start = end
  }
  return strings
}

function isAscii(bytes: Uint8Array): boolean {
  for (let i = 0; i < bytes.length; i++) if ((bytes[i] as number) >= 0x80) return false
  return true
}

/** Decodes each string separately, so that a character split across two strings is rejected. */
function decodeUtf8(bytes: Uint8Array, index: number): string {
  try {
    return UTF8.decode(bytes)
  } catch {
    return malformed(`strings[${index}]: not UTF-8`)
  }
}
