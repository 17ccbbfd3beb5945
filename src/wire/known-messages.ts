/**
 * Messages that were read a moment ago, found by their bytes. News comes over several links in the same words, and a welcome to all nodes of a
 * process that were let in together: to compare bytes costs a small part of reading them.
 */
import type { Message } from '../core/model/model.js'

/** A power of two. Messages that share a place replace each other. */
const PLACES = 512
const SMALL_BYTES_MAX = 1024

/** Of larger ones only the last few are kept, and only until memory is next collected. */
const LARGE_MAX = 4

interface Known {
  readonly bytes: Uint8Array
  readonly message: Message
}

const small: (Known | undefined)[] = new Array(PLACES).fill(undefined)
const large: WeakRef<Known>[] = []

export function knownMessage(bytes: Uint8Array): Message | undefined {
  if (bytes.length <= SMALL_BYTES_MAX) {
    const known = small[placeOf(bytes)]
    return known !== undefined && isSame(known.bytes, bytes) ? known.message : undefined
  }
  for (const reference of large) {
    const known = reference.deref()
    if (known?.bytes.length === bytes.length && Buffer.compare(known.bytes, bytes) === 0) return known.message
  }
  return undefined
}

export function keepMessage(bytes: Uint8Array, message: Message): void {
  if (hasBytes(message)) return
  // A copy, of a buffer too; and not out of a pool, whose slabs would be kept with it.
  const known = { bytes: new Uint8Array(bytes), message }
  if (bytes.length <= SMALL_BYTES_MAX) small[placeOf(bytes)] = known
  else if (large.unshift(new WeakRef(known)) > LARGE_MAX) large.pop()
}

/** Bytes are handed to users, who may write into them. */
function hasBytes(message: Message): boolean {
  if (message.type === 'gossip') return message.delta.broadcasts.length > 0
  if (message.type === 'welcome') return message.state.broadcasts.length > 0
  return message.type === 'join' && message.request.proof !== undefined
}

function placeOf(bytes: Uint8Array): number {
  let hash = bytes.length
  for (let at = 0; at < bytes.length; at++) hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0
  return (hash ^ (hash >>> 9) ^ (hash >>> 18)) & (PLACES - 1)
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false
  return true
}
