/**
 * Stores snapshots in a shared object store. Each unit has a small record with its claim and its snapshots,
 * which changes only by compare-and-swap. A snapshot is committed when the record lists it. With a
 * `ChangeStore`, the same swap also stores a change.
 */
import { SkeinError } from '../../../base/errors.js'
import { systemClock } from '../../../base/time/clock.js'
import { storageError } from '../../storage/faults.js'
import { evictOldest } from '../cache-limit.js'
import { inSlices } from '../changes/slices.js'
import { applyChanges } from '../format/change.js'
import { folderOf, snapshotFile } from '../format/file-names.js'
import { readSnapshot, snapshotHeader } from '../format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type {
  ClaimMeta,
  SnapshotBackend,
  SnapshotMeta,
  SnapshotPosition,
  UnitRecord,
  Update,
} from '../model/backend.js'
import { type Claimant, PROBE_PREFIX } from '../model/claimant.js'
import { compareClaims, forbids, newestFirst, obsoleteSnapshots } from '../model/order.js'
import { type ObjectStore, refusalOf } from './object-store.js'
import type { PrefixMarker } from './prefix-marker.js'
import {
  decodeShared,
  encodeShared,
  objectOf,
  type SharedRecord,
  type StoredVersion,
} from './stored-record.js'

/** Returns the new record, the claim that fences the caller, or undefined to write nothing. */
type Edit = (record: SharedRecord) => SharedRecord | ClaimMeta | undefined

interface Swap {
  /** Undefined if the record must not exist. */
  readonly etag: string | undefined
  readonly added: { readonly mark: SnapshotPosition; readonly change: Uint8Array } | undefined
  /** If given, the changes that none of these versions needs are deleted. */
  readonly retained: readonly StoredVersion[] | undefined
}

/** A store that keeps a unit's changes together with its record. */
export interface ChangeStore {
  /** An atomic compare-and-swap. Resolves with the new etag, or with undefined if the record has changed. */
  swap(key: string, record: Buffer, swap: Swap): Promise<string | undefined>
  hasObject(key: string): Promise<boolean>
  /** The changes from `base` up to `mark`. Undefined if one is missing or damaged. */
  read(key: string, mark: SnapshotPosition, base: number): Promise<readonly Uint8Array[] | undefined>
}

/** What this process has added to a unit since its last full snapshot or the start of its last compaction. */
interface Log {
  bytes: number
  count: number
  /** A full snapshot that is uploaded in the background. The next change after that names it as its base. */
  compaction?:
    | { readonly place: SnapshotPosition; readonly ended: Promise<unknown>; isStored?: boolean }
    | undefined
}

interface Found {
  readonly record: SharedRecord
  /** Undefined if the record is missing, or access was denied. */
  readonly etag?: string
  /** The error that denied access. */
  readonly refusal?: unknown
}

export class ObjectBackend implements SnapshotBackend {
  readonly #store: ObjectStore
  readonly #prefix: string
  readonly #unused = new UnusedObjects((unit, place) => this.#key(unit, place))
  /** The latest claim seen for each unit. It keeps fencing earlier owners if the store loses it. */
  readonly #latestClaims = new Map<string, ClaimMeta>()
  readonly #changes: ChangeStore | undefined
  /** With changes: each unit's record as this process has written it, which saves a read before the swap. */
  readonly #recordCache = new Map<string, Found>()
  readonly #logs = new Map<string, Log>()
  readonly update: SnapshotBackend['update']

