/**
 * Stores claims and snapshots as immutable files, each written atomically and synced. One process locks the
 * folder, and the operations on one unit run in sequence.
 */
import { open, readdir, readFile, rename, rm, stat, unlink } from 'node:fs/promises'
import { basename, dirname, join } from 'node:path'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { makeFolder, syncFolder, UNFINISHED, writeDurably } from '../../storage/durable-file.js'
import { type OnFault, storageError, WriteMonitor } from '../../storage/faults.js'
import { type FolderLock, isInUse, lockFolder } from '../../storage/folder-lock.js'
import { evictOldest } from '../cache-limit.js'
import {
  claimFile,
  DAMAGED,
  folderOf,
  parseClaimFile,
  parseSnapshotFile,
  snapshotFile,
} from '../format/file-names.js'
import { bareMeta } from '../format/metadata.js'
import { readHeader, readSnapshot, snapshotHeader } from '../format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type { ClaimMeta, FileStore, SnapshotMeta, SnapshotPosition, UnitRecord } from '../model/backend.js'
import {
  forbids,
  isDiscarded,
  lastDiscarded,
  latestAfter,
  mergeRecords,
  obsoleteSnapshots,
} from '../model/order.js'
import { UnitQueue } from '../unit-queue.js'

/** The backend in a node's `dataDir`. */
export function diskBackendIn(dataDir: string, onFault: OnFault): FileStore {
  return new DiskBackend(join(dataDir, 'snapshots'), onFault, 0, SNAPSHOT_LIMITS.listingMs)
}

export class DiskBackend implements FileStore {
  readonly isHung = false
  readonly #folder: string
  readonly #onFault: OnFault
  readonly #writes: WriteMonitor
  readonly #queue = new UnitQueue()
  /** Taken on first use. */
  #lock: Promise<FolderLock> | undefined
  /** Unit names by folder name. */
  readonly #units = new Map<string, string>()
  readonly #listings: Listings
  /** Caches file headers by path. On a busy machine, waiting for the thread pool dominates a handover. */
  readonly #headerCache = new Map<string, SnapshotMeta>()
  /** The folders whose last write has synced all their files. */
  readonly #syncedFolders = new Map<string, true>()
  readonly #closing = new AbortController()
  #lockWaitMs: number

  /** The first use waits up to `lockWaitMs` for another process to release the folder. */
  constructor(folder: string, onFault: OnFault, lockWaitMs = 0, listingMs = 0) {
    this.#listings = new Listings(listingMs)
    this.#lockWaitMs = lockWaitMs
    this.#folder = folder
    this.#onFault = onFault
    this.#writes = new WriteMonitor(folder, onFault)
  }

  get fault(): string | undefined {
    return this.#writes.reason
  }

