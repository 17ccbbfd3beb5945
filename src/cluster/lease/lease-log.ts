/**
 * The append-only log behind `fileLease`. The kernel orders the appends, and every process replays them in
 * that order to find the holder. No lock is needed, so a crash cannot leave one behind.
 *
 * Of a read or an append, only the sync waits for Node's thread pool, which the application may keep busy.
 * The other calls are synchronous: the file is small, local and in the page cache.
 */

import { closeSync, fdatasync, fstatSync, openSync, readSync, renameSync, statSync, writeSync } from 'node:fs'
import { unlink } from 'node:fs/promises'
import { promisify } from 'node:util'
import { SkeinError } from '../../base/errors.js'
import type { MachineClock, Moment } from '../../base/platform/host-clock.js'
import { crc32c } from '../../wire/crc32c.js'
import * as json from '../../wire/json.js'
import { type Grant, LeaseState } from './lease-state.js'

export type LeaseRequest =
  | { readonly op: 'acquire'; readonly id: string; readonly holder: string; readonly ttlMs: number }
  | { readonly op: 'renew'; readonly token: number; readonly ttlMs: number }
  | { readonly op: 'release'; readonly token: number }
  | { readonly op: 'note'; readonly token: number; readonly removed: readonly string[] }
  /** A checkpoint that replaces all earlier records. */
  | {
      readonly op: 'state'
      readonly token: number
      readonly holder?: string
      readonly leftMs?: number
      readonly removed?: readonly string[]
    }

type LeaseRecord = LeaseRequest & { readonly at: Moment }

export interface LeaseView {
  readonly state: LeaseState
  /** The current time on this process's clock. */
  readonly nowMs: number
  /** The grant of the request whose ID was passed to `read`, if that request succeeded. */
  readonly granted: Grant | undefined
}

/** The part of a `FileHandle` that an append needs. */
export interface LogFile {
  write(line: Buffer): Promise<{ readonly bytesWritten: number }>
  datasync(): Promise<void>
}

/** The holder compacts the log above this size. */
export const LEASE_LOG_BYTES_LONG = 64 * 1024
/** A larger file is rejected as corrupt. */
export const LEASE_LOG_BYTES_MAX = 1024 * 1024

// The checksum protects the values. They are not validated, because every release must replay the same records.
const number = json.unchecked<number>()
const string = json.unchecked<string>()
const strings = json.unchecked<readonly string[]>()
const at = json.object<Moment>({ monotonicMs: number, wallMs: number, boot: string })

export const LEASE_RECORD = json.variants<LeaseRecord, 'op'>(
  {
    acquire: { id: string, holder: string, ttlMs: number, at },
    renew: { token: number, ttlMs: number, at },
    release: { token: number, at },
    note: { token: number, removed: strings, at },
    state: {
      token: number,
      holder: json.optional(string),
      leftMs: json.optional(number),
      removed: json.optional(strings),
      at,
    },
  },
  'op',
)

const RECORD_PREFIX = '{"lease":1,'
const COMPLETE_LINE = /^(\{.*\}) ([0-9a-f]{8})$/

export class LeaseLog {
  constructor(
    private readonly path: string,
    private readonly clock: MachineClock,
  ) {}

  /** Replays the log. Rejects if it is corrupt. */
  async read(id?: string): Promise<LeaseView> {
    const text = await withFile(this.path, 'a+', (fd) => readAll(fd, this.path))
    const state = new LeaseState()
    let granted: Grant | undefined
    for (const line of text.split('\n')) {
      const record = parse(line, this.path)
      if (record === undefined) continue
      const grant = applyRecord(state, record, this.clock.translate(record.at))
      if (record.op === 'acquire' && record.id === id) granted = grant
    }
    return { state, nowMs: this.clock.now().monotonicMs, granted }
  }

  /** Rejects on a partial write, for example on a full disk. Readers skip the torn record. */
  append(request: LeaseRequest): Promise<void> {
    return this.#write(this.path, 'a+', request)
  }