  constructor(
    store: ObjectStore,
    prefix: string,
    changes?: ChangeStore,
    private readonly formerCluster?: string,
    private readonly marker?: PrefixMarker,
  ) {
    this.#changes = changes
    this.update = changes && ((unit, mark, update) => this.#update(unit, mark, update))
    this.#store = store
    this.#prefix = prefix
  }

  async look(unit: string): Promise<UnitRecord> {
    return (await this.#read(unit)).record
  }

  /** A claim of an early release names no cluster, so any cluster may replace it. */
  checkCluster(unit: string, stored: ClaimMeta | undefined, cluster: string | undefined): void {
    const owning = stored?.cluster
    if (owning === undefined || owning === cluster || owning === this.formerCluster) return
    if (unit.startsWith(PROBE_PREFIX)) return
    throw new SkeinError(
      'ERR_SKEIN_STORAGE',
      `unit ${unit} in the snapshot store belongs to the cluster ${JSON.stringify(owning)}; its state was neither read nor changed. Give each cluster its own prefix. If you have renamed this cluster, pass formerCluster: ${JSON.stringify(owning)} to the store`,
    )
  }

  async checkLoss(unit: string, record: UnitRecord, claimant: Claimant, isToClaim: boolean): Promise<void> {
    if (!unit.startsWith(PROBE_PREFIX))
      await this.marker?.check(claimant, record.claim !== undefined, isToClaim)
  }

  async claim(unit: string, claim: ClaimMeta): Promise<ClaimMeta> {
    let abandoned: SnapshotPosition | undefined
    const fencedBy = await this.#edit(unit, (record) => {
      if (record.claim !== undefined && record.claim.fence >= claim.fence) return record.claim
      // Safety: another cluster may have claimed the unit since the lookup.
      this.checkCluster(unit, record.claim, claim.cluster)
      // The previous owner may have crashed between uploading its next snapshot and committing it.
      const version = 1 + Math.max(0, ...record.snapshots.map((mark) => mark.version))
      if (record.claim !== undefined) this.#unused.touch(unit, [{ ...record.claim, version }])
      abandoned = record.compacting
      return { claim, snapshots: record.snapshots }
    })
    // Safety: until it is fenced, the previous owner may still commit that object.
    if (fencedBy === undefined && abandoned !== undefined)
      await this.#unused.clear(unit, [abandoned], (key) => this.#store.delete(key))
    return fencedBy ?? claim
  }

