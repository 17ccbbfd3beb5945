/**
 * Wraps LevelDB to recover from failed writes, and to reclaim space. A full disk can leave half a record in the
 * log, which would make later records unreadable. So before the next write, the database is reopened and the
 * failed write is rolled back.
 *
 * LevelDB compacts each level in key order, so with rising keys it never returns to the tombstones of older ones.
 * This class therefore compacts the ranges that `GarbageMap` names.
 *
 * Safety: no write may overlap a manual compaction that has tables to merge. A write can fail to sync, or fill a log
 * whose table cannot be written. LevelDB 1.20 then frees the request that its thread still uses, and the process
 * crashes. So a running store uses seek compactions, and writes wait during the rare manual one.
 */
import { readdir, readFile, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import type { ClassicLevel } from 'classic-level'
import { SkeinError } from '../../base/errors.js'
import { realDelay } from '../../base/time/unfaked.js'
import { GarbageMap, type GarbageRange } from './garbage-map.js'
import { readLog } from './level-log.js'
import { Manifest, type Table } from './level-manifest.js'
import { STORAGE_LIMITS } from './limits.js'
import { WritePacer } from './write-pacer.js'

const MIB = 2 ** 20

export type Level = ClassicLevel<string, Uint8Array>

export type Operation =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string }

export function bytesOf(operations: readonly Operation[]): number {
  return operations.reduce(
    (sum, operation) => sum + operation.key.length + (operation.type === 'put' ? operation.value.length : 0),
    0,
  )
}

/** What classic-level implements for the generic chained batch of abstract-level. */
interface NativeBatch {
  _clear(): void
  _put(key: string, value: Uint8Array): void
  _del(key: string): void
  _write(options: object): Promise<void>
}

/**
 * Makes `batch` fill one native batch directly, at a third of the cost. The generic method copies and encodes each
 * operation, but ours have LevelDB's own formats already. `level` must be open.
 */
export function withDirectBatches(level: Level): Level {
  const generic = level.batch.bind(level)
  const native = level.batch() as unknown as NativeBatch
  let isWriting = false
  const batch = async (operations: Operation[], options: object) => {
    // Safety: only the generic method refuses a closed database, and allows calls to overlap.
    if (level.status !== 'open' || isWriting) return generic(operations, options)
    native._clear()
    for (const operation of operations)
      if (operation.type === 'put') native._put(operation.key, operation.value)
      else native._del(operation.key)
    isWriting = true
    try {
      await native._write(options)
    } finally {
      isWriting = false
    }
  }
  return Object.assign(level, { batch })
}

/** The free space that LevelDB needs to reopen: it turns each log into a table, and writes a new manifest. */
export async function bytesToReopen(path: string): Promise<number> {
  let logBytes = 0
  for (const name of await readdir(path)) {
    // LevelDB may delete a log meanwhile.
    if (name.endsWith('.log')) logBytes += (await stat(join(path, name)).catch(() => undefined))?.size ?? 0
  }
  return Math.max(STORAGE_LIMITS.reopenBytesMin, (Math.ceil(logBytes / MIB) + 1) * MIB)
}

export async function freeBytesIn(path: string): Promise<number> {
  const { bavail, bsize } = await statfs(path)
  return bavail * bsize
}

/**
 * Returns the keys that have no value. Speed: `hasMany` seeks an iterator, which reads all deleted entries up to
 * the next live one, for each key again.
 */
export async function absentAmong(level: Level, keys: readonly string[]): Promise<string[]> {
  const absent: string[] = []
  for (let from = 0; from < keys.length; from += STORAGE_LIMITS.lookupKeysMax) {
    const group = keys.slice(from, from + STORAGE_LIMITS.lookupKeysMax)
    const values = await level.getMany(group, { fillCache: false })
    absent.push(...group.filter((_, i) => values[i] === undefined))
  }
  return absent
}

/**
 * The last manual compaction of any database. Each occupies a thread of libuv's pool while it waits for LevelDB's
 * only background thread, so they run one at a time.
 */
let lastCompaction: Promise<unknown> = Promise.resolve()

function afterLastCompaction(compact: () => Promise<void>): Promise<void> {
  const compaction = lastCompaction.then(compact)
  lastCompaction = compaction.catch(() => {})
  return compaction
}

