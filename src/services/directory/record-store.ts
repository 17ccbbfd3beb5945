/** Persists the directory in `dataDir`. Changes are written in batches, one batch at a time. */
import type { Logger } from '../../base/options/types.js'
import type { ShellClock } from '../../base/time/clock.js'
import { parse } from '../../wire/json.js'
import type { Change, StoragePart } from '../storage/storage.js'
import { plainRecord, readRecord } from './codec.js'
import type { WireRecord } from './replica-io.js'

/** The delay after a failed write. */
const RETRY_MS = 5000

export class RecordStore {
  readonly #part: StoragePart
  readonly #clock: ShellClock
  readonly #logger: Logger
  #queued = new Map<string, WireRecord | undefined>()
  #writing: Promise<void> | undefined
  /** The latest write. */
  #batch: Promise<void> | undefined
  #retry: { cancel(): void } | undefined
  #isClosing = false

  constructor(part: StoragePart, clock: ShellClock, logger: Logger) {
    this.#part = part
    this.#clock = clock
    this.#logger = logger
  }

  /** Skips malformed records with a warning. Rejects with `ERR_SKEIN_STORAGE`. */
  async load(): Promise<WireRecord[]> {
    const records: WireRecord[] = []
    let damaged = 0
    for await (const [, bytes] of this.#part.entries()) {
      const stored = parse(bytes)
      const [atMs, plain] = Array.isArray(stored) ? stored : []
      const record = readRecord(plain)
      if (record === undefined) damaged += 1
      else if (record.text === '' && Number.isFinite(atMs))
        records.push({ ...record, removedForMs: Math.max(0, Date.now() - atMs) })
      else records.push(record)
    }
    if (damaged > 0)
      this.#logger.warn({ damaged }, `${damaged} records of the directory on disk could not be read`)
    return records
  }

  /** Queues a write. Undefined deletes the key. */
  note(key: string, record: WireRecord | undefined): void {
    this.#queued.set(key, record)
    this.#start()
  }

  /**
   * Resolves with whether the queued changes have been written. They are in this batch or the next, so it
   * waits twice.
   */
  async stored(): Promise<boolean> {
    await this.#batch
    await this.#batch
    return this.#retry === undefined && !this.#isClosing
  }

  /** Makes one last attempt to write the queued changes. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.#retry?.cancel()
    await this.#writing
    if (this.#queued.size > 0) await this.#write()
  }

  #start(): void {
    if (this.#writing !== undefined || this.#retry !== undefined) return
    this.#writing = this.#writeAll()
  }

  async #writeAll(): Promise<void> {
    // Batch the changes of one turn.
    await undefined
    while (this.#queued.size > 0 && this.#retry === undefined && !this.#isClosing) {
      this.#batch = this.#write()
      await this.#batch
    }
    this.#writing = undefined
  }

  async #write(): Promise<void> {
    const batch = this.#queued
    this.#queued = new Map()
    try {
      await this.#part.write(
        [...batch].map(([key, record]) => ({ key, value: record && bytesOf(record) }) satisfies Change),
      )
    } catch (err) {
      this.#queued = new Map([...batch, ...this.#queued])
      this.#logger.warn({ err }, 'the directory could not be written to disk; retrying until the node closes')
      if (this.#isClosing) return
      this.#retry = this.#clock.schedule(RETRY_MS, () => {
        this.#retry = undefined
        this.#start()
      })
    }
  }
}

/** Includes the wall-clock time of a removal, because the monotonic clock restarts with the process. */
function bytesOf(record: WireRecord): Uint8Array {
  return Buffer.from(JSON.stringify([Date.now() - record.removedForMs, plainRecord(record)]))
}