  async write(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<ClaimMeta | undefined> {
    this.#endLog(unit)
    this.#unused.touch(unit, [mark])
    await this.#upload(unit, mark, bytes)
    return this.#edit(unit, (record) => forbids(record.claim, mark) ?? withVersion(record, mark))
  }

  async #upload(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<void> {
    const key = this.#key(unit, mark)
    const whole = Buffer.concat([await snapshotHeader(unit, mark, bytes), bytes])
    if (!(await this.#request(() => this.#store.put(key, whole, {}))))
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `the store rejected an unconditional write of ${key}; earlier snapshots are intact`,
        { retryable: true },
      )
  }

  /** Stores only the change if the record ends with the previous version, and otherwise a full snapshot. */
  async #update(unit: string, mark: SnapshotMeta, update: Update): Promise<ClaimMeta | undefined> {
    const { compactBytesMin, sharedChangesMax, logFactorMax } = SNAPSHOT_LIMITS
    const change = update.since(mark.version - 1)
    const log = this.#logs.get(unit) ?? { bytes: 0, count: 0 }
    // Above 1 a compaction starts. Above `logFactorMax` it has fallen behind, and a full snapshot replaces
    // it.
    const logFill = Math.max(log.bytes / Math.max(update.size, compactBytesMin), log.count / sharedChangesMax)
    const { place, isStored } = log.compaction ?? {}
    // Safety: an upload changes no etag, so the swap cannot tell whether a failover has lost it.
    const isCompactionLost = () =>
      this.#request(async () => !(await this.#changes?.hasObject(this.#key(unit, place ?? mark))))
    if (
      change === undefined ||
      isStored === false ||
      logFill > logFactorMax ||
      (isStored && (await isCompactionLost()))
    )
      return this.write(unit, mark, await update.bytes())
    const compacting = isStored ? undefined : (place ?? (logFill > 1 ? mark : undefined))
    let followsLastVersion = false
    const append: Edit = (record) => {
      const [last] = record.snapshots
      followsLastVersion =
        last !== undefined && compareClaims(last, mark) === 0 && last.version === mark.version - 1
      const refusal = forbids(record.claim, mark)
      if (refusal !== undefined || last === undefined || !followsLastVersion) return refusal
      const root = isStored && place && compareClaims(place, mark) === 0 ? place : objectOf(last)
      return { compacting, ...withVersion(record, { base: root.version, ...mark }) }
    }
    this.#logs.set(unit, log)
    evictOldest(this.#logs)
    const later = await this.#edit(unit, append, { mark, change })
    if (later !== undefined) return later
    if (!followsLastVersion || (isStored && (await isCompactionLost())))
      return this.write(unit, mark, await update.bytes())
    log.bytes += change.length
    log.count += 1
    if (isStored) log.compaction = undefined
    if (compacting === mark) this.#compact(unit, mark, update, log)
    return undefined
  }

  #compact(unit: string, mark: SnapshotMeta, update: Update, log: Log): void {
    const upload = update.bytes().then((bytes) => this.#upload(unit, mark, bytes))
    // After a failure, the next save writes a full snapshot, and reports its own error.
    const end = (isStored: boolean) => () => void Object.assign(compaction, { isStored })
    const compaction: NonNullable<Log['compaction']> = {
      place: mark,
      ended: upload.then(end(true), end(false)),
    }
    Object.assign(log, { bytes: 0, count: 0, compaction })
  }

  /** Abandons a compaction. A later edit deletes its object. */
  #endLog(unit: string): void {
    const { compaction } = this.#logs.get(unit) ?? {}
    this.#logs.delete(unit)
    void compaction?.ended.then(() => this.#unused.touch(unit, [compaction.place]))
  }

  async read(unit: string, mark: StoredVersion, isToClaim = false): Promise<Uint8Array | undefined> {
    const [{ base }, key] = [mark, this.#recordKey(unit)]
    const snapshot = await this.#download(unit, mark, isToClaim)
    if (base === undefined) return snapshot
    const changes = snapshot && (await this.#request(async () => this.#changes?.read(key, mark, base)))
    if (snapshot && changes) return inSlices(applyChanges(snapshot, changes), systemClock)
    // Safety: the version before it shares these parts, and there may be no other.
    if (isToClaim) throw partLostError(key, mark)
    return undefined
  }

  async #download(unit: string, mark: StoredVersion, isToClaim: boolean): Promise<Uint8Array | undefined> {
    const key = this.#key(unit, objectOf(mark))
    const object = await this.#request(() => this.#store.get(key))
    if (object !== undefined)
      return readSnapshot(Buffer.from(object.bytes.buffer, object.bytes.byteOffset, object.bytes.length))
    if (!isToClaim) return undefined
    // The owner may have replaced it since the lookup. If it is still the latest, it was lost.
    const [last] = (await this.look(unit)).snapshots
    if (last !== undefined && newestFirst(last, mark) === 0) throw latestGoneError(key, this.#recordKey(unit))
    return undefined
  }

  discard(unit: string, claim: ClaimMeta): Promise<ClaimMeta | undefined> {
    this.#endLog(unit)
    // Safety: an etag may be a hash. The tombstone keeps the record from matching a save that has timed out.
    return this.#edit(unit, (record) => forbids(record.claim, claim) ?? { claim, snapshots: [] })
  }

  /** The application owns the client, and closes it. */
  async close(): Promise<void> {}

  /** A compare-and-swap loop. Resolves with the claim that fences the caller, if there is one. */
  async #edit(unit: string, edit: Edit, added?: Swap['added']): Promise<ClaimMeta | undefined> {
    const remove = (key: string) => this.#store.delete(key)
    const refusedEtags = new Set<string | undefined>()
    for (let attempt = 0; attempt < SNAPSHOT_LIMITS.editAttemptsMax; attempt += 1) {
      const cached = added && this.#recordCache.get(unit)
      this.#recordCache.delete(unit)
      const { record, etag, refusal } = cached ?? (await this.#read(unit))
      const edited = edit(record)
      if (edited === undefined || 'fence' in edited) {
        // Safety: only a swap confirms a cached record.
        if (cached !== undefined) continue
        if (edited)
          await this.#unused.clear(unit, this.#unused.of(unit, record.snapshots.map(objectOf)), remove)
        return edited
      }
      if (cached !== undefined) this.#unused.touch(unit, record.snapshots.map(objectOf))
      const unused = this.#unused.of(unit, edited.snapshots.map(objectOf))
      const retained = added === undefined || unused.length > 0 ? edited.snapshots : undefined
      if (await this.#request(() => this.#swap(unit, edited, unused, { etag, added, retained }))) {
        this.#rememberClaim(unit, edited.claim)
        await this.#unused.clear(unit, unused, remove)
        return undefined
      }
      // The conditional create has failed, so the record exists and the read was really denied.
      if (refusal !== undefined) throw accessDeniedError(this.#recordKey(unit), refusal)
      if (cached === undefined) refusedEtags.add(etag)
    }
    const why =
      refusedEtags.size > 1
        ? 'too many concurrent updates; nothing was changed. Try again'
        : 'the store refuses every conditional write, although the record has not changed. Nothing was written. Check that it supports If-Match and If-None-Match, and that its reads return the current etag'
    throw new SkeinError('ERR_SKEIN_STORAGE', `${this.#recordKey(unit)}: ${why}`, { retryable: true })
  }

  async #swap(
    unit: string,
    record: SharedRecord,
    unused: readonly SnapshotPosition[],
    swap: Swap,
  ): Promise<boolean> {
    const [key, json] = [this.#recordKey(unit), encodeShared(record, unused)]
    if (this.#changes === undefined)
      return this.#store.put(
        key,
        json,
        swap.etag === undefined ? { ifNoneMatch: '*' } : { ifMatch: swap.etag },
      )
    const etag = await this.#changes.swap(key, json, swap)
    if (etag === undefined) return false
    evictOldest(this.#recordCache.set(unit, { record, etag }))
    return true
  }

  async #read(unit: string): Promise<Found> {
    const key = this.#recordKey(unit)
    const hadClaim = this.#latestClaims.has(unit)
    const found = await this.#request(() => this.#store.get(key).catch(refusalOf))
    if (found === undefined || 'refusal' in found) {
      if (hadClaim) throw found === undefined ? recordGoneError(key) : accessDeniedError(key, found.refusal)
      // The first claim has overtaken this read, so only another read can show that the record is lost.
      if (this.#latestClaims.has(unit)) return this.#read(unit)
      return { record: { claim: undefined, snapshots: [] }, ...found }
    }
    const stored = decodeShared(found.bytes)
    if (stored === undefined)
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `${key} is damaged, or was not written by skein. Restore an earlier version, or delete it to start the unit without state`,
      )
    const { record, unused } = stored
    this.#unused.touch(unit, [...unused, ...record.snapshots.map(objectOf)])
    return { record: { ...record, claim: this.#rememberClaim(unit, record.claim) }, etag: found.etag }
  }

  /** Returns the latest claim seen so far. After a failover, the store may return an older one. */
  #rememberClaim(unit: string, claim: ClaimMeta | undefined): ClaimMeta | undefined {
    const seen = this.#latestClaims.get(unit)
    if (claim === undefined || (seen !== undefined && compareClaims(seen, claim) > 0)) return seen
    this.#latestClaims.delete(unit)
    this.#latestClaims.set(unit, claim)
    evictOldest(this.#latestClaims)
    return claim
  }

  #recordKey(unit: string): string {
    return recordKeyOf(this.#prefix, unit)
  }

  #key(unit: string, { fence, version, owner }: SnapshotPosition): string {
    return `${this.#prefix}${folderOf(unit)}/${snapshotFile({ fence, version, uid: owner.uid })}`
  }

  async #request<T>(task: () => Promise<T>): Promise<T> {
    try {
      return await task()
    } catch (error) {
      throw storageError(
        `a request to the snapshot store for ${this.#prefix}* failed; earlier snapshots are intact`,
        error,
      )
    }
  }
}

export function recordKeyOf(prefix: string, unit: string): string {
  return `${prefix}${folderOf(unit)}/unit.json`
}

function withVersion({ claim, snapshots }: SharedRecord, mark: StoredVersion): SharedRecord {
  // The record may already list it, if a write succeeded but its reply was lost.
  const all = [mark, ...snapshots.filter((other) => newestFirst(other, mark) !== 0)].sort(newestFirst)
  const old = obsoleteSnapshots(all)
  return { claim, snapshots: all.filter((other) => !old.includes(other)) }
}

function accessDeniedError(key: string, cause: unknown): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `access to ${key} is denied, or it is gone; nothing was changed. Check the credentials, and allow s3:GetObject`,
    { cause, retryable: true },
  )
}

const NO_EVICTION = 'The store must not expire or evict objects: Redis needs maxmemory-policy noeviction'

function latestGoneError(key: string, recordKey: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `${key} is gone. It held the latest state of its unit, which will not start from an older one. ${NO_EVICTION}. Restore the object from a backup, or delete ${recordKey} and restart all nodes to start the unit without state`,
  )
}

function partLostError(key: string, { version }: SnapshotPosition): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `a part of snapshot ${version} in ${key} is damaged or missing. Its unit will not start from an older state. Restore the unit's keys from a backup, or delete this one and restart all nodes to start it without state`,
  )
}