export class Database {
  /** How often a reopen has found the database damaged. */
  losses = 0
  readonly #open: (checksTables: boolean) => Promise<Level>
  readonly #path: string
  readonly #garbage: GarbageMap
  #level: Level
  /** The operations that undo the failed write. */
  #rollback: readonly Operation[] | undefined
  /** The last task that changes the database, until it ends. It never rejects. */
  #lastTask: Promise<void> | undefined
  /** Set from the start of a reopen until one has succeeded. */
  #isReopening = false
  #reclaiming: Promise<void> | undefined
  /** Set during a step of reclaiming that runs beside writes. */
  #pacer: WritePacer | undefined
  #hasWritten = false
  #iterators = 0
  #isClosed = false

  /** `open` is called for each reopen. If it checks the tables, it also refills `garbage`. */
  constructor(
    path: string,
    level: Level,
    open: (checksTables: boolean) => Promise<Level>,
    garbage = new GarbageMap(),
  ) {
    this.#path = path
    this.#level = level
    this.#open = open
    this.#garbage = garbage
  }

  get level(): Level {
    return this.#level
  }

  /** Waits for a reopen in progress. If the last one has failed and left the database closed, it tries another. */
  async read<T>(read: (level: Level) => Promise<T>): Promise<T> {
    if (!this.#isReopening) return read(this.#level)
    return this.#inTurn(async () => {
      if (this.#level.status !== 'open' && !this.#isClosed) await this.#reopen(true, this.#rollback ?? [])
      return read(this.#level)
    })
  }

  async *entries(range: { gte: string; lt: string }): AsyncGenerator<[string, Uint8Array]> {
    this.#iterators += 1
    try {
      yield* await this.read(async (level) => level.iterator(range))
    } finally {
      this.#iterators -= 1
    }
  }

  /** Resolves when the write is synced. */
  write(operations: readonly Operation[]): Promise<void> {
    return this.#inTurn(async () => {
      if (this.#rollback !== undefined) await this.#repair(this.#rollback)
      const delayMs = this.#pacer?.delayMs(bytesOf(operations), this.#garbage.isOverdue) ?? 0
      if (delayMs > 0) await realDelay(delayMs)
      this.#hasWritten = true
      await this.#apply(operations, true)
      for (const operation of operations) {
        this.#garbage.remove(operation.key)
        if (operation.type === 'put') this.#garbage.add(operation.key, operation.value.length)
      }
      if (this.#garbage.isDue) void this.reclaim()
    })
  }

  /** Resolves when no garbage is due. Never rejects: after a failure, the next write repairs the database. */
  reclaim(): Promise<void> {
    this.#reclaiming ??= this.#reclaim()
      .catch(() => {})
      .then(() => {
        this.#reclaiming = undefined
      })
    return this.#reclaiming
  }

  /** Waits for a manual compaction in progress, but starts no other. */
  close(): Promise<void> {
    this.#isClosed = true
    return this.#inTurn(() => this.#level.close())
  }

  get #isUsable(): boolean {
    return !this.#isClosed && this.#rollback === undefined
  }

  #inTurn<T>(task: () => Promise<T>): Promise<T> {
    const result = this.#lastTask?.then(task) ?? task()
    const end = () => {
      if (this.#lastTask === ended) this.#lastTask = undefined
    }
    const ended = result.then(end, end)
    this.#lastTask = ended
    return result
  }