  async look(unit: string): Promise<UnitRecord> {
    try {
      return await this.#look(unit)
    } catch (error) {
      // A full disk may prevent taking the lock. The absence of a unit's folder can be checked without it.
      const isRefused = isSkeinError(error) && error.code === 'ERR_SKEIN_STORAGE' && !isInUse(error)
      if (isRefused && (await isAbsent(join(this.#folder, folderOf(unit))))) return mergeRecords([])
      throw error
    }
  }

  #look(unit: string): Promise<UnitRecord> {
    return this.#enqueue(unit, 'cannot be read', async (folder) => {
      const names = await this.#listings.of(folder)
      const snapshots: SnapshotMeta[] = []
      const damaged = names.flatMap((name) => (name.endsWith(DAMAGED) ? basename(name, DAMAGED) : []))
      for (const name of names) {
        if (parseSnapshotFile(name) === undefined) continue
        const path = join(folder, name)
        const mark = this.#headerCache.get(path) ?? (await this.#readMeta(path, unit))
        if (mark !== undefined) snapshots.push(mark)
        else damaged.push(name)
      }
      const record = mergeRecords([{ claim: await this.#latestClaim(folder, names), snapshots }])
      return { ...record, incomplete: latestAfter(record.snapshots[0], damaged.map(positionOf)) }
    })
  }

  claim(unit: string, claim: ClaimMeta): Promise<ClaimMeta> {
    return this.#enqueue(unit, 'cannot store the claim', async (folder) => {
      const names = await this.#listings.of(folder)
      const storedClaim = await this.#latestClaim(folder, names)
      if (storedClaim !== undefined && storedClaim.fence >= claim.fence) return storedClaim
      await this.#writeClaim(folder, names, claim, storedClaim)
      return claim
    })
  }

  /**
   * Takes the lock early if the folder exists. A failure is ignored, because the next operation repeats it.
   */
  prepare(): Promise<void> {
    const openIfThere = () => stat(this.#folder).then(() => this.#ensureLocked())
    return this.#queue.take('', openIfThere).catch(() => {})
  }

  async units(): Promise<readonly string[]> {
    const units: string[] = []
    for (const folder of await namesIn(this.#folder)) {
      const unit = this.#units.get(folder) ?? (await this.#unitIn(folder))
      if (unit === undefined) continue
      this.#units.set(folder, unit)
      units.push(unit)
    }
    return units
  }

  async knownAmong(units: readonly string[]): Promise<readonly string[]> {
    // If the folder is unreadable, `look` reports it.
    const names = await namesIn(this.#folder).catch(() => undefined)
    if (names === undefined) return units
    const folders = new Set(names)
    return folders.size === 0 ? [] : units.filter((unit) => folders.has(folderOf(unit)))
  }

  async add(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<void> {
    await this.#writeSnapshot(unit, mark, bytes, (storedClaim) => isDiscarded(mark, storedClaim.discarded))
  }

  write(
    unit: string,
    mark: SnapshotMeta,
    bytes: Uint8Array,
    header?: Uint8Array,
  ): Promise<ClaimMeta | undefined> {
    return this.#writeSnapshot(
      unit,
      mark,
      bytes,
      (storedClaim) => forbids(storedClaim, mark) !== undefined,
      header,
    )
  }

  #writeSnapshot(
    unit: string,
    mark: SnapshotMeta,
    bytes: Uint8Array,
    isRefused: (storedClaim: ClaimMeta) => boolean,
    encoded?: Uint8Array,
  ): Promise<ClaimMeta | undefined> {
    return this.#enqueue(unit, 'cannot store the snapshot', async (folder) => {
      const names = await this.#listings.of(folder)
      const storedClaim = await this.#latestClaim(folder, names)
      if (storedClaim !== undefined && isRefused(storedClaim)) return storedClaim
      // A replica implies its writer's claim.
      if (storedClaim === undefined || forbids(mark, storedClaim))
        await this.#writeClaim(folder, names, mark, storedClaim)
      const { fence, version, owner } = mark
      const name = snapshotFile({ fence, version, uid: owner.uid })
      const header = encoded ?? (await snapshotHeader(unit, mark, bytes))
      await this.#writes.over(() => this.#writeFile(folder, name, [header, bytes]))
      this.#cache(join(folder, name), mark)
      this.#units.set(basename(folder), unit)
      // If a deletion fails or is interrupted, the next save repeats it.
      for (const old of obsoleteFiles([...names.filter((other) => other !== name), name]))
        await this.#remove(join(folder, old)).catch(() => {})
      return undefined
    })
  }

  read(unit: string, { fence, version, owner }: SnapshotMeta): Promise<Uint8Array | undefined> {
    return this.#enqueue(unit, 'cannot be read', async (folder) => {
      const path = join(folder, snapshotFile({ fence, version, uid: owner.uid }))
      const file = await orMissing(readFile(path))
      if (file === undefined) return void this.#listings.forget(folder)
      const bytes = await readSnapshot(file)
      if (bytes === undefined) await this.#setAside(path)
      return bytes
    })
  }

