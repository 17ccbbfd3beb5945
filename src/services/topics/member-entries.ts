/**
 * Publishes each member's named entries, such as its subscriptions or services. A member writes all of them
 * into one directory record under its nodeId, so a deleted entry leaves no tombstone. A record is valid only
 * while the incarnation that wrote it is a member.
 */

import { isUid, NO_UID, type Uid } from '../../base/address.js'
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { needsAction } from '../../base/options/default-logger.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { ClusterState, Member } from '../../membership/model/model.js'
import type { Directory, DirectoryRecord, JsonValue } from '../directory/directory.js'
import { DIRECTORY_LIMITS } from '../directory/limits.js'
import { SERVICE_LIMITS } from './limits.js'

export interface MemberEntry<T> {
  readonly member: Member
  readonly value: T
}

interface Published<T> {
  readonly uid: Uid
  readonly value: T
}

/** Validates a value from another member. Returns undefined if it is malformed. */
export type ReadValue<T> = (value: JsonValue) => T | undefined

const NONE: readonly never[] = []

export class MemberEntries<T extends JsonValue> {
  readonly #runtime: ServiceRuntime
  readonly #directory: Directory
  /** The prefix of the directory keys, for example `topics/`. */
  readonly #prefix: string
  readonly #read: ReadValue<T>
  readonly #own = new Map<string, T>()
  #ownBytes = 0
  /** By name, then by nodeId. */
  readonly #published = new Map<string, Map<string, Published<T>>>()
  /** The names that each nodeId's record has. */
  readonly #names = new Map<string, readonly string[]>()
  /** Caches the results of `of` until a record or the cluster state changes. */
  readonly #cache = new Map<string, readonly MemberEntry<T>[]>()
  #cachedForState: ClusterState | undefined
  readonly #listeners = new Set<() => void>()
  #writeTimer: { cancel(): void } | undefined
  #isClosed = false
  /** Counts the malformed records and entries that were skipped. */
  malformed = 0

