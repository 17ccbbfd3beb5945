/**
 * Compacts tables while writes continue. It only makes the lookups of a `SeekPlan`, and follows the manifest. LevelDB
 * then starts the compactions itself, and a write or a sync may safely fail during those.
 */
import { readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { realDelay } from '../../base/time/unfaked.js'
import type { Level } from './database.js'
import { readLog } from './level-log.js'
import { Manifest, type Table } from './level-manifest.js'
import { STORAGE_LIMITS } from './limits.js'
import type { Lookup, SeekPlan } from './seek-plan.js'

/** Ends when the plan has no further lookup, when `mayContinue` is false, or if LevelDB's tables stop changing. */
export async function compactBySeeks(
  level: Level,
  plan: SeekPlan,
  mayContinue: () => boolean,
): Promise<void> {
  const { compactionPollMs, compactionWaitMs } = STORAGE_LIMITS
  const readChange = await followManifest(level.location)
  let lookup: Lookup | undefined
  for (let idleMs = 0; idleMs < compactionWaitMs && mayContinue(); idleMs += compactionPollMs) {
    const tables = await readChange()
    if (tables !== undefined) {
      lookup = plan.next(tables)
      idleMs = 0
    }
    if (lookup === undefined) return
    await seek(level, lookup)
    await realDelay(compactionPollMs)
  }
}

async function seek(level: Level, { key, isScan }: Lookup): Promise<void> {
  const { scansPerPoll, seeksPerPoll } = STORAGE_LIMITS
  const keys = Array<Buffer>(isScan ? scansPerPoll : seeksPerPoll).fill(Buffer.from(key, 'latin1'))
  const options = { keyEncoding: 'buffer', fillCache: false }
  // Speed: a lookup takes LevelDB's mutex on the event loop. This call waits in the pool until the mutex is free.
  await level.approximateSize('\0', '\0')
  await (isScan ? level.hasMany(keys, options) : level.getMany(keys, options))
}

/** The returned function returns the live tables if the manifest has grown since its last call. */
async function followManifest(path: string): Promise<() => Promise<Table[] | undefined>> {
  const file = join(path, (await readFile(join(path, 'CURRENT'), 'utf8')).trim())
  const manifest = new Manifest()
  let [readBytes, applied] = [0, 0]
  return async () => {
    if ((await stat(file)).size === readBytes) return undefined
    const content = await readFile(file)
    const { records } = readLog(content, true)
    for (const record of records.slice(applied)) manifest.apply(record)
    readBytes = content.length
    applied = records.length
    return [...manifest.tables.values()]
  }
}
