/** Lists and reads the files of a closed LevelDB. */
import { readdir, readFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { type LoggedWrite, readBatch } from './level-batch.js'
import { readLog, withoutTornEnd } from './level-log.js'
import { type LiveFiles, liveFilesOf } from './level-manifest.js'
import { type Entry, KEY_TRAILER_BYTES, readTable } from './level-table.js'

/**
 * A store of release 0.9.0 or earlier may contain this folder. It is named like a log, so every listing of a store
 * must skip it. LevelDB ignores it, because its number exceeds 64 bits.
 */
export const CHANGES_MARKER = `${'9'.repeat(24)}.log`

export const LOG = /^\d+\.log$/
export const TABLE = /^\d+\.(ldb|sst)$/
/** The content of the file `CURRENT`, including the newline. */
const CURRENT = /^(MANIFEST-\d+)\n$/
const PUT = 1n
/** Safety: a value's checksum does not cover its sequence number, so every intact write outranks a salvaged one. */
const SALVAGED_OFFSET = -(2n ** 56n)

/** File names, oldest first. */
export interface StoreFiles {
  /** The logs that LevelDB will replay. */
  readonly logs: readonly string[]
  readonly tables: readonly string[]
  /** The logs and tables that LevelDB will delete unread. */
  readonly obsolete: readonly string[]
}

export function numberOf(name: string): number {
  return Number.parseInt(name, 10)
}

/** Returns undefined for a new database. Rejects if the manifest is damaged. */
export async function storeFiles(path: string): Promise<StoreFiles | undefined> {
  const names = (await readdir(path)).filter((name) => name !== CHANGES_MARKER)
  const { live, fault } = await readLiveFiles(path, names)
  if (fault !== undefined) throw new Error(`${path} has changed since its check: ${fault}. Check the volume`)
  if (live === undefined) return undefined
  const files = { logs: [] as string[], tables: [] as string[], obsolete: [] as string[] }
  const numbered = names.filter((name) => LOG.test(name) || TABLE.test(name))
  for (const name of numbered.sort((a, b) => numberOf(a) - numberOf(b))) {
    if (LOG.test(name) && numberOf(name) >= live.log) files.logs.push(name)
    else if (TABLE.test(name) && live.tables.has(numberOf(name))) files.tables.push(name)
    else files.obsolete.push(name)
  }
  return files
}

/** Returns the readable operations of a table or log. */
export async function readWrites(
  path: string,
): Promise<{ writes: readonly LoggedWrite[]; isDamaged: boolean }> {
  const file = await readFile(path)
  if (TABLE.test(basename(path))) {
    const { entries, salvaged, isDamaged } = readTable(file)
    const outranked = salvaged
      .map(writeOf)
      .map((write) => ({ ...write, number: write.number + SALVAGED_OFFSET }))
    return { writes: entries.map(writeOf).concat(outranked), isDamaged }
  }
  const { records, isDamaged } = readLog(file, true, true)
  const batches = records.map(readBatch)
  return {
    writes: batches.flatMap((batch) => batch ?? []),
    isDamaged: isDamaged || batches.includes(undefined),
  }
}

export function writeOf({ key, value }: Entry): LoggedWrite {
  const trailer = key.readBigUInt64LE(key.length - KEY_TRAILER_BYTES)
  return {
    key: key.subarray(0, -KEY_TRAILER_BYTES),
    number: trailer >> 8n,
    value: (trailer & 255n) === PUT ? value : undefined,
  }
}

/** Reads the list of live files. If `live` is undefined, all files must be considered. */
export async function readLiveFiles(
  path: string,
  names: readonly string[],
): Promise<{ live: LiveFiles | undefined; fault: string | undefined; isManifestDamaged?: true }> {
  const numbers = new Set(
    names.filter((name) => name !== CHANGES_MARKER && (LOG.test(name) || TABLE.test(name))).map(numberOf),
  )
  const manifest = await manifestAmong(path, names)
  if (manifest === undefined) {
    // Without CURRENT, LevelDB would start empty and delete the data. With an invalid one, it does not open.
    const isDamaged = names.includes('CURRENT') || numbers.size > 0
    return { live: undefined, fault: isDamaged ? 'CURRENT is damaged' : undefined }
  }
  // Ignore a truncated last edit, as LevelDB does. If it had been applied, a file is found missing below.
  const { records, isDamaged } = readLog(withoutTornEnd(await readFile(join(path, manifest))), true)
  const live = liveFilesOf(records)
  if (isDamaged || !live.isComplete)
    return { live: undefined, fault: `${manifest} is damaged`, isManifestDamaged: true }
  const missing = [...live.tables, live.log].find((number) => number > 0 && !numbers.has(number))
  if (missing === undefined) return { live, fault: undefined }
  return { live: undefined, fault: `file ${missing} is missing` }
}

/** Returns the name of the current manifest, or undefined if `CURRENT` names none of `names`. */
export async function manifestAmong(path: string, names: readonly string[]): Promise<string | undefined> {
  const current = names.includes('CURRENT') ? await readFile(join(path, 'CURRENT'), 'utf8') : ''
  const manifest = CURRENT.exec(current)?.[1]
  return manifest !== undefined && names.includes(manifest) ? manifest : undefined
}

export async function namesIn(path: string): Promise<readonly string[] | undefined> {
  try {
    return await readdir(path)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
