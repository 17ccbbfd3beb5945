/**
 * Wraps LevelDB to recover from failed writes. A full disk can leave half a record in the log, which would
 * make later records unreadable. So before the next write, the database is reopened and the failed write is
 * rolled back.
 */
import { readdir, stat, statfs } from 'node:fs/promises'
import { join } from 'node:path'
import type { ClassicLevel } from 'classic-level'
import { SkeinError } from '../../errors.js'
import { STORAGE_LIMITS } from './limits.js'

const MIB = 2 ** 20

export type Level = ClassicLevel<string, Uint8Array>

export type Operation =
  | { readonly type: 'put'; readonly key: string; readonly value: Uint8Array }
  | { readonly type: 'del'; readonly key: string }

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

export class Database {
  readonly #open: () => Promise<Level>
  readonly #path: string
  #level: Level
  /** The operations that undo the failed write. */
  #rollback: readonly Operation[] | undefined

  /** `open` is called again after a failure. */
  constructor(path: string, level: Level, open: () => Promise<Level>) {
    this.#path = path
    this.#level = level
    this.#open = open
  }

  get level(): Level {
    return this.#level
  }

  /** Resolves when the write is synced. Calls must not overlap. */
  async write(operations: readonly Operation[]): Promise<void> {
    if (this.#rollback !== undefined) await this.#reopen(this.#rollback)
    try {
      await this.#level.batch([...operations], { sync: true })
    } catch (error) {
      // If the old values cannot be read, skip the rollback, but still reopen to protect later writes.
      this.#rollback = await this.#rollbackFor(operations.map(({ key }) => key)).catch(() => [])
      throw error
    }
  }

  async #rollbackFor(keys: readonly string[]): Promise<readonly Operation[]> {
    const values = await this.#level.getMany([...keys])
    return keys.map((key, i) => {
      const value = values[i]
      return value === undefined ? { type: 'del', key } : { type: 'put', key, value }
    })
  }

  async #reopen(rollback: readonly Operation[]): Promise<void> {
    const { bavail, bsize } = await statfs(this.#path)
    // Reopening needs free space. Until there is some, keep the database open for reads.
    const neededBytes = await bytesToReopen(this.#path)
    if (this.#level.status === 'open' && bavail * bsize < neededBytes)
      throw new SkeinError(
        'ERR_SKEIN_STORAGE',
        `the disk under ${this.#path} is full; nothing was changed. Writes resume once ${neededBytes / MIB} MiB are free`,
        { retryable: true },
      )
    await this.#level.close()
    this.#level = await this.#open()
    await this.#level.batch([...rollback], { sync: true })
    this.#rollback = undefined
  }
}