  discard(unit: string, claim: ClaimMeta): Promise<ClaimMeta | undefined> {
    return this.#enqueue(unit, 'could not be cleared', async (folder) => {
      const names = await this.#listings.of(folder)
      const storedClaim = await this.#latestClaim(folder, names)
      const later = forbids(storedClaim, claim)
      if (later !== undefined) return later
      await this.#writeClaim(folder, names, claim, storedClaim)
      for (const name of await namesIn(folder))
        if (parseClaimFile(name) === undefined) await this.#remove(join(folder, name))
      this.#listings.forget(folder)
      await syncFolder(folder)
      return undefined
    })
  }

  syncFiles(unit: string): Promise<void> {
    return this.#enqueue(unit, 'cannot be synced', async (folder) => {
      if (!this.#syncedFolders.has(folder)) await orMissing(syncFolder(folder))
    })
  }

  async #writeFile(folder: string, name: string, parts: readonly Uint8Array[]): Promise<void> {
    // Safety: a failed write can leave a file that is visible but not synced.
    this.#syncedFolders.delete(folder)
    const path = join(folder, name)
    await this.#listings.update(path, true, writeDurably(path, parts))
    this.#syncedFolders.set(folder, true)
    evictOldest(this.#syncedFolders)
  }

  /** Waits for running operations. */
  async close(): Promise<void> {
    this.#closing.abort()
    await this.#queue.settled()
    const lock = await this.#lock?.catch(() => undefined)
    await lock?.release()
  }

  async #ensureLocked(): Promise<void> {
    if (this.#closing.signal.aborted)
      throw new SkeinError('ERR_SKEIN_CLOSED', `${this.#folder} is closed; nothing was changed`)
    this.#lock ??= this.#writes.over(() => this.#lockAndSweep())
    try {
      await this.#lock
    } catch (error) {
      // Retry on the next call, when the other process may have exited.
      this.#lock = undefined
      throw error
    }
  }

  async #lockAndSweep(): Promise<FolderLock> {
    await makeFolder(this.#folder)
    const wait = { limitMs: this.#lockWaitMs, signal: this.#closing.signal }
    this.#lockWaitMs = 0
    const lock = await lockFolder(this.#folder, wait)
    const oldestMs = Date.now() - SNAPSHOT_LIMITS.doneKeptMs
    try {
      const names = await readdir(this.#folder)
      await Promise.all(names.map((name) => removeIfExpired(join(this.#folder, name), oldestMs)))
    } catch (error) {
      await lock.release()
      throw error
    }
    return lock
  }

  async #enqueue<T>(unit: string, failureText: string, task: (folder: string) => Promise<T>): Promise<T> {
    const folder = join(this.#folder, folderOf(unit))
    try {
      return await this.#queue.take(unit, async () => {
        await this.#ensureLocked()
        return task(folder).catch((error) => {
          this.#listings.forget(folder)
          throw error
        })
      })
    } catch (error) {
      throw storageError(`${folder} ${failureText}; earlier snapshots are intact`, error)
    }
  }

  /** The latest claim. If its file is damaged, the file name still fences earlier owners. */
  async #latestClaim(folder: string, names: readonly string[]): Promise<ClaimMeta | undefined> {
    const claims = names.flatMap((name) => {
      const claim = parseClaimFile(name)
      return claim === undefined
        ? []
        : [{ name, fence: claim.fence, from: 0, owner: { nodeId: '', uid: claim.uid } }]
    })
    const [last] = claims.sort((a, b) => (forbids(a, b) === undefined ? 1 : -1))
    if (last === undefined) return undefined
    const { name, ...bare } = last
    if (name.endsWith(DAMAGED)) return bare
    const path = join(folder, name)
    const mark = this.#headerCache.get(path) ?? readHeader(await readFile(path))?.meta
    if (mark !== undefined) {
      const { owner, from, discarded } = this.#cache(path, mark)
      return { ...bare, owner, from, discarded }
    }
    await this.#setAside(path)
    return bare
  }

  async #writeClaim(
    folder: string,
    names: readonly string[],
    claim: ClaimMeta,
    storedClaim: ClaimMeta | undefined,
  ): Promise<void> {
    const { fence, owner, from } = claim
    const discarded = lastDiscarded([claim, storedClaim])
    const name = claimFile({ fence, uid: owner.uid })
    const nothing = new Uint8Array()
    const mark = { fence, owner, from, discarded, version: 0, savedAtMs: Date.now() }
    const header = await snapshotHeader(basename(folder), mark, nothing)
    await this.#writes.over(async () => {
      if (names.length === 0) await makeFolder(folder)
      await this.#writeFile(folder, name, [header])
    })
    this.#cache(join(folder, name), mark)
    for (const old of names) {
      const position = positionOf(old)
      const isObsolete =
        parseClaimFile(old) !== undefined || (position !== undefined && isDiscarded(position, discarded))
      if (old !== name && isObsolete) await this.#remove(join(folder, old))
    }
  }

  /** Reads the unit's name from the first intact snapshot header. */
  async #unitIn(folder: string): Promise<string | undefined> {
    const path = join(this.#folder, folder)
    for (const name of (await readdir(path).catch(() => [])).filter(parseSnapshotFile)) {
      const file = await orMissing(open(join(path, name), 'r'))
      if (file === undefined) continue
      try {
        const start = Buffer.alloc(SNAPSHOT_LIMITS.headerBytesMax)
        const { bytesRead } = await file.read(start, 0, start.length, 0)
        const unit = readHeader(start.subarray(0, bytesRead))?.meta.unit
        if (unit !== undefined && folderOf(unit) === folder) return unit
      } finally {
        await file.close()
      }
    }
    return undefined
  }

  async #readMeta(path: string, unit: string): Promise<SnapshotMeta | undefined> {
    const file = await open(path, 'r')
    let header: ReturnType<typeof readHeader>
    try {
      const start = Buffer.alloc(SNAPSHOT_LIMITS.headerBytesMax)
      const { bytesRead } = await file.read(start, 0, start.length, 0)
      header = readHeader(start.subarray(0, bytesRead))
      const size = (await file.stat()).size
      if (header !== undefined && size !== header.bytesAt + header.meta.length) header = undefined
    } finally {
      await file.close()
    }
    if (header?.meta.unit !== unit) {
      await this.#setAside(path)
      return undefined
    }
    return this.#cache(path, header.meta)
  }

  #cache(path: string, meta: SnapshotMeta): SnapshotMeta {
    const mark = bareMeta(meta)
    this.#headerCache.set(path, mark)
    evictOldest(this.#headerCache)
    return mark
  }

  #remove(path: string): Promise<void> {
    this.#headerCache.delete(path)
    return this.#listings.update(path, false, unlink(path))
  }

  async #setAside(path: string): Promise<void> {
    const setAside = path + DAMAGED
    this.#headerCache.delete(path)
    // Safety: if a power loss restored the name, later changes would seem to build on this file.
    this.#syncedFolders.delete(dirname(path))
    this.#listings.forget(dirname(path))
    await rename(path, setAside)
    this.#onFault({ path, fault: 'it is damaged, and not used', setAside })
  }
}

