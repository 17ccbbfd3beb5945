/**
 * Caches recently decoded messages by their bytes. Identical gossip arrives on several links, and nodes in
 * one process get the same welcome. Comparing bytes is much cheaper than decoding them.
 */
import type { Message } from '../membership/model/messages.js'

/** The size of the direct-mapped cache for small messages, a power of two. */
const SLOTS = 512
const SMALL_BYTES_MAX = 1024

/** The number of larger messages cached, by weak reference. */
const LARGE_MAX = 4

interface CacheEntry {
  readonly bytes: Uint8Array
  readonly message: Message
}

const small: (CacheEntry | undefined)[] = new Array(SLOTS).fill(undefined)
const large: WeakRef<CacheEntry>[] = []

export function cachedMessage(bytes: Uint8Array): Message | undefined {
  if (bytes.length <= SMALL_BYTES_MAX) {
    const cached = small[slotOf(bytes)]
    return cached !== undefined && isSame(cached.bytes, bytes) ? cached.message : undefined
  }
  for (const reference of large) {
    const cached = reference.deref()
    if (cached?.bytes.length === bytes.length && Buffer.compare(cached.bytes, bytes) === 0)
      return cached.message
  }
  return undefined
}

export function cacheMessage(bytes: Uint8Array, message: Message): void {
  if (hasBytes(message)) return
  // Copy into unpooled memory, so that the cache does not pin a slab.
  const cached = { bytes: new Uint8Array(bytes), message }
  if (bytes.length <= SMALL_BYTES_MAX) small[slotOf(bytes)] = cached
  else if (large.unshift(new WeakRef(cached)) > LARGE_MAX) large.pop()
}

/** Whether the message contains byte arrays. Users may modify those, so they cannot be shared. */
function hasBytes(message: Message): boolean {
  if (message.type === 'gossip') return message.delta.broadcasts.length > 0
  if (message.type === 'welcome') return message.state.broadcasts.length > 0
  return message.type === 'join' && message.request.proof !== undefined
}

function slotOf(bytes: Uint8Array): number {
  let hash = bytes.length
  for (let at = 0; at < bytes.length; at++) hash = (Math.imul(hash, 31) + (bytes[at] as number)) | 0
  return (hash ^ (hash >>> 9) ^ (hash >>> 18)) & (SLOTS - 1)
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let at = 0; at < a.length; at++) if (a[at] !== b[at]) return false
  return true
}
