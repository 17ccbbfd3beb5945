/**
 * The queue of skein's background lookups with the system's resolver. By default, libuv runs two lookups at a time
 * for the whole process, and cannot cancel one. So skein runs only one, and a silent name server leaves the other
 * slot to the application. The addon has its own threads (`native/io/lookup_threads.h`).
 */
// Not loaded on demand: without a free descriptor, `node:dns` would lose the process's name servers for good.
import { promises as dns, type LookupAddress, type LookupOptions } from 'node:dns'
import type { LookupFunction } from 'node:net'
import { processWide } from './process-wide.js'

/** Times are in milliseconds. `native/core/limits.h` has the same pauses. */
export const LOOKUP_LIMITS = {
  /** The pause after a failure doubles from the minimum to the maximum. */
  pauseMinMs: 125,
  pauseMaxMs: 4000,
  /** "No such name" causes no pause if it comes sooner than this. */
  promptAnswerMs: 1000,
  /** A slow failure is followed by a pause of its own length, up to this. */
  slowPauseMaxMs: 10_000,
  /** After a lookup of this length, an idle process gets the chance to end. */
  slowMs: 10,
  failuresMax: 4096,
} as const

export interface QueuePorts {
  find(host: string, options: LookupOptions): Promise<LookupAddress[]>
  nowMs(): number
  /** Runs a task in a later turn of the event loop. Only after `ref` does the process wait for it. */
  later(task: () => void): { ref(): unknown }
}

interface Lookup {
  readonly result: Promise<LookupAddress[]>
  start(): void
  keepsAlive: boolean
}

interface Failure {
  readonly error: unknown
  readonly count: number
  readonly pausedUntilMs: number
}

export class LookupQueue {
  /** The running lookup and the waiting ones, in their order of arrival. */
  readonly #lookups = new Map<string, Lookup>()
  readonly #failures = new Map<string, Failure>()
  #isBusy = false
  #gap: { ref(): unknown } | undefined

  constructor(private readonly ports: QueuePorts) {}

  /**
   * Joins or queues a lookup. During the pause after a failure, it rejects with that failure. Without `keepsAlive`,
   * the process may end while the lookup waits for its turn.
   */
  lookUp(host: string, options: LookupOptions = {}, keepsAlive = false): Promise<LookupAddress[]> {
    const key = `${host} ${options.family ?? 0} ${options.hints ?? 0} ${options.verbatim}`
    const failure = this.#failures.get(key)
    if (failure !== undefined && this.ports.nowMs() < failure.pausedUntilMs)
      return Promise.reject(failure.error)
    const lookup = this.#lookups.get(key) ?? this.#add(key, host, options)
    lookup.keepsAlive ||= keepsAlive
    if (keepsAlive) this.#gap?.ref()
    if (!this.#isBusy) this.#startNext()
    return lookup.result
  }

  #add(key: string, host: string, options: LookupOptions): Lookup {
    let start!: () => void
    const result = new Promise<LookupAddress[]>((resolve) => {
      start = () => resolve(this.#run(key, host, options))
    })
    const lookup = { result, start, keepsAlive: false }
    this.#lookups.set(key, lookup)
    return lookup
  }

  /** Names that have failed go last, so that they delay the others as little as possible. */
  #startNext(): void {
    this.#gap = undefined
    let next: Lookup | undefined
    for (const [key, lookup] of this.#lookups) {
      const hasFailed = this.#failures.has(key)
      if (next === undefined || !hasFailed) next = lookup
      if (!hasFailed) break
    }
    this.#isBusy = next !== undefined
    next?.start()
  }

  async #run(key: string, host: string, options: LookupOptions): Promise<LookupAddress[]> {
    const { ports } = this
    const startedMs = ports.nowMs()
    try {
      const found = await ports.find(host, options)
      this.#failures.delete(key)
      return found
    } catch (error) {
      this.#pause(key, error, ports.nowMs() - startedMs)
      throw error
    } finally {
      this.#lookups.delete(key)
      if (this.#lookups.size === 0 || ports.nowMs() - startedMs < LOOKUP_LIMITS.slowMs) this.#startNext()
      else {
        this.#gap = ports.later(() => this.#startNext())
        if ([...this.#lookups.values()].some(({ keepsAlive }) => keepsAlive)) this.#gap.ref()
      }
    }
  }

  #pause(key: string, error: unknown, tookMs: number): void {
    const { pauseMinMs, pauseMaxMs, slowPauseMaxMs, promptAnswerMs, failuresMax } = LOOKUP_LIMITS
    const count = this.#failures.get(key)?.count ?? 0
    this.#failures.delete(key)
    // "No such name" is an answer, and the name of a starting service may exist a moment later.
    const isAnswer = (error as NodeJS.ErrnoException).code === 'ENOTFOUND'
    if (isAnswer && tookMs < promptAnswerMs) return
    const backoffMs = Math.min(pauseMaxMs, pauseMinMs * 2 ** count)
    const pausedUntilMs = this.ports.nowMs() + Math.max(backoffMs, Math.min(tookMs, slowPauseMaxMs))
    if (this.#failures.size >= failuresMax) this.#failures.delete(this.#failures.keys().next().value!)
    this.#failures.set(key, { error, count: count + 1, pausedUntilMs })
  }
}

export const nameLookups = processWide(
  'nameLookups',
  new LookupQueue({
    find: (host, options) => dns.lookup(host, { ...options, all: true }),
    nowMs: () => performance.now(),
    later: (task) => setTimeout(task, 2).unref(),
  }),
)

/** The `lookup` option of sockets and HTTP agents. */
export const queuedLookup: LookupFunction = (host, options, callback) => {
  nameLookups.lookUp(host, options, true).then(
    (all) => (options.all ? callback(null, all) : callback(null, all[0]!.address, all[0]!.family)),
    (error) => callback(error, []),
  )
}
