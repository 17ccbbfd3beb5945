/**
 * Checks a database before LevelDB opens it, because LevelDB silently skips unreadable data. A damaged
 * database is moved aside unchanged, and replaced by its readable entries. LevelDB's own repair is not used,
 * because some damage makes it abort the process. The caller must hold the folder's lock.
 */
import { rename, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { addChecksum, verifyChecksum } from './checksummed-value.js'
import type { Level, Operation } from './database.js'
import { syncFolder } from './durable-file.js'
import type { OnFault } from './faults.js'
import type { LoggedWrite } from './level-batch.js'
import { RECOVERY } from './storage.js'
import { CHANGES_MARKER, LOG, namesIn, numberOf, readLiveFiles, readWrites, TABLE } from './store-files.js'

export interface CheckOptions {
  /** Checks only what opening reads: the manifest and the logs. */
  readonly skipsTables?: boolean
  /** Receives the content of each intact file. */
  readonly onWrites?: (writes: readonly LoggedWrite[]) => void
}

export async function recover(
  path: string,
  open: (path: string) => Promise<Level>,
  onFault: OnFault,
  options: CheckOptions = {},
): Promise<void> {
  const rescued = `${path}.rescued`
  const names = await namesIn(path)
  // Finish an interrupted recovery. The new database is complete only if the old one was already moved.
  if (names === undefined && (await namesIn(rescued)) !== undefined) return rename(rescued, path)
  await rm(rescued, { recursive: true, force: true })
  if (names === undefined) return
  const { files, fault, isManifestDamaged } = await check(
    path,
    names.filter((name) => name !== CHANGES_MARKER),
    options,
  )
  if (fault === undefined) return
  const { operations, areIntact } = await readAll(path, files)
  // The manifest only lists files, and a power loss can tear it. The marker would make units wait.
  const isLossless = isManifestDamaged && areIntact && files.some((name) => LOG.test(name))
  const level = await open(rescued)
  try {
    const key = `${RECOVERY.part}\0${RECOVERY.key}`
    const marker: Operation = { type: 'put', key, value: addChecksum(key, new Uint8Array()) }
    await level.batch(isLossless ? [...operations] : [...operations, marker], { sync: true })
  } finally {
    await level.close()
  }
  const setAside = `${path}.damaged-${new Date().toISOString().replaceAll(':', '')}`
  await rename(path, setAside)
  await rename(rescued, path)
  await syncFolder(dirname(path))
  const outcome = `${operations.length} entries were recovered${isLossless ? '' : ', and recent changes may be missing'}`
  onFault({ path, fault: `${fault}; ${outcome}`, setAside })
}

/** Reads one file at a time, so that the database may be larger than memory. */
async function check(
  path: string,
  names: readonly string[],
  { skipsTables, onWrites }: CheckOptions,
): Promise<{ files: readonly string[]; fault: string | undefined; isManifestDamaged?: true | undefined }> {
  const { live, fault, isManifestDamaged } = await readLiveFiles(path, names)
  const isLive = (name: string) => live === undefined || live.tables.has(numberOf(name))
  const files = names.filter((name) => LOG.test(name) || (TABLE.test(name) && isLive(name)))
  if (fault !== undefined) return { files, fault, isManifestDamaged }
  for (const name of files) {
    if (skipsTables && TABLE.test(name)) continue
    const { writes, isDamaged } = await readWrites(join(path, name))
    if (isDamaged) return { files, fault: `${name} is damaged` }
    onWrites?.(writes)
  }
  return { files, fault: undefined }
}

/** Returns the newest readable value of each key. */
async function readAll(
  path: string,
  files: readonly string[],
): Promise<{ operations: readonly Operation[]; areIntact: boolean }> {
  const newest = new Map<string, LoggedWrite>()
  let areIntact = true
  for (const name of files) {
    const { writes, isDamaged } = await readWrites(join(path, name))
    areIntact &&= !isDamaged
    for (const write of writes) {
      const key = write.key.toString()
      const known = newest.get(key)
      if (known === undefined || known.number < write.number) newest.set(key, write)
    }
  }
  const operations = [...newest].flatMap(([key, { value }]): Operation | [] =>
    value === undefined || verifyChecksum(key, value) === undefined ? [] : { type: 'put', key, value },
  )
  return { operations, areIntact }
}
