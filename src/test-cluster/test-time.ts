/**
 * The time of a test cluster: a virtual clock that races while somebody advances it, and else goes at the pace of real time, so that a plain
 * `await` ends too. After each of its timers the event loop turns once, as it does after a real one.
 */
// Taken from the module, since fake timers of test runners replace the globals.
import { clearTimeout, setImmediate, setTimeout } from 'node:timers'
import { SkeinError } from '../errors.js'
import { type Clock, type Timer, VirtualClock } from '../time/virtual-clock.js'

/** A busy machine makes the steps rarer, not longer: no virtual timeout ends because the process stood still. */
const PACE_MS = 1

/** How far somebody wants the clock to go. */
interface Goal {
  readonly untilMs: number
  readonly isReached: () => boolean
  readonly resolve: (isReached: boolean) => void
  readonly reject: (error: unknown) => void
}

const never = (): boolean => false

export class TestTime implements Clock {
  readonly #clock = new VirtualClock()
  readonly #goals = new Set<Goal>()
  #isRunning = false
  #isStopped = false
  /** Keeps the process alive while something is scheduled, as the timers of real nodes do. */
  #pace: NodeJS.Timeout | undefined

  nowMs(): number {
    return this.#clock.nowMs()
  }

  schedule(delayMs: number, run: () => void): Timer {
    const timer = this.#clock.schedule(delayMs, run)
    this.#keepPace()
    return timer
  }

  /** Races until `isReached`, for `forMs` at most, and resolves with whether it was. Several calls at once share the time. */
  race(forMs: number, isReached: () => boolean = never): Promise<boolean> {
    if (this.#isStopped) return Promise.reject(disposedError())
    return new Promise((resolve, reject) => {
      this.#add({ untilMs: this.nowMs() + forMs, isReached, resolve, reject })
    })
  }

  /** Races until the promise has settled, for `forMs` at most, and resolves with whether it has. */
  raceFor(promise: PromiseLike<unknown>, forMs: number): Promise<boolean> {
    let isSettled = false
    const settle = (): void => {
      isSettled = true
    }
    promise.then(settle, settle)
    return this.race(forMs, () => isSettled)
  }

  /** No timer runs from now on. */
  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#pace)
    for (const goal of this.#goals) goal.reject(disposedError())
    this.#goals.clear()
  }

  #add(goal: Goal): void {
    this.#goals.add(goal)
    if (this.#isRunning) return
    this.#isRunning = true
    setImmediate(this.#turn)
  }

  #keepPace(): void {
    if (this.#isRunning || this.#isStopped || this.#pace !== undefined) return
    this.#pace = setTimeout(() => {
      this.#pace = undefined
      if (this.#isRunning) return
      this.#add({ untilMs: this.nowMs() + PACE_MS, isReached: never, resolve: () => {}, reject: () => {} })
    }, PACE_MS)
  }

  /** What a timer throws is uncaught, as with a real one, and time goes on. */
  readonly #turn = (): void => {
    try {
      // Whoever has waited goes on before the clock does.
      if (!this.#endReached()) this.#step()
    } finally {
      this.#isRunning = this.#goals.size > 0
      if (this.#isRunning) setImmediate(this.#turn)
      else if (this.#clock.nextEventMs() !== undefined) this.#keepPace()
    }
  }

  #endReached(): boolean {
    const before = this.#goals.size
    for (const goal of this.#goals) {
      try {
        if (!goal.isReached()) continue
        goal.resolve(true)
      } catch (error) {
        goal.reject(error)
      }
      this.#goals.delete(goal)
    }
    return this.#goals.size < before
  }

  /** Runs the next timer, or else ends the goal that comes before it. */
  #step(): void {
    let first: Goal | undefined
    for (const goal of this.#goals) if (first === undefined || goal.untilMs < first.untilMs) first = goal
    if (first === undefined || this.#clock.step(first.untilMs)) return
    this.#clock.runTo(first.untilMs)
    this.#goals.delete(first)
    first.resolve(false)
  }
}

export function disposedError(): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_CLOSED',
    'the test cluster is closed, and its time stands still: await what you ask of it before the test ends',
  )
}
