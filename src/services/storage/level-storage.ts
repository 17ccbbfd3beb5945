/**
 * Implements `Storage` on one LevelDB, with group commit: concurrent writes share one sync. A part is a key
 * prefix. Each value is stored with a checksum, which every read verifies.
 */
import { join } from 'node:path'
import { SkeinError } from '../../base/errors.js'
import { text } from '../../base/options/checks.js'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { addChecksum, verifyChecksum } from './checksummed-value.js'
import { bytesOf, type Database, type Operation } from './database.js'
import { type OnFault, reasonOf, storageError, WriteMonitor } from './faults.js'
import { STORAGE_LIMITS } from './limits.js'
import { RegisterFile } from './register-file.js'
import type { Change, Register, Storage, StoragePart } from './storage.js'

interface Write {
  readonly operations: readonly Operation[]
  readonly bytes: number
  resolve(): void
  reject(error: unknown): void
}

const STAGING_BYTES = 128 * 1024
const RESOLVED = Promise.resolve()

export class LevelStorage implements Storage {
  readonly dataDir: string
  readonly #database: Database
  readonly #onFault: OnFault
  readonly #writes: WriteMonitor
  readonly #release: () => Promise<void>
  readonly #parts = new Map<string, StoragePart>()
  readonly #waiting: Write[] = []
  /** Speed: holds the values of queued writes. New buffers for all of them would cause full garbage collections. */
  readonly #staging = Buffer.allocUnsafeSlow(STAGING_BYTES)
  #stagedBytes = 0
  #waitingBytes = 0
  #writing: Promise<void> | undefined
  #closing: Promise<void> | undefined

  /** `release` is called once it has closed. */
  constructor(dataDir: string, database: Database, onFault: OnFault, release: () => Promise<void>) {
    this.dataDir = dataDir
    this.#database = database
    this.#onFault = onFault
    this.#writes = new WriteMonitor(dataDir, onFault)
    this.#release = release
  }

  get fault(): string | undefined {
    return this.#writes.reason
  }

  get losses(): number {
    return this.#database.losses
  }

