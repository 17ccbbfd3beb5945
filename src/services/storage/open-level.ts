/** Checks and opens the LevelDB of a store, at a start and at every reopen. The caller must hold the folder's lock. */
import { absentAmong, type Level, withDirectBatches } from './database.js'
import { makeFolder } from './durable-file.js'
import type { OnFault } from './faults.js'
import { loadLevel } from './folder-lock.js'
import type { GarbageMap } from './garbage-map.js'
import { openWithAllLogs, restoreHeldLogs } from './held-logs.js'
import type { LoggedWrite } from './level-batch.js'
import { STORAGE_LIMITS } from './limits.js'
import { makeRoom } from './make-room.js'
import { recover } from './recovery.js'
import { dropRepeatedFlush } from './repeated-flush.js'

/** `onLoss` is called if the database was damaged. With `garbage`, it also checks the tables, and refills that map. */
export async function openLevel(path: string, onLoss: OnFault, garbage?: GarbageMap): Promise<Level> {
  await dropRepeatedFlush(path)
  await restoreHeldLogs(path)
  garbage?.clear()
  const onWrites = (writes: readonly LoggedWrite[]) => {
    for (const { key, value } of writes) if (value !== undefined) garbage?.add(key, value.length)
  }
  await recover(path, openUnchecked, onLoss, { skipsTables: garbage === undefined, onWrites })
  // LevelDB syncs the content of its folder, but not the folder's own entry.
  await makeFolder(path)
  if (garbage !== undefined) await makeRoom(path)
  const level = await openWithAllLogs(path, openUnchecked)
  // Reads report their own failures, and the next start finds this garbage again.
  for (const key of await absentAmong(level, garbage?.liveKeys ?? []).catch(() => [])) garbage?.remove(key)
  return level
}

async function openUnchecked(path: string): Promise<Level> {
  const { ClassicLevel } = await loadLevel()
  const level = new ClassicLevel<string, Uint8Array>(path, {
    keyEncoding: 'utf8',
    valueEncoding: 'view',
    // The integrity check cannot decompress tables.
    compression: false,
    writeBufferSize: STORAGE_LIMITS.logBytes,
    blockSize: STORAGE_LIMITS.blockBytes,
  })
  await level.open()
  return withDirectBatches(level)
}
