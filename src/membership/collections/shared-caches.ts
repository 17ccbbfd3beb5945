/**
 * Trims the caches through which the nodes of one process share what they derive from a member list. Each cached
 * result covers every tombstone. A node that has its process to itself would keep dozens of outdated ones for no
 * other reader, so its caches shrink. This affects only memory and speed.
 */
import { NO_UID, type Uid } from '../../base/address.js'

/** A node counts as alone once it has made this many changes in a row. */
export const ALONE_AFTER_CHANGES = 16

/** Enough for the lists that one node uses at a time. */
const UNSHARED_SIZE = 2

const caches: unknown[][] = []
let lastNode = NO_UID
let changesInARow = 0

/** Creates a cache. Its owner adds each result at the front, and bounds its length. */
export function sharedCache<T>(): T[] {
  const cache: T[] = []
  caches.push(cache)
  return cache
}

/** Call it when the member list of a node has changed. */
export function noteMembersChanged(node: Uid): void {
  changesInARow = node === lastNode ? changesInARow + 1 : 1
  lastNode = node
  if (changesInARow >= ALONE_AFTER_CHANGES) for (const cache of caches) cache.splice(UNSHARED_SIZE)
}
