/**
 * Adds a change log to a member's disk (P3), and compacts it into full snapshots in the background (P4). To
 * its callers, every version looks like a full snapshot. The files and the log are not updated atomically, so
 * the chains (a full snapshot and the changes after it) are derived again whenever the files may differ. Rule
 * numbers refer to docs/internals/rules.md.
 */

import { SkeinError } from '../../../base/errors.js'
import type { ShellClock } from '../../../base/time/clock.js'
import { hashText } from '../../../messaging/routing/hash.js'
import * as json from '../../../wire/json.js'
import type { OnFault } from '../../storage/faults.js'
import { RECOVERY, type Storage, type StoragePart } from '../../storage/storage.js'
import { applyChanges, isReplacement } from '../format/change.js'
import { type ChangeRecord, encodeRecord } from '../format/change-record.js'
import { POSITION } from '../format/metadata.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import type {
  Appended,
  ClaimMeta,
  FileStore,
  LoggedDisk,
  SnapshotMeta,
  SnapshotPosition,
  UnitRecord,
} from '../model/backend.js'
import { compareClaims, forbids, isDiscarded, latestAfter, newestFirst } from '../model/order.js'
import { UnitQueue } from '../unit-queue.js'
import {
  type Chain,
  chainsOf,
  headOf,
  type Link,
  metaOf,
  pathTo,
  retainedIn,
  retainedLinks,
} from './chains.js'
import { ChangeLog, type LogEntry } from './change-log.js'
import { RecordGroups } from './record-groups.js'
import { atOnce, inSlices } from './slices.js'

export interface LoggedParts {
  /** Holds the claims and the full snapshots. */
  readonly files: FileStore
  readonly storage: Storage
  readonly clock: ShellClock
  readonly onFault: OnFault
  /** Changes below this size are not compacted. */
  readonly compactBytesMin?: number | undefined
}

interface Layout extends UnitRecord {
  readonly chains: readonly Chain[]
  /** The state of the first snapshot, if it has no chain and the disk has refused it as a file. */
  readonly unwritten?: Uint8Array
}

/** The end of a unit's newest chain, so that an append touches no file. */
interface Tail {
  readonly claim: ClaimMeta | undefined
  readonly root: SnapshotMeta
  /** From 0 to 1. Raises the size at which this chain is compacted. */
  readonly jitter: number
  version: number
  bytes: number
  /** The write of the record that continues this chain. */
  appending: Promise<Appended> | undefined
}

interface Accepted extends LogEntry {
  readonly tail: Tail
}

export class LoggedBackend implements LoggedDisk {
  readonly #parts: LoggedParts
  readonly #files: FileStore
  readonly #log: ChangeLog
  readonly #groups: RecordGroups<Accepted, Appended>
  readonly #suspects: SuspectUnits
  /** Safety: it orders a unit's appends and claims. Reads and compactions do their long work outside it. */
  readonly #queue = new UnitQueue()
  /** Taken before `#queue`, so that a call that waits for a large file does not hold up appends. */
  readonly #fileQueue = new UnitQueue()
  /** Each unit's links: the metadata of its log records. */
  readonly #links = new Map<string, Link[]>()
  /**
   * Links of the latest versions that have lost their base. A copy of that base makes them readable again.
   */
  readonly #orphans = new Map<string, readonly Link[]>()
  readonly #tails = new Map<string, Tail>()
  /** Links that no retained version needs, until they are deleted. */
  readonly #garbage = new Map<string, readonly Link[]>()
  /** The units that wait for compaction, and those whose compaction has failed. */
  readonly #awaitingCompaction = new Set<string>()
  readonly #compactionFailed = new Set<string>()
  /** The units that had changes when the open store lost entries, until their next full snapshot. */
  readonly #mayHaveGaps = new Set<string>()
  #knownLosses = 0
  /** Safety: no deletion overlaps a compaction while the disk accepts changes. See `ChangeLog.recall`. */
  #background: Promise<void> = Promise.resolve()
  #hasAppendFailed = false
  #isClosed = false

  constructor(parts: LoggedParts) {
    this.#parts = parts
    this.#files = parts.files
    this.#log = new ChangeLog(parts.storage)
    this.#groups = new RecordGroups(parts.clock.loop, (group) => this.#commit(group))
    this.#suspects = new SuspectUnits(parts.storage)
  }

  /** A failed append counts only while its storage fails, because no later append may come to end the fault. */
  get fault(): string | undefined {
    return this.#files.fault ?? (this.#hasAppendFailed ? this.#parts.storage.fault : undefined)
  }