  /**
   * Compacts a long log into a checkpoint. Only the holder may call this, right after a grant: concurrent
   * appends are lost, but would have been refused anyway. Errors are ignored.
   */
  async shorten({ state, nowMs }: LeaseView): Promise<void> {
    if ((statSync(this.path, { throwIfNoEntry: false })?.size ?? 0) <= LEASE_LOG_BYTES_LONG) return
    const draft = `${this.path}.${process.pid}.new`
    const { grant, token, removed } = state
    const held = grant === undefined ? {} : { holder: grant.holder, leftMs: grant.untilMs - nowMs }
    try {
      await this.#write(draft, 'w', { op: 'state', token, ...held, removed })
      renameSync(draft, this.path)
    } catch {
      await unlink(draft).catch(() => {})
    }
  }

  #write(path: string, flags: string, request: LeaseRequest): Promise<void> {
    return withFile(path, flags, (fd) => appendRecord(logFile(fd), { ...request, at: this.clock.now() }))
  }
}

/** Opens or creates the file for each operation, because compaction replaces it. */
async function withFile<T>(path: string, flags: string, task: (fd: number) => T | Promise<T>): Promise<T> {
  const fd = openSync(path, flags)
  try {
    return await task(fd)
  } finally {
    closeSync(fd)
  }
}

function logFile(fd: number): LogFile {
  return {
    write: async (line) => ({ bytesWritten: writeSync(fd, line) }),
    datasync: () => promisify(fdatasync)(fd),
  }
}

/** Uses one write, so that records never interleave, and syncs, so that no token is granted twice. */
export async function appendRecord(file: LogFile, record: LeaseRecord): Promise<void> {
  const text = `${RECORD_PREFIX}${JSON.stringify(LEASE_RECORD.write(record)).slice(1)}`
  // The leading newline terminates any torn record.
  const line = Buffer.from(`\n${text} ${checksumOf(text)}\n`)
  const { bytesWritten } = await file.write(line)
  if (bytesWritten < line.length) throw new Error('the record was only partly written: is the disk full?')
  await file.datasync()
}

function readAll(fd: number, path: string): string {
  const { size } = fstatSync(fd)
  if (size > LEASE_LOG_BYTES_MAX) throw damaged(path, `it has ${size} bytes`)
  const buffer = Buffer.alloc(size)
  let length = 0
  while (length < size) {
    const bytesRead = readSync(fd, buffer, length, size - length, length)
    if (bytesRead === 0) break
    length += bytesRead
  }
  // After a loss of power the end of a file may be zeros.
  return buffer.toString('utf8', 0, length).replaceAll('\0', '')
}

/** Returns undefined for an empty line, a torn record or an unknown one. Throws for other invalid content. */
function parse(line: string, path: string): LeaseRecord | undefined {
  if (line === '') return undefined
  const [, text, checksum] = COMPLETE_LINE.exec(line) ?? []
  if (text === undefined) {
    if (line.startsWith(RECORD_PREFIX) || RECORD_PREFIX.startsWith(line)) return undefined
    throw damaged(path, `it holds ${JSON.stringify(line.slice(0, 40))}`)
  }
  if (checksumOf(text) !== checksum) throw damaged(path, 'a record does not match its checksum')
  return json.read(LEASE_RECORD, JSON.parse(text))
}

function applyRecord(state: LeaseState, record: LeaseRecord, atMs: number): Grant | undefined {
  switch (record.op) {
    case 'acquire':
      return state.acquire(record.holder, atMs, record.ttlMs)
    case 'renew':
      state.renew(record.token, atMs, record.ttlMs)
      return undefined
    case 'release':
      state.release(record.token)
      return undefined
    case 'note':
      state.note(record.token, record.removed, atMs)
      return undefined
    case 'state': {
      const { token, holder, leftMs = 0, removed } = record
      const grant = holder === undefined ? undefined : { holder, token, untilMs: atMs + leftMs }
      state.restore(token, grant, removed)
      return undefined
    }
  }
}

function checksumOf(text: string): string {
  return crc32c(Buffer.from(text)).toString(16).padStart(8, '0')
}

function damaged(path: string, what: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_LEASE_DAMAGED',
    `${path} is damaged or is not a lease file: ${what}. No node can acquire the lease; delete the file while no node holds it`,
  )
}
