/**
 * Stores snapshots in a shared object store. Each unit has a small record with its claim and its snapshots,
 * which changes only by compare-and-swap. A snapshot is committed when the record lists it.
 */

import { SkeinError } from '../../../errors.js'
import { jsonKeys } from '../../../wire/json-keys.js'
import { storageError } from '../../storage/faults.js'
import { evictOldest } from '../cache-limit.js'
import { folderOf, snapshotFile } from '../format/file-names.js'
import { isPosition, META_KEYS, parseJson, RECORD_FIELDS, readRecord } from '../format/metadata.js'
import { readSnapshot, snapshotHeader } from '../format/snapshot-file.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type {
  ClaimMeta,
  SnapshotBackend,
  SnapshotMeta,
  SnapshotPosition,
  UnitRecord,
} from '../model/backend.js'
import { compareClaims, forbids, newestFirst, obsoleteSnapshots } from '../model/order.js'
import type { ObjectStore } from './object-store.js'
import { UnusedObjects } from './unused-objects.js'

/** The names that clients give to an error if the response has no S3 error code. */
const NO_ERROR_CODE = new Set<unknown>([undefined, 'Error', 'Unknown', 'UnknownError', 'Forbidden', '403'])

type Edit = (record: UnitRecord) => UnitRecord | ClaimMeta

interface Found {
  readonly record: UnitRecord
  /** Undefined if the record is missing, or access was denied. */
  readonly etag?: string
  /** The error that denied access. */
  readonly refusal?: unknown
}

/** The content of `unit.json`. */
interface StoredRecord extends UnitRecord {
  readonly unused: readonly SnapshotPosition[]
}

export const STORED_RECORD_KEYS = jsonKeys<StoredRecord>({ ...RECORD_FIELDS, unused: ['unused', META_KEYS] })

export class ObjectBackend implements SnapshotBackend {
  readonly #store: ObjectStore
  readonly #prefix: string
  readonly #unused = new UnusedObjects((unit, place) => this.#key(unit, place))
  /** The latest claim seen for each unit. It keeps fencing earlier owners if the store loses it. */
  readonly #seen = new Map<string, ClaimMeta>()

  constructor(store: ObjectStore, prefix: string) {
    this.#store = store
    this.#prefix = prefix
  }