  get isHung(): boolean {
    return this.#files.isHung
  }

  /** Safety: await it before any other call. */
  async load(): Promise<void> {
    for await (const link of this.#log.load()) this.#addLink(link)
    const units = async () => new Set([...this.#links.keys(), ...(await this.units())])
    await this.#suspects.load(units, (unit) => this.look(unit))
  }

  async prepare(): Promise<void> {
    await this.#files.prepare()
  }

  units(): Promise<readonly string[]> {
    return this.#files.units()
  }

  async knownAmong(units: readonly string[]): Promise<readonly string[]> {
    return this.#files.knownAmong(units)
  }

  async look(unit: string): Promise<UnitRecord> {
    const { claim, snapshots, incomplete } = await this.#layoutOf(unit)
    return { claim, snapshots, incomplete, isSuspect: this.#suspects.has(unit, snapshots[0]) || undefined }
  }

  claim(unit: string, claim: ClaimMeta): Promise<ClaimMeta> {
    return this.#changeFiles(unit, () => this.#files.claim(unit, claim))
  }

  write(unit: string, meta: SnapshotMeta, bytes: Uint8Array, header?: Uint8Array) {
    return this.#changeFiles(unit, async () => {
      const later = await this.#files.write(unit, meta, bytes, header)
      this.#compactionFailed.delete(unit)
      if (later === undefined) this.#mayHaveGaps.delete(unit)
      this.#hasAppendFailed = false
      return later
    })
  }

  add(unit: string, meta: SnapshotMeta, bytes: Uint8Array): Promise<void> {
    return this.#changeFiles(unit, () => this.#files.add(unit, meta, bytes))
  }

  discard(unit: string, claim: ClaimMeta): Promise<ClaimMeta | undefined> {
    return this.#changeFiles(unit, () => this.#files.discard(unit, claim))
  }

  append(bytes: Uint8Array): Promise<Appended> {
    const record = this.#log.reader.read(bytes)
    if (record === undefined) return Promise.reject(new Error('malformed change of a unit'))
    const { unit } = record.header
    const tail = this.#tails.get(unit)
    if (tail !== undefined && tail.appending === undefined && !this.#isClosed && this.#queue.isIdle(unit))
      return Promise.resolve(this.#append(record, bytes, tail))
    return this.#inOrder(unit, async () => this.#append(record, bytes, await this.#tailOf(unit)))
  }

  /** Safety: the append of an idle unit bypasses the queue, so a later task waits for both. */
  #inOrder<T>(unit: string, task: () => Promise<T>): Promise<T> {
    const appending = this.#tails.get(unit)?.appending
    return this.#queue.take(unit, appending === undefined ? task : () => appending.then(task, task))
  }

  read(unit: string, meta: SnapshotMeta): Promise<Uint8Array | undefined> {
    return this.#read(unit, meta)
  }

  /** A compaction passes the `known` layout. It makes only one attempt, and need not verify the log. */
  async #read(unit: string, meta: SnapshotMeta, known?: Layout): Promise<Uint8Array | undefined> {
    let tried: Chain | undefined
    for (;;) {
      const { chains, snapshots, unwritten } = known ?? (await this.#layoutOf(unit))
      if (unwritten !== undefined && newestFirst(snapshots[0]!, meta) === 0) return unwritten
      const path = pathTo(chains, meta)
      // A compaction may have replaced the path during the attempt.
      if (path === undefined || path.root.version === tried?.root.version) return undefined
      const snapshot = await this.#fileQueue.take(unit, () => this.#files.read(unit, path.root))
      const changes = snapshot && (await (known ? this.#log.recall(path.links) : this.#log.read(path.links)))
      if (snapshot !== undefined && changes?.length === path.links.length)
        return inSlices(applyChanges(snapshot, changes), this.#parts.clock)
      if (changes !== undefined) await this.#dropLink(unit, path.links[changes.length]!)
      tried = path
    }
  }

  async recordSince(unit: string, meta: SnapshotMeta, base: number): Promise<Uint8Array | undefined> {
    const path = pathTo((await this.#layoutOf(unit)).chains, meta)
    const links = path && path.root.version <= base ? path.links.filter(({ version }) => version > base) : []
    const [last, bytes] = [links.at(-1), links.reduce((sum, link) => sum + link.bytes, 0)]
    if (last === undefined || bytes > SNAPSHOT_LIMITS.changeBytesMax) return undefined
    const changes = await this.#log.read(links)
    if (changes.length < links.length) return undefined
    return encodeRecord(unit, meta, { base, size: last.size, change: Buffer.concat(changes) })
  }

  /** Refuses further changes, and finishes the writes that have begun. The changes stay in the log. */
  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.allSettled([...this.#tails.values()].map(({ appending }) => appending))
    await this.#fileQueue.settled()
    await this.#queue.settled()
    await this.#background
    await this.#files.close()
  }

  /** The reply `{ has }` asks the owner for the changes since that version, or with 0 for the full state. */
  #append(record: ChangeRecord, bytes: Uint8Array, tail: Tail | undefined): Appended | Promise<Appended> {
    const { header, version, base } = record
    const later = forbids(tail?.claim, header)
    if (later !== undefined) return { later }
    if (tail === undefined || compareClaims(tail.root, header) !== 0) return { has: 0 }
    if (tail.version >= version) return {}
    // A full snapshot does the work of a compaction that fails or falls behind.
    const isLogFull = tail.bytes > SNAPSHOT_LIMITS.logFactorMax * this.#compactAboveBytes(record, 0)
    if (isLogFull || this.#compactionFailed.has(header.unit)) return { has: 0 }
    if (tail.version < base) return { has: tail.version }
    tail.appending = this.#groups.add({ record, bytes, tail }, bytes.length)
    return tail.appending
  }

  async #commit(group: readonly Accepted[]): Promise<Appended> {
    try {
      for (const link of await this.#log.append(group)) this.#addLink(link)
      this.#hasAppendFailed = false
    } catch (error) {
      this.#hasAppendFailed = true
      throw error
    } finally {
      for (const { tail } of group) tail.appending = undefined
    }
    if (this.#mayFollowGap(group)) return { has: 0 }
    for (const { record, bytes, tail } of group) {
      tail.version = record.version
      tail.bytes += bytes.length
      if (tail.bytes > this.#compactAboveBytes(record, tail.jitter)) this.#compactSoon(record.header.unit)
    }
    return {}
  }

  /** Safety: a change is not acknowledged if an earlier one may be lost, because it would be unreadable. */
  #mayFollowGap(group: readonly Accepted[]): boolean {
    const { losses = 0 } = this.#parts.storage
    if (losses > this.#knownLosses) for (const unit of this.#links.keys()) this.#mayHaveGaps.add(unit)
    this.#knownLosses = losses
    return this.#mayHaveGaps.size > 0 && group.some(({ record }) => this.#mayHaveGaps.has(record.header.unit))
  }

  #compactAboveBytes({ size }: ChangeRecord, jitter: number): number {
    const { compactBytesMin, compactStateSpread, compactMinSpread } = SNAPSHOT_LIMITS
    const bytesMin = this.#parts.compactBytesMin ?? compactBytesMin
    return Math.max(size * (1 + jitter * compactStateSpread), bytesMin * (1 + jitter * compactMinSpread))
  }

  async #tailOf(unit: string): Promise<Tail | undefined> {
    if (this.#isClosed)
      throw new SkeinError(
        'ERR_SKEIN_CLOSED',
        `${this.#parts.storage.dataDir} is closed; nothing was changed`,
      )
    if (this.#tails.has(unit)) return this.#tails.get(unit)
    const { claim, chains } = await this.#deriveLayout(unit)
    if (chains[0] === undefined) return undefined
    await this.#files.syncFiles(unit)
    return this.#setTail(unit, claim, chains[0])
  }

  /** Safety: the chain's file must be synced. */
  #setTail(unit: string, claim: ClaimMeta | undefined, chain: Chain): Tail {
    const { root, links } = chain
    const bytes = links.reduce((sum, link) => sum + link.bytes, 0)
    const jitter = (hashText(unit, root.version) & 0xff) / 0x100
    const tail = { claim, root, jitter, version: headOf(chain), bytes, appending: undefined }
    this.#tails.set(unit, tail)
    return tail
  }

  #addLink(link: Link): void {
    const links = this.#links.get(link.header.unit)
    if (links === undefined) this.#links.set(link.header.unit, [link])
    else links.push(link)
  }

  /** Forgets a record that the log does not have. */
  #dropLink(unit: string, missing: Link): Promise<void> {
    return this.#inOrder(unit, async () => {
      const links = this.#links.get(unit) ?? []
      if (!links.includes(missing)) return
      links.splice(links.indexOf(missing), 1)
      if (links.length === 0) this.#links.delete(unit)
      this.#reportLoss(missing)
      await this.#suspects.add(unit, metaOf(missing))
    })
  }

  #changeFiles<T>(unit: string, change: () => Promise<T>): Promise<T> {
    const task = async () => {
      this.#tails.delete(unit)
      const result = await change()
      // This only finds garbage, which the next call would also do.
      if (this.#links.has(unit) || this.#orphans.has(unit)) await this.#deriveLayout(unit).catch(() => {})
      return result
    }
    return this.#fileQueue.take(unit, () => this.#inOrder(unit, task))
  }

  /** `synced` is a file that was just written. Appends can build on it without another sync. */
  #layoutOf(unit: string, synced?: SnapshotMeta): Promise<Layout> {
    return this.#fileQueue.take(unit, async () => {
      // Appends to a known tail change no file, so they continue during the listing.
      const listed = this.#tails.has(unit) ? await this.#files.look(unit) : undefined
      return this.#inOrder(unit, async () => {
        const layout = await this.#deriveLayout(unit, listed)
        const [chain] = layout.chains
        if (synced && chain && newestFirst(chain.root, synced) === 0) this.#setTail(unit, layout.claim, chain)
        return layout
      })
    })
  }

  /** The layout of the newest chain alone, if it has changes and is known without a listing. */
  #tailLayout(unit: string): Layout | undefined {
    const tail = this.#tails.get(unit)
    const { chains } = chainsOf(tail ? [tail.root] : [], this.#links.get(unit) ?? [])
    return chains[0]?.links.length ? { claim: tail?.claim, chains, snapshots: retainedIn(chains) } : undefined
  }

  /** Matches the links with the current files, and drops those that no retained version needs. */
  async #deriveLayout(unit: string, listed?: UnitRecord, mayWriteOrphan = true): Promise<Layout> {
    const { claim, snapshots: files, incomplete: damaged } = listed ?? (await this.#files.look(unit))
    const knownOrphans = this.#orphans.get(unit) ?? []
    const all = knownOrphans.concat(this.#links.get(unit) ?? [])
    const { chains, loose } = chainsOf(files, all)
    const [tail, first] = [this.#tails.get(unit), chains[0]]
    if (tail && (!first || newestFirst(first.root, tail.root) !== 0 || headOf(first) !== tail.version))
      this.#tails.delete(unit)
    if (all.length === 0) return { claim, snapshots: files, chains, incomplete: damaged }
    const snapshots = retainedIn(chains)
    // `isDiscarded` only compares positions: an orphan is newer than every readable version and the
    // tombstone.
    const isOrphan = ({ header: { fence, owner }, version }: Link) =>
      [snapshots[0], claim?.discarded].every((last) => !isDiscarded({ fence, owner, version }, last))
    const orphans = loose.filter(isOrphan)
    const last = orphans.at(-1)
    const orphanState = last && (await this.#wholeStateIn(last))
    if (last && orphanState && mayWriteOrphan && (await this.#writeOrphanAsFile(last, orphanState)))
      return this.#deriveLayout(unit, undefined, false)
    if (last && !orphanState && !knownOrphans.includes(last)) this.#reportLoss(last)
    if (last) this.#orphans.set(unit, orphans)
    else this.#orphans.delete(unit)
    const unused = chains.filter((chain) => retainedLinks(chain, snapshots).length === 0)
    const outdated = loose.filter((link) => !isOrphan(link))
    this.#deleteSoon(unit, outdated.concat(...unused.map(({ links }) => links.splice(0))))
    const needed = ([] as Link[]).concat(...chains.map(({ links }) => links))
    if (needed.length > 0) this.#links.set(unit, needed)
    else this.#links.delete(unit)
    const lost = [damaged, last && metaOf(last)]
    const incomplete = latestAfter(last && orphanState ? metaOf(last) : snapshots[0], lost)
    if (last && orphanState)
      return { claim, snapshots: [metaOf(last), ...snapshots], chains, incomplete, unwritten: orphanState }
    return { claim, snapshots, chains, incomplete }
  }

  async #wholeStateIn(link: Link): Promise<Uint8Array | undefined> {
    const changes = await this.#log.read([link])
    return changes.some(isReplacement) ? atOnce(applyChanges(new Uint8Array(), changes)) : undefined
  }

  /** Writes the state of an orphan as a file. The disk reports its own failures. */
  #writeOrphanAsFile(link: Link, state: Uint8Array): Promise<boolean> {
    return this.#files.add(link.header.unit, metaOf(link), state).then(
      () => true,
      () => false,
    )
  }

  #reportLoss({ header, version }: Link): void {
    const fault = `snapshot ${version} of unit ${header.unit} is lost on this disk, because a part of it is damaged or missing. The unit uses the copy of another member, or else waits`
    this.#parts.onFault({ path: this.#parts.storage.dataDir, fault, setAside: undefined })
  }

  #compactSoon(unit: string): void {
    if (this.#awaitingCompaction.has(unit)) return
    this.#awaitingCompaction.add(unit)
    this.#background = this.#background.then(async () => {
      // The disk reports its own failures.
      if (!this.#isClosed) await this.#compact(unit).catch(() => this.#compactionFailed.add(unit))
      this.#awaitingCompaction.delete(unit)
    })
  }

  /**
   * Writes the oldest retained version of the newest chain as a full snapshot. Later ones then build on it.
   */
  async #compact(unit: string): Promise<void> {
    const layout = this.#tailLayout(unit) ?? (await this.#layoutOf(unit))
    const { chains, snapshots } = layout
    const chain = chains.find(({ links }) => links.length > 0)
    const meta = chain && retainedLinks(chain, snapshots).at(-1)
    const bytes = meta && (await this.#read(unit, meta, layout))
    if (meta === undefined) return
    if (bytes !== undefined) await this.#fileQueue.take(unit, () => this.#files.add(unit, meta, bytes))
    if (pathTo((await this.#layoutOf(unit, bytes && meta)).chains, meta)?.links.length)
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `snapshot ${meta.version} of unit ${unit} cannot be compacted`,
      )
  }

  #deleteSoon(unit: string, links: readonly Link[]): void {
    if (links.length === 0) return
    this.#garbage.set(unit, links.concat(this.#garbage.get(unit) ?? []))
    // The next deletion repeats a failed one.
    this.#background = this.#background.then(() => this.#deleteGarbage()).catch(() => {})
  }

  async #deleteGarbage(): Promise<void> {
    const failures: unknown[] = []
    for (const unit of [...this.#garbage.keys()]) {
      const links = this.#garbage.get(unit) ?? []
      this.#garbage.delete(unit)
      try {
        // Safety: the file that replaces these records must survive a power loss.
        await this.#files.syncFiles(unit)
        await this.#log.delete(links)
      } catch (error) {
        this.#garbage.set(unit, links.concat(this.#garbage.get(unit) ?? []))
        failures.push(error)
      }
    }
    if (failures.length > 0) throw failures[0]
  }
}

/**
 * The units whose latest changes this disk may have lost. A corrupt record does not name its unit, so a
 * recovery of the store makes all of them suspect. Each stays so, across restarts, until it has a later version.
 */
class SuspectUnits {
  readonly #part: StoragePart
  /** The last version that the disk knew of at the time of the loss. */
  readonly #positions = new Map<string, SnapshotPosition>()
  #areAllSuspect = false

  constructor(storage: Storage) {
    this.#part = storage.part(RECOVERY.part)
  }

  /** Reads the units only after a recovery. */
  async load(
    units: () => Promise<Iterable<string>>,
    look: (unit: string) => Promise<UnitRecord>,
  ): Promise<void> {
    for await (const [key, value] of this.#part.entries()) {
      const position = json.decode(POSITION, value)
      if (position === undefined) this.#areAllSuspect = true
      else this.#positions.set(key, position)
    }
    if (!this.#areAllSuspect) return
    try {
      for (const unit of await units()) {
        const { snapshots, incomplete = snapshots[0] } = await look(unit)
        if (incomplete !== undefined) this.#positions.set(unit, incomplete)
      }
      const entries = [...this.#positions].map(([key, last]) => ({ key, value: json.encode(POSITION, last) }))
      await this.#part.write([...entries, { key: RECOVERY.key, value: undefined }])
      this.#areAllSuspect = false
    } catch {
      // Liveness: a failing disk must not prevent the start. All units stay suspect until the next one.
    }
  }

  /** Never rejects, because the store reports its own failures. */
  async add(unit: string, last: SnapshotPosition): Promise<void> {
    this.#positions.set(unit, last)
    await this.#part.write([{ key: unit, value: json.encode(POSITION, last) }]).catch(() => {})
  }

  has(unit: string, newest: SnapshotPosition | undefined): boolean {
    const last = this.#positions.get(unit)
    return this.#areAllSuspect || (last !== undefined && newestFirst(newest ?? last, last) >= 0)
  }
}