  constructor(runtime: ServiceRuntime, directory: Directory, prefix: string, read: ReadValue<T>) {
    this.#runtime = runtime
    this.#directory = directory
    this.#prefix = prefix
    this.#read = read
    for (const record of directory.list(prefix)) this.#onRecord(record)
    directory.onChange((record) => {
      if (record.key.startsWith(prefix)) this.#onRecord(record)
    })
    runtime.cluster.on('memberRemoved', ({ member }) => this.#deleteRecordOf(member))
    // Republish this node's entries under its new uid.
    runtime.cluster.on('rejoining', () => {
      if (this.#own.size > 0) this.#changeOwn()
    })
    void runtime.cluster.closed.then(() => {
      this.#isClosed = true
      this.#writeTimer?.cancel()
    })
  }

  /** True once the node has closed. */
  get isOver(): boolean {
    return this.#isClosed
  }

  /** Throws `ERR_SKEIN_INVALID_OPTION` above the limits, or `ERR_SKEIN_CLOSED`, and then changes nothing. */
  set(name: string, value: T): void {
    if (this.#isClosed)
      throw new SkeinError(
        'ERR_SKEIN_CLOSED',
        `${JSON.stringify(name)}: this node is closed; nothing changed`,
      )
    const bytes = bytesOf(name, value) - this.#bytesOfOwn(name)
    const { entriesMax, entriesBytesMax } = SERVICE_LIMITS
    const isFull = !this.#own.has(name) && this.#own.size >= entriesMax
    if (isFull || this.#ownBytes + bytes > entriesBytesMax) {
      throw new SkeinError(
        'ERR_SKEIN_INVALID_OPTION',
        `${JSON.stringify(name)} was not added: a node may have ${entriesMax} ${this.#prefix.slice(0, -1)} with ${entriesBytesMax} bytes in total. Remove others first`,
      )
    }
    this.#ownBytes += bytes
    this.#own.set(name, value)
    this.#changeOwn()
  }

  delete(name: string): void {
    this.#ownBytes -= this.#bytesOfOwn(name)
    if (this.#own.delete(name)) this.#changeOwn()
  }

  /** The members with this entry, by address. Returns the same array until something changes. */
  of(name: string): readonly MemberEntry<T>[] {
    const byNodeId = this.#published.get(name)
    if (byNodeId === undefined) return NONE
    const { state } = this.#runtime.cluster
    if (state !== this.#cachedForState) this.#cache.clear()
    this.#cachedForState = state
    let answer = this.#cache.get(name)
    if (answer === undefined) {
      answer = state.members.flatMap((member) => {
        const entry = byNodeId.get(member.nodeId)
        return entry?.uid === member.uid ? [{ member, value: entry.value }] : []
      })
      this.#cache.set(name, answer)
    }
    return answer
  }

  /** Calls the listener when any member's entries may have changed. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  get #self(): Member {
    return this.#runtime.cluster.self
  }

  #bytesOfOwn(name: string): number {
    const value = this.#own.get(name)
    return value === undefined ? 0 : bytesOf(name, value)
  }

  /** Applies a change locally at once. All changes of one turn are published in one write. */
  #changeOwn(): void {
    const { nodeId, uid } = this.#self
    this.#replace(nodeId, uid, this.#own)
    this.#write()
  }

  /** `isRetry`: a full directory has refused the last write. */
  #write(isRetry = false): void {
    if (this.#isClosed) return
    this.#writeTimer ??= this.#runtime.clock.schedule(isRetry ? DIRECTORY_LIMITS.fullRetryMs : 0, () => {
      this.#writeTimer = undefined
      const { nodeId, uid } = this.#self
      const key = this.#prefix + nodeId
      try {
        if (this.#own.size > 0) this.#directory.put(key, { uid, entries: [...this.#own] })
        else if (this.#directory.get(key) !== undefined) this.#directory.remove(key)
      } catch (error) {
        if (isSkeinError(error) && error.code === 'ERR_SKEIN_CLOSED') return
        this.#write(true)
        if (isRetry) return
        needsAction(this.#runtime.logger, 'SKEIN_NOT_PUBLISHED').error(
          { err: error, key },
          'cannot publish the subscriptions or services of this node to the directory',
        )
      }
    })
  }

  #onRecord({ key, value }: DirectoryRecord): void {
    const nodeId = key.slice(this.#prefix.length)
    const record = value === undefined ? undefined : readMemberRecord(value)
    if (value !== undefined && record === undefined) this.malformed += 1
    const { self } = this.#runtime.cluster
    if (nodeId === self.nodeId) {
      // Repair the record if an earlier incarnation wrote it, or a peer deleted it by mistake. Never
      // overwrite that of a later incarnation.
      const isOwn = record?.uid === self.uid
      const needsRepair = this.#own.size > 0 ? !isOwn : value !== undefined
      if (needsRepair && (record === undefined || record.uid <= self.uid)) this.#write()
      return
    }
    const entries = new Map<string, T>()
    for (const [name, encoded] of record?.entries ?? []) {
      const read = this.#read(encoded)
      if (read === undefined) this.malformed += 1
      else entries.set(name, read)
    }
    this.#replace(nodeId, record?.uid ?? NO_UID, entries)
  }

  #replace(nodeId: string, uid: Uid, entries: ReadonlyMap<string, T>): void {
    for (const name of this.#names.get(nodeId) ?? []) {
      const byNodeId = this.#published.get(name)
      byNodeId?.delete(nodeId)
      if (byNodeId?.size === 0) this.#published.delete(name)
    }
    for (const [name, value] of entries) {
      const byNodeId = this.#published.get(name) ?? new Map<string, Published<T>>()
      this.#published.set(name, byNodeId.set(nodeId, { uid, value }))
    }
    if (entries.size > 0) this.#names.set(nodeId, [...entries.keys()])
    else this.#names.delete(nodeId)
    this.#cache.clear()
    for (const listener of [...this.#listeners]) listener()
  }

  /**
   * Deletes the record of a removed member. Only the first reachable member that has a record does so. If the
   * deletion races with a restart, the new incarnation rewrites its record.
   */
  #deleteRecordOf(gone: Member): void {
    const { members } = this.#runtime.cluster.state
    const deleter = members.find(
      ({ nodeId, uid, reachability }) =>
        uid !== gone.uid && reachability === 'reachable' && this.#names.has(nodeId),
    )
    if (deleter?.uid !== this.#self.uid) return
    const key = this.#prefix + gone.nodeId
    const value = this.#directory.get(key)?.value
    if (value !== undefined && readMemberRecord(value)?.uid === gone.uid) this.#directory.remove(key)
  }
}

function bytesOf(name: string, value: JsonValue): number {
  return Buffer.byteLength(JSON.stringify([name, value])) + 1
}

interface MemberRecord {
  readonly uid: Uid
  readonly entries: readonly (readonly [string, JsonValue])[]
}

/** Returns undefined for a malformed record. */
function readMemberRecord(value: JsonValue): MemberRecord | undefined {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return undefined
  const { uid, entries } = value as { uid?: unknown; entries?: unknown }
  if (!isUid(uid) || !Array.isArray(entries) || entries.length > SERVICE_LIMITS.entriesMax) return undefined
  const isEntry = (entry: unknown) =>
    Array.isArray(entry) && entry.length === 2 && typeof entry[0] === 'string' && entry[0] !== ''
  return entries.every(isEntry) ? { uid, entries: entries as MemberRecord['entries'] } : undefined
}
