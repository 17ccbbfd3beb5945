/** Holders are known by their nodeIds, and it is their disks that have the snapshots. A node with port 0, or with a new address, has another nodeId at each start. */
import type { StoragePart } from '../storage/storage.js'
import { parseJson } from './check-marks.js'
import { SNAPSHOT_LIMITS } from './limits.js'

const KEY = 'names'

/** Notes the present nodeId on this disk. Resolves with those before it: the last ones, and all that are `named` as holders. Never rejects. */
export async function formerNames(
  part: StoragePart,
  nodeId: string,
  named: ReadonlySet<string>,
): Promise<readonly string[]> {
  // Of a disk that fails its store tells.
  const stored = await part.get(KEY).catch(() => undefined)
  const before = readNames(stored && parseJson(stored))
  const former = before.filter(
    (name, i) => name !== nodeId && (i < SNAPSHOT_LIMITS.formerNames || named.has(name)),
  )
  const value = Buffer.from(JSON.stringify([nodeId, ...former]))
  if (before[0] !== nodeId) await part.write([{ key: KEY, value }]).catch(() => {})
  return former
}

export function readNames(value: unknown): readonly string[] {
  return Array.isArray(value) ? value.filter((name) => typeof name === 'string') : []
}
