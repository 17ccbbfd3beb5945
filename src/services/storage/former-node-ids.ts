/**
 * Remembers the nodeIds under which this disk was used. The index names holders by nodeId, but a node with
 * port 0 or a new address gets a new nodeId on each start.
 */

import { parse } from '../../wire/json.js'
import { STORAGE_LIMITS } from './limits.js'
import type { StoragePart } from './storage.js'

const KEY = 'names'

/**
 * Records the current nodeId. Returns the recent former ones, and older ones that the index still names.
 * Undefined: the disk has recorded none. Never rejects.
 */
export async function formerNames(
  part: StoragePart,
  nodeId: string,
  indexedNodeIds: ReadonlySet<string>,
): Promise<readonly string[] | undefined> {
  // The storage reports its own faults.
  const stored = await part.get(KEY).catch(() => undefined)
  const before = readNames(stored && parse(stored))
  const former = before.filter(
    (name, i) => name !== nodeId && (i < STORAGE_LIMITS.formerNames || indexedNodeIds.has(name)),
  )
  const value = Buffer.from(JSON.stringify([nodeId, ...former]))
  if (before[0] !== nodeId) void part.write([{ key: KEY, value }]).catch(() => {})
  return stored && former
}

export function readNames(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((name) => typeof name === 'string') : []
}
