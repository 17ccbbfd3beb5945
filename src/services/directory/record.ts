/** Validates, hashes and orders directory records. */
import crypto from 'node:crypto'
import { mix } from '../../base/hash.js'
import type { DirectoryRecord, JsonValue } from './directory.js'
import { DIRECTORY_LIMITS } from './limits.js'

/** Anti-entropy compares records in this many buckets, chosen by a hash of the key. */
export const BUCKETS = 256

export interface Written {
  readonly record: DirectoryRecord
  /** The value as JSON. Empty for a tombstone. */
  readonly text: string
}

export interface Entry extends Written {
  readonly bucket: number
  /** A 64-bit hash of the key, version, author and value. */
  readonly hash: bigint
  /** The approximate encoded size. */
  readonly bytes: number
  /** For a tombstone, the time of removal on this node's clock. */
  readonly removedAtMs: number | undefined
}

/** Control characters would garble terminals, and a lone surrogate has no UTF-8. */
const UNPRINTABLE = /[\p{Cc}\p{Surrogate}]/u

export function isName(value: unknown, bytesMax: number): value is string {
  return (
    typeof value === 'string' &&
    value.length > 0 &&
    value.length <= bytesMax &&
    Buffer.byteLength(value) <= bytesMax &&
    !UNPRINTABLE.test(value)
  )
}

/** Returns a JSON copy of `value` and its text, or undefined if it is too large or not serialisable. */
export function jsonOf(value: unknown): { readonly value: JsonValue; readonly text: string } | undefined {
  try {
    const text: string | undefined = JSON.stringify(value)
    if (text === undefined || Buffer.byteLength(text) > DIRECTORY_LIMITS.valueBytesMax) return undefined
    return { value: JSON.parse(text) as JsonValue, text }
  } catch {
    // The value has a cycle, a BigInt or a `toJSON` that throws, or is nested too deeply.
    return undefined
  }
}

export function entryOf(record: DirectoryRecord, text: string, removedAtMs: number | undefined): Entry {
  const { key, version, author } = record
  const head = JSON.stringify([key, version, author])
  return {
    record,
    bucket: bucketOf(key),
    hash: BigInt(`0x${crypto.hash('sha256', head + text, 'hex').slice(0, 16)}`),
    text,
    bytes: Buffer.byteLength(head) + Buffer.byteLength(text) + 1,
    removedAtMs,
  }
}

function bucketOf(key: string): number {
  let place = 0
  for (let at = 0; at < key.length; at++) place = mix(place ^ key.charCodeAt(at))
  return place % BUCKETS
}

/** Positive if `a` wins over `b`. The text breaks the tie if a restarted author has reused a version. */
export function precedence(a: Written, b: Written): number {
  return (
    a.record.version - b.record.version || order(a.record.author, b.record.author) || order(a.text, b.text)
  )
}

/** Compares by code units, independently of the locale. */
export function order(a: string, b: string): number {
  return a < b ? -1 : Number(a > b)
}
