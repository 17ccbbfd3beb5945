/**
 * Looks at all of a database before LevelDB opens it, since that goes on without what it cannot read. A damaged one is set aside as it is, and what can be
 * read of it is put in its place. LevelDB's own repair believes what it reads, and ends the process at some of it. Only for whoever has the lock.
 */
import { readdir, readFile, rename, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import type { Level, Operation } from './database.js'
import { syncFolder } from './durable-file.js'
import type { OnFault } from './faults.js'
import { type LoggedWrite, readBatch } from './level-batch.js'
import { readLog, withoutTornEnd } from './level-log.js'
import { type LiveFiles, liveFilesOf } from './level-manifest.js'
import { type Entry, readTable } from './level-table.js'
import { openValue } from './sealed-value.js'

const LOG = /^\d+\.log$/
const TABLE = /^\d+\.(ldb|sst)$/
/** One line, with its end. */
const CURRENT = /^(MANIFEST-\d+)\n$/
/** Behind each key of a table: the number of its write, and in the lowest byte what that did. */
const MARK_BYTES = 8
const PUT = 1n

export async function rescue(
  path: string,
  open: (path: string) => Promise<Level>,
  onFault: OnFault,
): Promise<void> {
  const rescued = `${path}.rescued`
  const names = await namesIn(path)
  // It was whole before the damaged one was set aside; beside that one it may be half done.
  if (names === undefined && (await namesIn(rescued)) !== undefined) return rename(rescued, path)
  await rm(rescued, { recursive: true, force: true })
  if (names === undefined) return
  const { files, fault } = await check(path, names)
  if (fault === undefined) return
  const operations = await readAll(path, files)
  const level = await open(rescued)
  try {
    await level.batch([...operations], { sync: true })
  } finally {
    await level.close()
  }
  const setAside = `${path}.damaged-${new Date().toISOString().replaceAll(':', '')}`
  await rename(path, setAside)
  await rename(rescued, path)
  await syncFolder(dirname(path))
  const outcome = `${operations.length} entries could be read and are gone on with; the last changes to others may be missing`
  onFault({ path, fault: `${fault}; ${outcome}`, setAside })
}

/** One file after another, so that a store may be larger than the memory. */
async function check(
  path: string,
  names: readonly string[],
): Promise<{ files: readonly string[]; fault: string | undefined }> {
  const { live, fault } = await readList(path, names)
  const isLive = (name: string) => live === undefined || live.tables.has(Number.parseInt(name, 10))
  const files = names.filter((name) => LOG.test(name) || (TABLE.test(name) && isLive(name)))
  if (fault !== undefined) return { files, fault }
  for (const name of files)
    if ((await readWrites(join(path, name))).isDamaged) return { files, fault: `${name} is damaged` }
  return { files, fault: undefined }
}

/** What the last readable write to each key has left. */
async function readAll(path: string, files: readonly string[]): Promise<readonly Operation[]> {
  const newest = new Map<string, LoggedWrite>()
  for (const name of files)
    for (const write of (await readWrites(join(path, name))).writes) {
      const key = write.key.toString()
      if ((newest.get(key)?.number ?? -1n) < write.number) newest.set(key, write)
    }
  return [...newest].flatMap(([key, { value }]) =>
    value === undefined || openValue(key, value) === undefined ? [] : { type: 'put', key, value },
  )
}

/** All that can be read in a table or a log. */
async function readWrites(path: string): Promise<{ writes: readonly LoggedWrite[]; isDamaged: boolean }> {
  const file = await readFile(path)
  if (!LOG.test(basename(path))) {
    const { entries, isDamaged } = readTable(file)
    return { writes: entries.map(writeOf), isDamaged }
  }
  const { records, isDamaged } = readLog(file, true)
  const batches = records.map(readBatch)
  return {
    writes: batches.flatMap((batch) => batch ?? []),
    isDamaged: isDamaged || batches.includes(undefined),
  }
}

function writeOf({ key, value }: Entry): LoggedWrite {
  const mark = key.readBigUInt64LE(key.length - MARK_BYTES)
  return {
    key: key.subarray(0, -MARK_BYTES),
    number: mark >> 8n,
    value: (mark & 255n) === PUT ? value : undefined,
  }
}

/** Which files count; undefined where that cannot be known, so that all do. */
async function readList(
  path: string,
  names: readonly string[],
): Promise<{ live: LiveFiles | undefined; fault: string | undefined }> {
  const numbers = new Set(
    names.filter((name) => LOG.test(name) || TABLE.test(name)).map((name) => Number.parseInt(name, 10)),
  )
  const current = names.includes('CURRENT') ? await readFile(join(path, 'CURRENT'), 'utf8') : undefined
  const manifest = CURRENT.exec(current ?? '')?.[1]
  if (manifest === undefined || !names.includes(manifest)) {
    // Without it LevelDB would begin anew, and remove everything. Where it names nothing, or its line has no end, LevelDB does not open at all.
    const isDamaged = current !== undefined || numbers.size > 0
    return { live: undefined, fault: isDamaged ? 'CURRENT is damaged' : undefined }
  }
  // What its last record would have changed has not been done where the end of that is missing: LevelDB goes on without it, too.
  // Where it has been done, files are missing.
  const { records, isDamaged } = readLog(withoutTornEnd(await readFile(join(path, manifest))), true)
  const live = liveFilesOf(records)
  if (isDamaged || !live.isComplete) return { live: undefined, fault: `${manifest} is damaged` }
  const missing = [...live.tables, live.log].find((number) => number > 0 && !numbers.has(number))
  if (missing === undefined) return { live, fault: undefined }
  return { live: undefined, fault: `file ${missing} is missing` }
}

async function namesIn(path: string): Promise<readonly string[] | undefined> {
  try {
    return await readdir(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