  #apply(operations: readonly Operation[], sync: boolean): Promise<void> {
    return this.#level.batch(operations as Operation[], { sync }).catch(async (error) => {
      // If the old values cannot be read, skip the rollback, but still reopen to protect later writes.
      this.#rollback = await this.#rollbackFor(operations.map(({ key }) => key)).catch(() => [])
      throw error
    })
  }

  async #rollbackFor(keys: readonly string[]): Promise<readonly Operation[]> {
    const values = await this.#level.getMany([...keys])
    return keys.map((key, i) => {
      const value = values[i]
      return value === undefined ? { type: 'del', key } : { type: 'put', key, value }
    })
  }

  async #repair(rollback: readonly Operation[]): Promise<void> {
    // Reopening needs free space. Until there is some, keep the database open for reads.
    const neededBytes = await bytesToReopen(this.#path)
    if (this.#level.status === 'open' && (await freeBytesIn(this.#path)) < neededBytes)
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `the disk under ${this.#path} is full; nothing was changed. Writes resume once ${neededBytes / MIB} MiB are free`,
        { retryable: true },
      )
    await this.#reopen(true, rollback)
  }

  async #reopen(checksTables: boolean, rollback: readonly Operation[]): Promise<void> {
    this.#rollback = rollback
    this.#isReopening = true
    await this.#level.close()
    this.#level = await this.#open(checksTables)
    if (rollback.length > 0) await this.#level.batch([...rollback], { sync: true })
    this.#rollback = undefined
    this.#isReopening = false
  }

  async #reclaim(): Promise<void> {
    while (this.#garbage.isDue && this.#isUsable) {
      for (const range of this.#garbage.takeRanges()) {
        // A compaction misses garbage that an iterator still sees, or that goes from the log to the last level.
        const bytesLeft = await this.#compactGarbage(range)
        if (bytesLeft > range.bytes - range.deadBytes / 2) await this.#compactGarbage(range)
      }
      await this.#trimHistory()
    }
  }

  /** Returns the size of the range afterwards. */
  async #compactGarbage(range: GarbageRange): Promise<number> {
    const [first, last] = [range.keys[0]!, range.keys.at(-1)!]
    const deleted = await this.#inTurn(() => this.#deleteAgain(range.keys))
    // Speed: a start reclaims before the first write, and needs no polling.
    await (this.#hasWritten ? this.#compactBesideWrites(range, deleted) : this.#compactAlone(first, last))
    return this.read((level) => level.approximateSize(first, last))
  }

  async #compactBesideWrites({ keys, deadBytes }: GarbageRange, deleted: readonly string[]): Promise<void> {
    const [plan, pacer] = [new SeekPlan(keys, new Set(deleted)), new WritePacer()]
    this.#pacer = pacer
    await this.#flush()
      .then(() => compactBySeeks(this.#level, plan, () => this.#isUsable && !pacer.isExhausted))
      // After a failure, the plan still has its unfinished keys.
      .catch(() => {})
    this.#pacer = undefined
    // The repair, or the next start, finds this garbage again.
    if (!this.#isUsable) return
    const [left, bytesEach] = [plan.keysLeft, deadBytes / keys.length]
    // Liveness: the next tombstones usually bring the rest within reach. If they do not, it must not pile up.
    if (left.length * bytesEach >= STORAGE_LIMITS.reclaimBytes)
      await this.#compactAlone(left[0]!, left.at(-1)!)
    else for (const key of left) this.#garbage.postpone(key, bytesEach)
  }

  /**
   * LevelDB rewrites a table of its last level only if a newer table overlaps it, even if it is all garbage.
   * Returns the keys that have no value.
   */
  async #deleteAgain(keys: readonly string[]): Promise<readonly string[]> {
    if (!this.#isUsable) return []
    const absent = await absentAmong(this.#level, keys)
    await this.#apply(
      absent.map((key) => ({ type: 'del', key })),
      false,
    )
    return absent
  }

  /** Writes wait meanwhile. LevelDB reports a failure at the next one. */
  #compactAlone(first: string, last: string): Promise<void> {
    return afterLastCompaction(() =>
      this.#inTurn(async () => {
        if (this.#isUsable) await this.#level.compactRange(first, last)
      }),
    )
  }

  /**
   * Turns the log into a table. Safety: writes may overlap this manual compaction, because no table has its key.
   * LevelDB's thread therefore completes the request without releasing its mutex.
   */
  #flush(): Promise<void> {
    return afterLastCompaction(async () => {
      if (this.#isUsable) await this.#level.compactRange('\0', '\0')
    })
  }

  /** LevelDB appends to its manifest and its diagnostic log at every compaction. Only a reopen starts new ones. */
  async #trimHistory(): Promise<void> {
    const infoLog = await stat(join(this.#path, 'LOG')).catch(() => undefined)
    if (infoLog !== undefined && infoLog.size < STORAGE_LIMITS.infoLogBytesMax) return
    // Speed: writes wait for the reopen, which is short if the log is empty.
    await this.#flush()
    const hasRoom = (await freeBytesIn(this.#path)) >= (await bytesToReopen(this.#path))
    await this.#inTurn(async () => {
      // Closing would end the iterators.
      if (hasRoom && this.#isUsable && this.#iterators === 0) await this.#reopen(false, [])
    })
  }
}

// Compacts tables while writes continue. It only makes the lookups of a `SeekPlan`, and follows the manifest. LevelDB
// then starts the compactions itself, and a write or a sync may safely fail during those.

/** Ends when the plan has no further lookup, when `mayContinue` is false, or if LevelDB's tables stop changing. */
async function compactBySeeks(level: Level, plan: SeekPlan, mayContinue: () => boolean): Promise<void> {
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

/** Makes an absent key that sorts directly after a stored one. Stored keys are UTF-8, which has no byte 255. */
const ABSENT = '\0\xff'
/** An iterator counts one seek whenever it has passed about this much data. */
const SCAN_BYTES = 2 ** 20

interface Lookup {
  /** It has one character per byte. */
  readonly key: string
  /** If true, an iterator must pass the key's old value. Otherwise the key is absent. */
  readonly isScan: boolean
}

interface Target {
  readonly key: string
  /** The key with one character per byte. */
  readonly bytes: string
  readonly isDeleted: boolean
  /** No level above this one has the tombstone. */
  level: number
}

/**
 * Chooses the lookups that make LevelDB merge the tombstones of some keys with their values. A lookup that passes
 * through two tables counts as a seek of the first. After enough seeks, LevelDB merges that table into the next level.
 */
export class SeekPlan {
  #targets: Target[]
  /** The last table of level 0 that can have a tombstone. Later writes must not prolong the plan. */
  #lastTable: number | undefined

  /** The keys that are not in `deleted` were overwritten. Their newer values take the place of tombstones. */
  constructor(keys: readonly string[], deleted: ReadonlySet<string>) {
    this.#targets = keys.map((key) => {
      return { key, bytes: Buffer.from(key).toString('latin1'), isDeleted: deleted.has(key), level: 0 }
    })
  }

  /** The keys whose tombstones may still be above their values, in the given order. */
  get keysLeft(): string[] {
    return this.#targets.map(({ key }) => key)
  }

  /**
   * Takes the current tables, which must have the tombstones. Returns undefined if no key is left, or if no lookup
   * helps those that are.
   */
  next(tables: readonly Table[]): Lookup | undefined {
    this.#lastTable ??= tables.reduce((last, { number }) => Math.max(last, number), 0)
    const keys = this.#targets.map(({ bytes }) => bytes).sort()
    const [first = '', last = ''] = [keys[0], keys.at(-1)]
    const sorted = tables
      .filter(({ smallest, largest }) => smallest <= last && largest >= first)
      .sort((a, b) => a.level - b.level || b.number - a.number)
    let best: { lookup: Lookup; rank: number } | undefined
    this.#targets = this.#targets.filter((target) => {
      const covering = sorted.filter((table) => covers(table, target.bytes))
      const [upper, ...lower] = covering.filter((table) => this.#mayHave(table, target))
      if (upper === undefined || lower.length === 0) return false
      target.level = upper.level
      const lookup = lookupFor(target, upper, lower)
      if (lookup === undefined) return true
      // Speed: upper levels come first, so that each lower table is rewritten once. A newer table that is in the way
      // must be merged first, and a scan costs more than a lookup.
      const rank = 4 * upper.level + 2 * Number(covering[0] !== upper) + Number(lookup.isScan)
      if (best === undefined || rank < best.rank) best = { lookup, rank }
      return true
    })
    return best?.lookup
  }

  #mayHave({ level, number }: Table, target: Target): boolean {
    return level >= target.level && (level > 0 || number <= this.#lastTable!)
  }
}

function lookupFor(
  { bytes: key, isDeleted }: Target,
  upper: Table,
  lower: readonly Table[],
): Lookup | undefined {
  const absent = [key, upper.smallest, ...lower.map(({ smallest }) => smallest)]
    .map((stored) => stored + ABSENT)
    .find((one) => covers(upper, one) && lower.some((table) => covers(table, one)))
  if (absent !== undefined) return { key: absent, isScan: false }
  // A large value fills a table alone, so no absent key is in its range. A scan stops at a newer value, and
  // does not count for a table that ends with the tombstone.
  const isLarge = ({ smallest, largest, bytes }: Table) => smallest === largest && bytes >= SCAN_BYTES
  return isDeleted && key < upper.largest && lower.some(isLarge) ? { key, isScan: true } : undefined
}

function covers({ smallest, largest }: Table, key: string): boolean {
  return smallest <= key && key <= largest
}