  async look(unit: string): Promise<UnitRecord> {
    return (await this.#read(unit)).record
  }

  async claim(unit: string, claim: ClaimMeta): Promise<ClaimMeta> {
    const standing = await this.#edit(unit, (record) => {
      if (record.claim !== undefined && record.claim.fence >= claim.fence) return record.claim
      // The previous owner may have crashed between uploading its next snapshot and committing it.
      const version = 1 + Math.max(0, ...record.snapshots.map((mark) => mark.version))
      if (record.claim !== undefined) this.#unused.touch(unit, [{ ...record.claim, version }])
      return { ...record, claim }
    })
    return standing ?? claim
  }

  async write(unit: string, mark: SnapshotMeta, bytes: Uint8Array): Promise<ClaimMeta | undefined> {
    const key = this.#key(unit, mark)
    const whole = Buffer.concat([await snapshotHeader(unit, mark, bytes), bytes])
    this.#unused.touch(unit, [mark])
    if (!(await this.#request(() => this.#store.put(key, whole, {}))))
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `the store rejected an unconditional write of ${key}; earlier snapshots are intact`,
        { retryable: true },
      )
    return this.#edit(unit, (record) => {
      const refusal = forbids(record.claim, mark)
      if (refusal !== undefined) return refusal
      // The record may already list it, if a write succeeded but its reply was lost.
      const others = record.snapshots.filter((other) => newestFirst(other, mark) !== 0)
      const all = [mark, ...others].sort(newestFirst)
      const old = obsoleteSnapshots(all)
      return { ...record, snapshots: all.filter((other) => !old.includes(other)) }
    })
  }

  async read(unit: string, mark: SnapshotMeta, isToClaim = false): Promise<Uint8Array | undefined> {
    const key = this.#key(unit, mark)
    const object = await this.#request(() => this.#store.get(key))
    if (object !== undefined)
      return readSnapshot(Buffer.from(object.bytes.buffer, object.bytes.byteOffset, object.bytes.length))
    if (!isToClaim) return undefined
    // The owner may have replaced it since the lookup. If it is still the latest, it was lost.
    const [last] = (await this.look(unit)).snapshots
    if (last !== undefined && newestFirst(last, mark) === 0) throw lastIsGone(key, this.#recordKey(unit))
    return undefined
  }

  discard(unit: string, claim: ClaimMeta): Promise<ClaimMeta | undefined> {
    // Safety: an etag may be a hash. The tombstone keeps the record from matching a save that has timed out.
    return this.#edit(unit, (record) => forbids(record.claim, claim) ?? { claim, snapshots: [] })
  }

  /** The application owns the client, and closes it. */
  async close(): Promise<void> {}

  /** A compare-and-swap loop. If `edit` returns a claim, the caller is fenced, and nothing is written. */
  async #edit(unit: string, edit: Edit): Promise<ClaimMeta | undefined> {
    const remove = (key: string) => this.#store.delete(key)
    for (let attempt = 0; attempt < SNAPSHOT_LIMITS.editAttemptsMax; attempt += 1) {
      const { record, etag, refusal } = await this.#read(unit)
      const edited = edit(record)
      if ('fence' in edited) {
        await this.#unused.clear(unit, this.#unused.of(unit, record.snapshots), remove)
        return edited
      }
      const unused = this.#unused.of(unit, edited.snapshots)
      const condition = etag === undefined ? { ifNoneMatch: '*' as const } : { ifMatch: etag }
      const json = Buffer.from(JSON.stringify(STORED_RECORD_KEYS.write({ ...edited, unused })))
      if (await this.#request(() => this.#store.put(this.#recordKey(unit), json, condition))) {
        this.#see(unit, edited.claim)
        await this.#unused.clear(unit, unused, remove)
        return undefined
      }
      if (refusal !== undefined) throw mayNotRead(this.#recordKey(unit), refusal)
    }
    const why = 'too many concurrent updates; nothing was changed. Try again'
    throw new SkeinError('ERR_SKEIN_STORAGE', `${this.#recordKey(unit)}: ${why}`, { retryable: true })
  }

  async #read(unit: string): Promise<Found> {
    const key = this.#recordKey(unit)
    const found = await this.#request(() => this.#store.get(key).catch(refusalOf))
    if (found === undefined || 'refusal' in found) {
      if (this.#seen.has(unit)) throw found === undefined ? isGone(key) : mayNotRead(key, found.refusal)
      return { record: { claim: undefined, snapshots: [] }, ...found }
    }
    const plain = STORED_RECORD_KEYS.read(parseJson(found.bytes))
    const record = readRecord(plain)
    if (record === undefined)
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `${key} is damaged, or was not written by skein. Restore an earlier version, or delete it to start the unit without state`,
      )
    const { unused } = plain as Partial<StoredRecord>
    const listed = Array.isArray(unused) ? unused.filter(isPosition) : []
    this.#unused.touch(unit, [...listed, ...record.snapshots])
    return { record: { ...record, claim: this.#see(unit, record.claim) }, etag: found.etag }
  }

  /** Returns the latest claim seen so far. After a failover, the store may return an older one. */
  #see(unit: string, claim: ClaimMeta | undefined): ClaimMeta | undefined {
    const seen = this.#seen.get(unit)
    if (claim === undefined || (seen !== undefined && compareClaims(seen, claim) > 0)) return seen
    this.#seen.delete(unit)
    this.#seen.set(unit, claim)
    evictOldest(this.#seen)
    return claim
  }

  #recordKey(unit: string): string {
    return `${this.#prefix}${folderOf(unit)}/unit.json`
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

/**
 * Without s3:ListBucket, S3 answers `AccessDenied` for a missing object. A conditional create then shows
 * whether the object exists. Other 403 codes, such as `InvalidAccessKeyId`, never mean a missing object.
 */
function refusalOf(error: unknown): { readonly refusal: unknown } {
  const { $metadata, name } = (error ?? {}) as { $metadata?: { httpStatusCode?: unknown }; name?: unknown }
  const isBare403 = $metadata?.httpStatusCode === 403 && NO_ERROR_CODE.has(name)
  if (name === 'AccessDenied' || isBare403) return { refusal: error }
  throw error
}

function mayNotRead(key: string, cause: unknown): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `access to ${key} is denied, or it is gone; nothing was changed. Check the credentials, and allow s3:GetObject`,
    { cause, retryable: true },
  )
}

const NO_EVICTION = 'The store must not expire or evict objects: Redis needs maxmemory-policy noeviction'

function lastIsGone(key: string, recordKey: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `${key} is gone. It held the latest state of its unit, which will not start from an older one. ${NO_EVICTION}. Restore the object from a backup, or delete ${recordKey} and restart all nodes to start the unit without state`,
  )
}

function isGone(key: string): SkeinError {
  const what = `${key} is gone. It recorded the owner of its unit, so writes are refused`
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `${what}. ${NO_EVICTION}. Restore the object from a backup, or restart all nodes to start the unit without state`,
  )
}