function recordGoneError(key: string): SkeinError {
  const what = `${key} is gone. It recorded the owner of its unit, so writes are refused`
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `${what}. ${NO_EVICTION}. Restore the object from a backup, or restart all nodes with acceptOlderSnapshots to start the unit without state`,
  )
}

interface UnitObjects {
  /** The objects that may exist, by key. */
  readonly mayExist: ReadonlyMap<string, SnapshotPosition>
  /** Deleted keys that the record may still list. */
  readonly deleted: ReadonlySet<string>
  /** The value of `mayExist` at the last call of `of`. `clear` keeps the objects that were added later. */
  readonly examined?: ReadonlyMap<string, SnapshotPosition> | undefined
}

const NOTHING: UnitObjects = { mayExist: new Map(), deleted: new Set() }

/**
 * Garbage collection in a shared store. A unit's record lists unreferenced objects until their deletion is
 * confirmed, because a reply can be lost, or a process can crash before it deletes them.
 */
export class UnusedObjects {
  readonly #keyOf: (unit: string, position: SnapshotPosition) => string
  readonly #units = new Map<string, UnitObjects>()

  constructor(keyOf: (unit: string, position: SnapshotPosition) => string) {
    this.#keyOf = keyOf
  }

  /** Records that these objects may exist. */
  touch(unit: string, positions: readonly SnapshotPosition[]): void {
    const { mayExist, deleted, examined } = this.#units.get(unit) ?? NOTHING
    const added = positions.map((position) => [this.#keyOf(unit, position), position] as const)
    const all = new Map([...mayExist, ...added].filter(([key]) => !deleted.has(key)))
    this.#units.set(unit, {
      mayExist: new Map([...all].slice(-SNAPSHOT_LIMITS.unusedMax)),
      deleted,
      examined,
    })
    evictOldest(this.#units)
  }

  /** The objects to delete if only `referenced` remain referenced. */
  of(unit: string, referenced: readonly SnapshotPosition[]): readonly SnapshotPosition[] {
    const stays = new Set(referenced.map((position) => this.#keyOf(unit, position)))
    const { mayExist, deleted } = this.#units.get(unit) ?? NOTHING
    if (this.#units.has(unit)) this.#units.set(unit, { mayExist, deleted, examined: mayExist })
    return [...mayExist].filter(([key]) => !stays.has(key)).map(([, position]) => position)
  }

  /** Deletes objects. The current record must not reference them. */
  async clear(
    unit: string,
    positions: readonly SnapshotPosition[],
    remove: (key: string) => Promise<void>,
  ): Promise<void> {
    const keys = positions.map((position) => this.#keyOf(unit, position))
    const removed = await Promise.allSettled(keys.map(remove))
    const isGone = (_: unknown, i: number) => removed[i]?.status === 'fulfilled'
    const left = keys.flatMap((key, i) =>
      isGone(key, i) ? [] : [[key, positions[i] as SnapshotPosition] as const],
    )
    const { mayExist, examined } = this.#units.get(unit) ?? NOTHING
    const added = [...mayExist].filter(([key]) => !examined?.has(key) && !keys.includes(key))
    this.#units.set(unit, {
      mayExist: new Map([...left, ...added].slice(-SNAPSHOT_LIMITS.unusedMax)),
      deleted: new Set(keys.filter(isGone)),
    })
  }
}
