/**
 * Repairs a manifest that would make LevelDB abort the process at every open. If the manifest fails to sync while a
 * log becomes a table during a compaction, LevelDB writes that table again. Both copies are then in one level.
 */
import { readFile, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { readLog, withoutTornEnd } from './level-log.js'
import { firstRepeatedFlush } from './level-manifest.js'
import { manifestAmong, namesIn } from './store-files.js'

/**
 * Ends the manifest before the second copy. The database must be closed. Safety: LevelDB deletes no file after the
 * failure, so the earlier records still describe all data.
 */
export async function dropRepeatedFlush(path: string): Promise<void> {
  const name = await manifestAmong(path, (await namesIn(path)) ?? [])
  if (name === undefined) return
  const { records, ends, isDamaged } = readLog(withoutTornEnd(await readFile(join(path, name))), true)
  // The recovery sets a damaged store aside unchanged.
  const repeated = isDamaged ? -1 : firstRepeatedFlush(records)
  if (repeated > 0) await truncate(join(path, name), ends[repeated - 1])
}
