/**
 * The file under `fileLease`: a log of requests to which every process appends and which every process reads alike. The kernel
 * puts appended records in one order, and that order decides: no lock that a crash could leave behind.
 */

import { type FileHandle, open, rename, unlink } from 'node:fs/promises'
import { SkeinError } from '../../errors.js'
import type { MachineClock, Moment } from '../../platform/host-clock.js'
import { crc32c } from '../../wire/crc32c.js'
import { jsonKeys } from '../../wire/json-keys.js'
import { type Grant, LeaseState } from './lease-state.js'

export type LeaseRequest =
  | { readonly op: 'acquire'; readonly id: string; readonly holder: string; readonly ttlMs: number }
  | { readonly op: 'renew'; readonly token: number; readonly ttlMs: number }
  | { readonly op: 'release'; readonly token: number }
  | { readonly op: 'note'; readonly token: number; readonly removed: readonly string[] }
  /** What all records before it came to. */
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
  /** In the time of this process's clock. */
  readonly nowMs: number
  /** What the request of this id was granted; undefined when it came too late, or was not found. */
  readonly granted: Grant | undefined
}

/** The holder writes the log anew above this. */
export const LEASE_LOG_BYTES_LONG = 64 * 1024
/** Above this it is no log of ours. */
export const LEASE_LOG_BYTES_MAX = 1024 * 1024

const MOMENT_KEYS = jsonKeys<Moment>({ monotonicMs: 'monotonicMs', wallMs: 'wallMs', boot: 'boot' })
export const RECORD_KEYS = jsonKeys<LeaseRecord>({
  op: 'op',
  id: 'id',
  holder: 'holder',
  ttlMs: 'ttlMs',
  token: 'token',
  removed: 'removed',
  leftMs: 'leftMs',
  at: ['at', MOMENT_KEYS],
})

const START = '{"lease":1,'
const COMPLETE = /^(\{.*\}) ([0-9a-f]{8})$/

export class LeaseLog {
  readonly #path: string
  readonly #clock: MachineClock

  constructor(path: string, clock: MachineClock) {
    this.#path = path
    this.#clock = clock
  }

  /** Plays the whole log. Rejects when it is damaged. */
  async read(id?: string): Promise<LeaseView> {
    const text = await this.#use((file) => readAll(file, this.#path))
    const state = new LeaseState()
    let granted: Grant | undefined
    for (const line of text.split('\n')) {
      const record = parse(line, this.#path)
      if (record === undefined) continue
      const grant = play(state, record, this.#clock.translate(record.at))
      if (record.op === 'acquire' && record.id === id) granted = grant
    }
    return { state, nowMs: this.#clock.now().monotonicMs, granted }
  }

  /** Rejects when it is not written whole, as on a full disk; others skip what is left of it. */
  append(request: LeaseRequest): Promise<void> {
    return this.#use((file) => appendRecord(file, { ...request, at: this.#clock.now() }))
  }

  /**
   * Replaces a long log by what it came to. Only for the holder, right after a grant: what others append meanwhile would be
   * refused anyway. Failing costs nothing but length.
   */
  async shorten({ state, nowMs }: LeaseView): Promise<void> {
    if ((await this.#use((file) => file.stat())).size <= LEASE_LOG_BYTES_LONG) return
    const draft = `${this.#path}.${process.pid}.new`
    const { grant, token, removed } = state
    const held = grant === undefined ? {} : { holder: grant.holder, leftMs: grant.untilMs - nowMs }
    try {
      const file = await open(draft, 'w')
      try {
        await appendRecord(file, { op: 'state', token, ...held, removed, at: this.#clock.now() })
      } finally {
        await file.close()
      }
      await rename(draft, this.#path)
    } catch {
      await unlink(draft).catch(() => {})
    }
  }

  /** Opened anew each time, since the holder may have replaced it. Made where it is missing. */
  async #use<T>(task: (file: FileHandle) => Promise<T>): Promise<T> {
    const file = await open(this.#path, 'a+')
    try {
      return await task(file)
    } finally {
      await file.close()
    }
  }
}

/** One write, so that records never mix; on disk before it counts, so that a token is never given twice. */
export async function appendRecord(file: FileHandle, record: LeaseRecord): Promise<void> {
  const json = `${START}${JSON.stringify(RECORD_KEYS.write(record)).slice(1)}`
  // Begins a line of its own, whatever a torn record before it has left.
  const line = Buffer.from(`\n${json} ${sum(json)}\n`)
  const { bytesWritten } = await file.write(line)
  if (bytesWritten < line.length) throw new Error('the record was not written whole: is the disk full?')
  await file.datasync()
}

async function readAll(file: FileHandle, path: string): Promise<string> {
  const { size } = await file.stat()
  if (size > LEASE_LOG_BYTES_MAX) throw damaged(path, `it has ${size} bytes`)
  const buffer = Buffer.alloc(size)
  let length = 0
  while (length < size) {
    const { bytesRead } = await file.read(buffer, length, size - length, length)
    if (bytesRead === 0) break
    length += bytesRead
  }
  // After a loss of power the end of a file may be zeros.
  return buffer.toString('utf8', 0, length).replaceAll('\0', '')
}

/** Undefined for an empty line and for the beginning of a record that was not written whole. Throws for anything else. */
function parse(line: string, path: string): LeaseRecord | undefined {
  if (line === '') return undefined
  const [, json, checksum] = COMPLETE.exec(line) ?? []
  if (json === undefined) {
    if (line.startsWith(START) || START.startsWith(line)) return undefined
    throw damaged(path, `it holds ${JSON.stringify(line.slice(0, 40))}`)
  }
  if (sum(json) !== checksum) throw damaged(path, 'a record does not match its checksum')
  return RECORD_KEYS.read(JSON.parse(json)) as LeaseRecord
}

function play(state: LeaseState, record: LeaseRecord, atMs: number): Grant | undefined {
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

function sum(json: string): string {
  return crc32c(Buffer.from(json)).toString(16).padStart(8, '0')
}

function damaged(path: string, what: string): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_LEASE_DAMAGED',
    `${path} is no lease file, or damaged: ${what}. Nobody can get the lease; delete the file while no node holds it`,
  )
}
