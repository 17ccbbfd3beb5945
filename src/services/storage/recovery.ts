/**
 * Checks a database before LevelDB opens it, because LevelDB silently skips unreadable data. A damaged
 * database is moved aside unchanged, and replaced by its readable entries. LevelDB's own repair is not used,
 * because some damage makes it abort the process. The caller must hold the folder's lock.
 */
import { readdir, readFile, rename, rm } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { addChecksum, verifyChecksum } from './checksummed-value.js'
import type { Level, Operation } from './database.js'
import { syncFolder } from './durable-file.js'
import type { OnFault } from './faults.js'
import { type LoggedWrite, readBatch } from './level-batch.js'
import { readLog, withoutTornEnd } from './level-log.js'
import { type LiveFiles, liveFilesOf } from './level-manifest.js'
import { type Entry, KEY_TRAILER_BYTES, readTable } from './level-table.js'
import { BARRIER, setBarrier } from './release-barrier.js'
import { RECOVERY } from './storage.js'

const LOG = /^\d+\.log$/
const TABLE = /^\d+\.(ldb|sst)$/
/** The content of the file `CURRENT`, including the newline. */
const CURRENT = /^(MANIFEST-\d+)\n$/
const PUT = 1n
/** Safety: a value's checksum does not cover its sequence number, so every intact write outranks a salvaged one. */
const SALVAGED_OFFSET = -(2n ** 56n)
const SET_ASIDE = '.damaged-'

export async function recover(
  path: string,
  open: (path: string) => Promise<Level>,
  onFault: OnFault,
): Promise<void> {
  const rescued = `${path}.rescued`
  const names = await namesIn(path)
  // Finish an interrupted recovery. The new database is complete only if the old one was already moved.
  if (names === undefined && (await namesIn(rescued)) !== undefined) return rename(rescued, path)
  await rm(rescued, { recursive: true, force: true })
  if (names === undefined) return
  const { files, fault } = await check(
    path,
    names.filter((name) => name !== BARRIER),
  )
  if (fault === undefined) return
  const operations = await readAll(path, files)
  const level = await open(rescued)
  try {
    const key = `${RECOVERY.part}\0${RECOVERY.key}`
    const marker: Operation = { type: 'put', key, value: addChecksum(key, new Uint8Array()) }
    await level.batch(operations.concat((await mayHaveLostChanges(path, names)) ? marker : []), {
      sync: true,
    })
  } finally {
    await level.close()
  }
  if (names.includes(BARRIER)) await setBarrier(rescued, true)
  const setAside = `${path}${SET_ASIDE}${new Date().toISOString().replaceAll(':', '')}`
  await rename(path, setAside)
  await rename(rescued, path)
  await syncFolder(dirname(path))
  const outcome = `${operations.length} entries were recovered, and recent changes may be missing`
  onFault({ path, fault: `${fault}; ${outcome}`, setAside })
}

/** A store without the barrier has no saved changes. But it may have had the marks of an earlier recovery. */
async function mayHaveLostChanges(path: string, names: readonly string[]): Promise<boolean> {
  if (names.includes(BARRIER)) return true
  return (await readdir(dirname(path))).some((name) => name.startsWith(basename(path) + SET_ASIDE))
}

/** Reads one file at a time, so that the database may be larger than memory. */
async function check(
  path: string,
  names: readonly string[],
): Promise<{ files: readonly string[]; fault: string | undefined }> {
  const { live, fault } = await readLiveFiles(path, names)
  const isLive = (name: string) => live === undefined || live.tables.has(Number.parseInt(name, 10))
  const files = names.filter((name) => LOG.test(name) || (TABLE.test(name) && isLive(name)))
  if (fault !== undefined) return { files, fault }
  for (const name of files)
    if ((await readWrites(join(path, name))).isDamaged) return { files, fault: `${name} is damaged` }
  return { files, fault: undefined }
}

/** Returns the newest readable value of each key. */
async function readAll(path: string, files: readonly string[]): Promise<readonly Operation[]> {
  const newest = new Map<string, LoggedWrite>()
  for (const name of files)
    for (const write of (await readWrites(join(path, name))).writes) {
      const key = write.key.toString()
      const known = newest.get(key)
      if (known === undefined || known.number < write.number) newest.set(key, write)
    }
  return [...newest].flatMap(([key, { value }]) =>
    value === undefined || verifyChecksum(key, value) === undefined ? [] : { type: 'put', key, value },
  )
}

/** Returns the readable operations of a table or log. */
async function readWrites(path: string): Promise<{ writes: readonly LoggedWrite[]; isDamaged: boolean }> {
  const file = await readFile(path)
  if (!LOG.test(basename(path))) {
    const { entries, salvaged, isDamaged } = readTable(file)
    const outranked = salvaged
      .map(writeOf)
      .map((write) => ({ ...write, number: write.number + SALVAGED_OFFSET }))
    return { writes: entries.map(writeOf).concat(outranked), isDamaged }
  }
  const { records, isDamaged } = readLog(file, true)
  const batches = records.map(readBatch)
  return {
    writes: batches.flatMap((batch) => batch ?? []),
    isDamaged: isDamaged || batches.includes(undefined),
  }
}

function writeOf({ key, value }: Entry): LoggedWrite {
  const trailer = key.readBigUInt64LE(key.length - KEY_TRAILER_BYTES)
  return {
    key: key.subarray(0, -KEY_TRAILER_BYTES),
    number: trailer >> 8n,
    value: (trailer & 255n) === PUT ? value : undefined,
  }
}

/** Reads the list of live files. If `live` is undefined, all files must be considered. */
async function readLiveFiles(
  path: string,
  names: readonly string[],
): Promise<{ live: LiveFiles | undefined; fault: string | undefined }> {
  const numbers = new Set(
    names.filter((name) => LOG.test(name) || TABLE.test(name)).map((name) => Number.parseInt(name, 10)),
  )
  const current = names.includes('CURRENT') ? await readFile(join(path, 'CURRENT'), 'utf8') : undefined
  const manifest = CURRENT.exec(current ?? '')?.[1]
  if (manifest === undefined || !names.includes(manifest)) {
    // Without CURRENT, LevelDB would start empty and delete the data. With an invalid one, it does not open.
    const isDamaged = current !== undefined || numbers.size > 0
    return { live: undefined, fault: isDamaged ? 'CURRENT is damaged' : undefined }
  }
  // Ignore a truncated last edit, as LevelDB does. If it had been applied, a file is found missing below.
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
