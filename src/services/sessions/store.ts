/**
 * Persists a durable outbox as one record for the session and one for each batch. One write runs at a time,
 * and changes made meanwhile go with the next.
 */

import type { Uid } from '../../base/address.js'
import { SkeinError } from '../../base/errors.js'
import * as json from '../../wire/json.js'
import type { Change, StoragePart } from '../storage/storage.js'
import { areEntries, ENTRY_OVERHEAD_BYTES_MAX } from './entries.js'
import { SESSION_LIMITS } from './limits.js'
import { lastOf, type SessionOutbox } from './session-outbox.js'

const SEQUENCE_BYTES = 6
/** `wall-clock milliseconds 6 | count 4 | entries`. */
const HEAD_BYTES = SEQUENCE_BYTES + 4
/** A large message gets its own batch, which must fit one record. */
export const STORED_MESSAGE_BYTES_MAX = SESSION_LIMITS.recordBytesMax - HEAD_BYTES - ENTRY_OVERHEAD_BYTES_MAX

/** The persisted metadata of a session. */
export interface StoredSession {
  readonly session: string
  /** The sender's configured nodeId, if any. Absent in outboxes of 0.1.0. */
  readonly from?: string | undefined
  /** The receiver's nodeId, and the incarnation that it was last opened with. */
  readonly to: string
  readonly boundTo: Uid | undefined
  /** The first message that is neither acknowledged nor dropped. */
  readonly base: number
}

export interface StoredBatch {
  readonly first: number
  readonly count: number
  readonly atMs: number
  readonly entries: Uint8Array
}

export interface StoredOutbox {
  readonly record: StoredSession
  readonly batches: readonly StoredBatch[]
}

export interface StoreOwner {
  readonly outbox: SessionOutbox
  /** The current metadata. */
  record(): StoredSession
  /** Converts a time of the monotonic clock to Unix milliseconds. */
  wallMs(atMs: number): number
  onStored(upTo: number): void
  onStoreFailed(error: unknown): void
}

export class OutboxStore {
  private isWriting = false
  private needsAnotherWrite = false
  private isErased = false
  /** Batches on disk, oldest first. */
  private readonly storedBatches: { readonly first: number; readonly last: number }[]
  private readonly idleWaiters: (() => void)[] = []

  constructor(
    private readonly part: StoragePart,
    private readonly name: string,
    private readonly owner: StoreOwner,
    /** The batches that are already on disk. */
    batches: readonly StoredBatch[] = [],
  ) {
    this.storedBatches = batches.map(({ first, count }) => ({ first, last: first + count - 1 }))
  }

  /** Deletes the outbox of a session that has ended. */
  erase(): void {
    this.isErased = true
    this.write()
  }

  /** True if a batch on disk is no longer needed. */
  get hasStale(): boolean {
    const oldest = this.storedBatches[0]
    return oldest !== undefined && oldest.last < this.owner.outbox.base
  }

  write(): void {
    if (this.isWriting) {
      this.needsAnotherWrite = true
      return
    }
    this.isWriting = true
    this.needsAnotherWrite = false
    const value = this.isErased ? undefined : json.encode(STORED_SESSION, this.owner.record())
    const changes: Change[] = [{ key: recordKey(this.name), value }]
    while (this.hasStale)
      changes.push({ key: batchKey(this.name, this.storedBatches.shift()!.first), value: undefined })
    const upTo = this.addBatches(changes)
    this.part.write(changes).then(
      () => this.written(upTo),
      (error) => {
        this.isWriting = false
        this.release()
        this.owner.onStoreFailed(error)
      },
    )
  }