  register(name: string): Register {
    return new RegisterFile(join(this.dataDir, name), this.#onFault)
  }

  part(name: string): StoragePart {
    const known = this.#parts.get(name)
    if (known !== undefined) return known
    const prefix = `${text(STORAGE_LIMITS.partNameBytesMax)(name, 'name')}\0`
    const part: StoragePart = {
      get: (key) => this.#get(prefix + checkKey(key)),
      getMany: (keys) => this.#getMany(keys.map((key) => prefix + checkKey(key))),
      entries: (from = '') => this.#entries(prefix, from),
      write: (changes) => this.#write(prefix, changes),
    }
    this.#parts.set(name, part)
    return part
  }

  close(): Promise<void> {
    this.#closing ??= this.#close()
    return this.#closing
  }

  async #close(): Promise<void> {
    await this.#writing
    try {
      await this.#database.close()
    } catch (error) {
      this.#onFault({
        path: this.dataDir,
        fault: `it did not close: ${reasonOf(error)}`,
        setAside: undefined,
      })
    }
    await this.#release()
  }

  async #get(key: string): Promise<Uint8Array | undefined> {
    this.#refuseIfClosed()
    const checksummed = await this.#database
      .read((level) => level.get(key))
      .catch((error: unknown) => {
        throw storageError(`${this.dataDir} cannot be read`, error)
      })
    return checksummed && this.#verified(key, checksummed)
  }

  async #getMany(keys: string[]): Promise<readonly (Uint8Array | undefined)[]> {
    this.#refuseIfClosed()
    const values = await this.#database
      .read((level) => level.getMany(keys, { fillCache: false }))
      .catch((error: unknown) => {
        throw storageError(`${this.dataDir} cannot be read`, error)
      })
    return values.map((checksummed, i) => checksummed && this.#verified(keys[i]!, checksummed))
  }

  async *#entries(prefix: string, from: string): AsyncGenerator<readonly [string, Uint8Array]> {
    this.#refuseIfClosed()
    // Part names have no control characters, so this range contains no key of another part.
    const range = { gte: prefix + from, lt: `${prefix.slice(0, -1)}\x01` }
    try {
      for await (const [key, checksummed] of this.#database.entries(range))
        yield [key.slice(prefix.length), this.#verified(key, checksummed)]
    } catch (error) {
      throw storageError(`${this.dataDir} cannot be read`, error)
    }
  }

  #verified(key: string, checksummed: Uint8Array): Uint8Array {
    const value = verifyChecksum(key, checksummed)
    if (value !== undefined) return value
    const fault = `the value of ${JSON.stringify(key.replace('\0', '/'))} does not match its checksum`
    this.#onFault({ path: this.dataDir, fault, setAside: undefined })
    throw new SkeinError(
      'ERR_SKEIN_STORAGE',
      `${this.dataDir} is damaged: ${fault}. The next start sets it aside and keeps what can be read`,
    )
  }

  #write(prefix: string, changes: readonly Change[]): Promise<void> {
    return new Promise((resolve, reject) => {
      const operations = changes.map((change) => operationOf(prefix, change, this.#allocate))
      this.#refuseIfClosed()
      if (operations.length === 0) return resolve()
      const bytes = bytesOf(operations)
      if (this.#waitingBytes > 0 && this.#waitingBytes + bytes > STORAGE_LIMITS.queuedBytesMax)
        throw new SkeinError(
          'ERR_SKEIN_STORAGE',
          `the disk under ${this.dataDir} cannot keep up: ${this.#waitingBytes} bytes are queued; this write was refused`,
          { retryable: true },
        )
      this.#waitingBytes += bytes
      this.#waiting.push({ operations, bytes, resolve, reject })
      this.#writing ??= this.#drain()
    })
  }

  async #drain(): Promise<void> {
    // Batch the writes of one turn.
    await RESOLVED
    while (this.#waiting.length > 0) {
      const group = this.#nextGroup()
      const operations = group.length === 1 ? group[0]!.operations : group.flatMap((one) => one.operations)
      try {
        await this.#database.write(operations)
        this.#writes.succeeded()
        for (const write of group) write.resolve()
      } catch (error) {
        this.#writes.failed(error)
        const refused = storageError(`${this.dataDir} cannot be written; its earlier data is intact`, error)
        for (const write of group) write.reject(refused)
      }
      for (const { bytes } of group) this.#waitingBytes -= bytes
    }
    // Reset synchronously after the last check, so that the next write starts a new loop.
    this.#writing = undefined
    this.#stagedBytes = 0
  }

  readonly #allocate = (length: number): Buffer => {
    if (this.#stagedBytes + length > STAGING_BYTES) return Buffer.allocUnsafe(length)
    this.#stagedBytes += length
    return this.#staging.subarray(this.#stagedBytes - length, this.#stagedBytes)
  }

  #nextGroup(): readonly Write[] {
    let bytes = 0
    const end = this.#waiting.findIndex((write, i) => {
      bytes += write.bytes
      return i > 0 && bytes > STORAGE_LIMITS.commitBytesMax
    })
    return this.#waiting.splice(0, end === -1 ? this.#waiting.length : end)
  }

  #refuseIfClosed(): void {
    if (this.#closing !== undefined)
      throw new SkeinError('ERR_SKEIN_CLOSED', `${this.dataDir} is closed; nothing was changed`)
  }
}

function operationOf(
  prefix: string,
  { key, value }: Change,
  allocate: (length: number) => Buffer,
): Operation {
  const full = prefix + checkKey(key)
  if (value === undefined) return { type: 'del', key: full }
  if (value.length > STORAGE_LIMITS.valueBytesMax)
    throw new InvalidOptionError('value', `${value.length} bytes`, `at most ${STORAGE_LIMITS.valueBytesMax}`)
  return { type: 'put', key: full, value: addChecksum(full, value, allocate) }
}

function checkKey(key: string): string {
  const { keyBytesMax } = STORAGE_LIMITS
  const fits = 3 * key.length <= keyBytesMax || Buffer.byteLength(key) <= keyBytesMax
  if (fits && key.isWellFormed()) return key
  throw new InvalidOptionError('key', key, `at most ${STORAGE_LIMITS.keyBytesMax} bytes of UTF-8`)
}
