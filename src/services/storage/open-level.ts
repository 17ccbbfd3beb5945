/** Checks and opens the LevelDB of a store, at a start and at every reopen. The caller must hold the folder's lock. */

import { readFile, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { absentAmong, type Level, withDirectBatches } from './database.js'
import { makeFolder } from './durable-file.js'
import type { OnFault } from './faults.js'
import { loadLevel } from './folder-lock.js'
import type { GarbageMap } from './garbage-map.js'
import { openWithAllLogs, restoreHeldLogs } from './held-logs.js'
import type { LoggedWrite } from './level-batch.js'
import { readLog, withoutTornEnd } from './level-log.js'
import { firstRepeatedFlush } from './level-manifest.js'
import { STORAGE_LIMITS } from './limits.js'
import { makeRoom } from './make-room.js'
import { recover } from './recovery.js'
import { manifestAmong, namesIn } from './store-files.js'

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

// Repairs a manifest that would make LevelDB abort the process at every open. If the manifest fails to sync while a
// log becomes a table during a compaction, LevelDB writes that table again. Both copies are then in one level.

/**
 * Ends the manifest before the second copy. The database must be closed. Safety: LevelDB deletes no file after the
 * failure, so the earlier records still describe all data.
 */
async function dropRepeatedFlush(path: string): Promise<void> {
  const name = await manifestAmong(path, (await namesIn(path)) ?? [])
  if (name === undefined) return
  const { records, ends, isDamaged } = readLog(withoutTornEnd(await readFile(join(path, name))), true)
  // The recovery sets a damaged store aside unchanged.
  const repeated = isDamaged ? -1 : firstRepeatedFlush(records)
  if (repeated > 0) await truncate(join(path, name), ends[repeated - 1])
}
