/**
 * Turns a disk that hangs into one that fails. A network volume can stop answering while the event loop and
 * the heartbeats go on, and every service knows how to continue after a failed call.
 */
import { SkeinError } from '../../base/errors.js'
import type { ShellClock } from '../../base/time/clock.js'
import type { OnFault } from './faults.js'
import { STORAGE_LIMITS } from './limits.js'
import { getAll, type Register, registerIn, type Storage, type StoragePart } from './storage.js'

/** Time is counted in ticks, so a blocked event loop or a process pause counts as one at most. */
const TICK_MS = 500

export interface DiskCall {
  readonly isWrite: boolean
  /** The size of its data, if that is known. */
  readonly bytes?: number
  /** It reads an unknown amount. */
  readonly isLong?: boolean
}

interface Pending extends DiskCall {
  reject(error: SkeinError): void
}

export class DiskWatchdog {
  readonly #clock: ShellClock
  readonly #path: string
  readonly #onFault: OnFault
  readonly #pending = new Set<Pending>()
  #pendingWrites = 0
  #timer: { cancel(): void } | undefined
  /** The time since the last progress, and how long it may become. */
  #idleMs = 0
  #allowedMs = 0
  #fault: string | undefined

  constructor(clock: ShellClock, path: string, onFault: OnFault) {
    this.#clock = clock
    this.#path = path
    this.#onFault = onFault
  }

  /** Set from the detection of a hang until all calls that were pending then have ended. */
  get fault(): string | undefined {
    return this.#fault
  }

  /**
   * Settles like `start()`, or rejects with `ERR_SKEIN_STORAGE` if the disk hangs first. The call may still
   * take effect afterwards. While the disk hangs, no call is started, so none overlaps a rejected one.
   */
  run<T>(call: DiskCall, start: () => Promise<T>): Promise<T> {
    if (this.#fault !== undefined) return Promise.reject(this.#error())
    return new Promise((resolve, reject) => {
      const task = start()
      const pending = { reject, isWrite: call.isWrite, bytes: call.bytes ?? 0, isLong: call.isLong ?? false }
      this.#pending.add(pending)
      if (call.isWrite) this.#pendingWrites += 1
      this.#timer ??= this.#clock.schedule(TICK_MS, this.#tick)
      task.then(
        (result) => resolve(this.#ended(pending, result)),
        (error) => reject(this.#ended(pending, error)),
      )
    })
  }

  /** Waits for a closing step, unless the disk hangs. The step then finishes in the background. */
  async close(closing: Promise<unknown>): Promise<void> {
    closing.catch(() => {})
    await this.run({ isWrite: false, isLong: true }, () => closing).catch((error) => {
      if (this.#fault === undefined) throw error
    })
  }

  /** Returns the outcome of the call. */
  #ended<T>(call: Pending, outcome: T): T {
    this.#pending.delete(call)
    if (call.isWrite) this.#pendingWrites -= 1
    // A cache can answer reads while all writes hang.
    if (call.isWrite || this.#pendingWrites === 0) this.#idleMs = 0
    if (this.#pending.size > 0) return outcome
    this.#timer?.cancel()
    this.#timer = this.#fault = undefined
    return outcome
  }

  readonly #tick = (): void => {
    if (this.#idleMs === 0) this.#allowedMs = this.#allowanceMs()
    this.#idleMs += TICK_MS
    if (this.#idleMs < this.#allowedMs) {
      this.#timer = this.#clock.schedule(TICK_MS, this.#tick)
      return
    }
    this.#fault = `it has not answered for ${this.#idleMs} ms`
    const remedy =
      'This node does not use it until it answers. Check the volume, and what else occupies the thread pool'
    this.#onFault({ path: this.#path, fault: `${this.#fault}. ${remedy}`, setAside: undefined })
    for (const { reject } of this.#pending) reject(this.#error())
  }

  /** Concurrent calls share the thread pool, so in a burst even the first one finishes late. */
  #allowanceMs(): number {
    const { hungMs, hungEachMs, hungBytesPerMs, hungReadMs } = STORAGE_LIMITS
    const calls = [...this.#pending]
    const isReading = this.#pendingWrites === 0 && calls.some(({ isLong }) => isLong)
    const workMs = calls.reduce((sum, { bytes = 0 }) => sum + hungEachMs + bytes / hungBytesPerMs, 0)
    return (isReading ? hungReadMs : hungMs) + Math.floor(workMs / TICK_MS) * TICK_MS
  }

  #error(): SkeinError {
    const text = `the disk under ${this.#path} hangs: ${this.#fault}. A write may still take effect`
    return new SkeinError('ERR_SKEIN_STORAGE', text, { retryable: true })
  }
}

/** Bounds the writes of a storage. Of its reads, only `getMany` is watched: services use the others when they load. */
export function watchedStorage(storage: Storage, watchdog: DiskWatchdog): Storage {
  const parts = new Map<string, StoragePart>()
  const watchedPart = (part: StoragePart): StoragePart => ({
    get: (key) => part.get(key),
    getMany: (keys) => watchdog.run({ isWrite: false, isLong: true }, () => getAll(part, keys)),
    entries: (from) => part.entries(from),
    write: (changes) => {
      const bytes = changes.reduce((sum, { value }) => sum + (value?.length ?? 0), 0)
      return watchdog.run({ isWrite: true, bytes }, () => part.write(changes))
    },
  })
  const watchedRegister = (register: Register): Register => ({
    read: () => register.read(),
    write: (value) => watchdog.run({ isWrite: true }, () => register.write(value)),
  })
  return {
    dataDir: storage.dataDir,
    get fault() {
      return watchdog.fault ?? storage.fault
    },
    get losses() {
      return storage.losses
    },
    part: (name) => {
      if (!parts.has(name)) parts.set(name, watchedPart(storage.part(name)))
      return parts.get(name)!
    },
    register: (name) => watchedRegister(registerIn(storage, name)),
    close: () => watchdog.close(storage.close()),
  }
}