/** Deletes a unit's folder if it contains only a claim that is older than `oldestMs`. */
async function removeIfExpired(folder: string, oldestMs: number): Promise<void> {
  const names = await readdir(folder).catch(() => [])
  const [claim, ...others] = names
  if (claim === undefined || others.length > 0 || parseClaimFile(claim) === undefined) return
  if ((await stat(join(folder, claim))).mtimeMs < oldestMs) await rm(folder, { recursive: true })
}

function positionOf(name: string): SnapshotPosition | undefined {
  const parsed = parseSnapshotFile(name)
  return parsed && { fence: parsed.fence, version: parsed.version, owner: { nodeId: '', uid: parsed.uid } }
}

function isAbsent(path: string): Promise<boolean> {
  return orMissing(stat(path)).then(
    (found) => found === undefined,
    () => false,
  )
}

/** The files to delete after a save: obsolete snapshots and unfinished writes. */
function obsoleteFiles(names: readonly string[]): readonly string[] {
  const marks = names.flatMap((name) => {
    const position = positionOf(name)
    return position === undefined ? [] : [{ ...position, from: 0, savedAtMs: 0, name }]
  })
  const old = new Set(obsoleteSnapshots(marks))
  const isObsolete = (name: string) =>
    name.endsWith(UNFINISHED) || marks.some((m) => m.name === name && old.has(m))
  return names.filter(isObsolete)
}

// Lists the folders of units. Speed: a claim and its first save need a folder's names about six times, and each
// listing waits for the thread pool. The process has locked the folder, so it keeps a listing up to date itself.
// A listing expires, so that the files that an operator deletes or restores are noticed.

/** Safety: the calls for one folder must not overlap. */
class Listings {
  readonly #known = new Map<string, { readonly atMs: number; readonly names: Set<string> }>()

  constructor(private readonly reuseMs: number) {}

  async of(folder: string): Promise<readonly string[]> {
    const [known, atMs] = [this.#known.get(folder), performance.now()]
    if (known !== undefined && atMs - known.atMs < this.reuseMs) return [...known.names]
    const names = await namesIn(folder)
    evictOldest(this.#known.set(folder, { atMs, names: new Set(names) }))
    return names
  }

  /** Applies `change`, which creates or deletes the file. If it fails, the folder's content is unknown. */
  async update(path: string, exists: boolean, change: Promise<void>): Promise<void> {
    const folder = dirname(path)
    await change.catch((error) => {
      this.forget(folder)
      throw error
    })
    this.#known.get(folder)?.names[exists ? 'add' : 'delete'](basename(path))
  }

  forget(folder: string): void {
    this.#known.delete(folder)
  }
}

/** Returns an empty list if the folder does not exist. */
async function namesIn(folder: string): Promise<readonly string[]> {
  return (await orMissing(readdir(folder))) ?? []
}

async function orMissing<T>(reading: Promise<T>): Promise<T | undefined> {
  try {
    return await reading
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}
