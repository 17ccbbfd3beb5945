/** A record with what is reckoned from it once: its place and its part in the digest. */
import crypto from 'node:crypto'
import { mix } from '../../core/model/hash.js'
import type { DirectoryRecord, JsonValue } from './directory.js'
import { DIRECTORY_LIMITS } from './limits.js'

/** Records are compared in so many groups, by a hash of their keys. */
export const BUCKETS = 256

export interface Written {
  readonly record: DirectoryRecord
  /** The value as JSON; empty for what was removed. */
  readonly text: string
}

export interface Entry extends Written {
  readonly bucket: number
  /** 64 bits over all of it. */
  readonly hash: bigint
  /** As it travels, about. */
  readonly bytes: number
  /** By this node's clock. Undefined while it stands. */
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

/** A copy of `value` as JSON has it, with its text; undefined for what JSON cannot say or what is too long. */
export function jsonOf(value: unknown): { readonly value: JsonValue; readonly text: string } | undefined {
  try {
    const text: string | undefined = JSON.stringify(value)
    if (text === undefined || Buffer.byteLength(text) > DIRECTORY_LIMITS.valueBytesMax) return undefined
    return { value: JSON.parse(text) as JsonValue, text }
  } catch {
    // A cycle, a BigInt, a `toJSON` that throws, or deeper than the stack.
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

/**
 * Above 0 where `a` stands against `b`. The text decides only between two writes that an author made of one version: it forgot the first
 * when it was restarted.
 */
export function precedence(a: Written, b: Written): number {
  return (
    a.record.version - b.record.version || order(a.record.author, b.record.author) || order(a.text, b.text)
  )
}

/** By code units, the same on every machine. */
export function order(a: string, b: string): number {
  return a < b ? -1 : Number(a > b)
}
