/**
 * Decides when a balanced address is sampled. A *search* takes rounds of several samples in quick succession. Between
 * searches, single samples follow each other slowly. Slow handshakes stretch both, which relieves a busy service,
 * unless the router has no instance.
 */
import { Deadline } from '../../base/time/deadlines.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { SAMPLE_LIMITS as LIMITS } from './limits.js'

export interface SchedulePorts {
  readonly plane: Pick<MessagingEndpoint['plane'], 'nowMs' | 'set' | 'clear'>
  random(): number
  /** True if calls have no instance to go to. */
  isUrgent(): boolean
  /** The time between the samples outside a search. Infinite if none is needed. */
  pauseMs(): number
  /** Starts a sample. It calls `onEnd` before it acts on the result. */
  sample(onEnd: (isAnswered: boolean) => void): void
}

export class SampleSchedule {
  readonly #next = new Deadline(() => this.#startRound())
  /** The samples that the search has yet to start. */
  #owed = 0
  #running = 0
  #rounds = 0
  /** The round that `awaitRound` has asked for, until all of its samples have ended. */
  #awaited: { readonly round: number; running: number } | undefined
  #roundAtMs = Number.NEGATIVE_INFINITY
  #jitter = 1
  #answeredAtMs = Number.NEGATIVE_INFINITY
  /** The durations of the last two samples. The shorter one counts, so that a single slow instance does not. */
  #tookMs: [number, number] = [0, 0]
  #isStopped = false

  constructor(private readonly ports: SchedulePorts) {}

  get isAwaited(): boolean {
    return this.#awaited !== undefined
  }

  /** Continues the search for at least this many samples. */
  search(samples: number): void {
    this.#owed = Math.max(this.#owed, samples)
    this.plan()
  }

  /** Sets `isAwaited` until the next round has ended. */
  awaitRound(): void {
    this.#awaited = { round: this.#rounds + 1, running: 0 }
    this.search(LIMITS.roundSamples)
  }

  /** Call it when `pauseMs` may have changed. */
  plan(): void {
    const { plane, pauseMs, isUrgent } = this.ports
    const tookMs = isUrgent() ? 0 : Math.min(...this.#tookMs)
    const stretched = (ms: number, factor: number) =>
      Math.max(ms, Math.min(factor * tookMs, LIMITS.stretchedMaxMs))
    const delayMs =
      this.#owed > 0
        ? stretched(LIMITS.roundMs, LIMITS.searchStretch)
        : stretched(pauseMs(), LIMITS.pauseStretch) * this.#jitter
    if (this.#isStopped || this.#running >= LIMITS.roundSamples || !Number.isFinite(delayMs))
      plane.clear(this.#next)
    else plane.set(this.#next, Math.max(plane.nowMs(), this.#roundAtMs + delayMs))
  }

  stop(): void {
    this.#isStopped = true
    this.plan()
  }

  #startRound(): void {
    const { plane, random, sample } = this.ports
    const startedMs = plane.nowMs()
    const count = Math.min(Math.max(this.#owed, 1), LIMITS.roundSamples - this.#running)
    const awaited = this.#awaited?.round === ++this.#rounds ? this.#awaited : undefined
    if (awaited !== undefined) awaited.running = count
    this.#roundAtMs = startedMs
    // Callers in step could each meet the same instance of a balancer that takes turns.
    this.#jitter = 1 + random() / 2
    this.#owed = Math.max(0, this.#owed - count)
    this.#running += count
    for (let started = 0; started < count; started++)
      sample((isAnswered) => {
        if (awaited !== undefined && --awaited.running === 0 && awaited === this.#awaited)
          this.#awaited = undefined
        this.#onEnd(startedMs, isAnswered)
      })
    this.plan()
  }

  #onEnd(startedMs: number, isAnswered: boolean): void {
    const nowMs = this.ports.plane.nowMs()
    this.#running -= 1
    if (isAnswered) this.#answeredAtMs = nowMs
    // A timeout beside answers shows a lost instance, not a busy service.
    if (isAnswered || this.#answeredAtMs < startedMs) this.#tookMs = [this.#tookMs[1], nowMs - startedMs]
    this.plan()
  }
}