  /** Adds the sealed batches that are not yet on disk. Returns their last sequence number. */
  private addBatches(changes: Change[]): number {
    const { outbox } = this.owner
    let upTo = 0
    let index = outbox.length
    while (index > 0 && !outbox.batch(index - 1)!.isStored) index -= 1
    for (; index < outbox.length; index += 1) {
      const batch = outbox.batch(index)!
      if (!batch.isSealed) break
      const value = Buffer.allocUnsafe(HEAD_BYTES + batch.to - batch.at)
      value.writeUIntLE(this.owner.wallMs(batch.sinceMs), 0, SEQUENCE_BYTES)
      value.writeUInt32LE(batch.count, SEQUENCE_BYTES)
      value.set(batch.segment.bytes.subarray(batch.at, batch.to), HEAD_BYTES)
      changes.push({ key: batchKey(this.name, batch.first), value })
      upTo = lastOf(batch)
      this.storedBatches.push({ first: batch.first, last: upTo })
    }
    return upTo
  }

  /** Resolves when no write is running. */
  settled(): Promise<void> {
    if (!this.isWriting) return Promise.resolve()
    return new Promise((resolve) => this.idleWaiters.push(resolve))
  }

  private written(upTo: number): void {
    this.isWriting = false
    // Report even a write without batches. Otherwise the state machine would never request another.
    this.owner.onStored(upTo)
    if (this.needsAnotherWrite && !this.isWriting) this.write()
    if (!this.isWriting) this.release()
  }

  private release(): void {
    for (const resolve of this.idleWaiters.splice(0)) resolve()
  }
}

/** Loads the outbox of this name, if any. Rejects with `ERR_SKEIN_STORAGE` if it is incomplete or damaged. */
export async function readOutbox(part: StoragePart, name: string): Promise<StoredOutbox | undefined> {
  const bytes = await part.get(recordKey(name))
  if (bytes === undefined) return undefined
  const record = json.decode(STORED_SESSION, bytes)
  if (record === undefined) throw damaged(name, 'the record of the session cannot be read')
  const batches: StoredBatch[] = []
  const prefix = batchKey(name, 0).slice(0, -SEQUENCE_DIGITS)
  let next: number | undefined
  for await (const [key, value] of part.entries(prefix)) {
    if (!key.startsWith(prefix)) break
    const batch = decodeBatch(Number.parseInt(key.slice(prefix.length), 16), value)
    if (batch === undefined) throw damaged(name, 'a batch cannot be read')
    if (next !== undefined && batch.first !== next) throw damaged(name, `message ${next} is missing`)
    next = batch.first + batch.count
    batches.push(batch)
  }
  if (batches[0] !== undefined && batches[0].first > record.base)
    throw damaged(name, `message ${record.base} is missing`)
  return { record, batches }
}

function decodeBatch(first: number, value: Uint8Array): StoredBatch | undefined {
  if (!(first > 0) || value.length < HEAD_BYTES) return undefined
  const bytes = Buffer.from(value.buffer, value.byteOffset, value.length)
  const count = bytes.readUInt32LE(SEQUENCE_BYTES)
  if (count === 0 || !areEntries(bytes, HEAD_BYTES, bytes.length, count)) return undefined
  return { first, count, atMs: bytes.readUIntLE(0, SEQUENCE_BYTES), entries: bytes.subarray(HEAD_BYTES) }
}

export const STORED_SESSION = json.object<StoredSession>({
  session: json.where(json.text, (id) => /^[0-9a-f]{16}$/.test(id)),
  from: json.optional(json.text),
  to: json.text,
  boundTo: json.optional(json.text),
  base: json.countIn(1),
})

const SEQUENCE_DIGITS = 12

/** Names contain no newline, so the keys of different outboxes cannot collide. */
function recordKey(name: string): string {
  return `${name}\nsession`
}

function batchKey(name: string, first: number): string {
  return `${name}\nbatch ${first.toString(16).padStart(SEQUENCE_DIGITS, '0')}`
}

function damaged(name: string, what: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_STORAGE',
    `the outbox ${JSON.stringify(name)} is damaged: ${what}. Nothing of it was sent or changed; open another name, or restore dataDir`,
  )
}
