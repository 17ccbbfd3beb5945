/**
 * The virtual clock of a test cluster. It fast-forwards on request, and otherwise follows real time, so that
 * a plain `await` also completes. The event loop runs once after each timer, as with real timers.
 */
import { SkeinError } from '../../base/errors.js'
import { inNextTurn, realDelay } from '../../base/time/unfaked.js'
import { type Clock, type Timer, VirtualClock } from '../../base/time/virtual-clock.js'

/** A fixed step: a busy machine slows virtual time down, and does not cause virtual timeouts. */
const REAL_TIME_STEP_MS = 1

/** The most virtual time in one turn of the event loop. A save takes several turns, however few timers there are. */
const TURN_MAX_MS = 100

/** A pending request to advance the clock. */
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
  /** The real delay keeps the process alive while something is scheduled, as the timers of real nodes do. */
  #isInRealDelay = false

  nowMs(): number {
    return this.#clock.nowMs()
  }

  schedule(delayMs: number, run: () => void): Timer {
    const timer = this.#clock.schedule(delayMs, run)
    this.#followRealTime()
    return timer
  }

  /** Fast-forwards until `isReached` (true) or for `forMs` (false). Concurrent calls share the clock. */
  race(forMs: number, isReached: () => boolean = never): Promise<boolean> {
    if (this.#isStopped) return Promise.reject(disposedError())
    return new Promise((resolve, reject) => {
      this.#addGoal({ untilMs: this.nowMs() + forMs, isReached, resolve, reject })
    })
  }

  /** Fast-forwards until the promise settles (true) or for `forMs` (false). */
  raceFor(promise: PromiseLike<unknown>, forMs: number): Promise<boolean> {
    let isSettled = false
    const settle = (): void => {
      isSettled = true
    }
    promise.then(settle, settle)
    return this.race(forMs, () => isSettled)
  }

  /** Stops all timers permanently. */
  stop(): void {
    this.#isStopped = true
    for (const goal of this.#goals) goal.reject(disposedError())
    this.#goals.clear()
  }

  #addGoal(goal: Goal): void {
    this.#goals.add(goal)
    if (this.#isRunning) return
    this.#isRunning = true
    inNextTurn(this.#turn)
  }

  #followRealTime(): void {
    if (this.#isRunning || this.#isStopped || this.#isInRealDelay) return
    this.#isInRealDelay = true
    void realDelay(REAL_TIME_STEP_MS).then(() => {
      this.#isInRealDelay = false
      if (this.#isRunning || this.#isStopped) return
      this.#addGoal({
        untilMs: this.nowMs() + REAL_TIME_STEP_MS,
        isReached: never,
        resolve: () => {},
        reject: () => {},
      })
    })
  }

  /** A timer's error becomes an uncaught exception, and the clock keeps running. */
  readonly #turn = (): void => {
    try {
      // Resume waiting callers before the clock advances.
      if (!this.#settleReachedGoals()) this.#step()
    } finally {
      this.#isRunning = this.#goals.size > 0
      if (this.#isRunning) inNextTurn(this.#turn)
      else if (this.#clock.nextEventMs() !== undefined) this.#followRealTime()
    }
  }

  #settleReachedGoals(): boolean {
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

  /** Runs the next timer, or expires the earliest goal if that comes first. */
  #step(): void {
    let first: Goal | undefined
    for (const goal of this.#goals) if (first === undefined || goal.untilMs < first.untilMs) first = goal
    if (first === undefined) return
    const limitMs = this.nowMs() + TURN_MAX_MS
    if (limitMs < Math.min(first.untilMs, this.#clock.nextEventMs() ?? 0))
      return void this.#clock.runTo(limitMs)
    if (this.#clock.step(first.untilMs)) return
    this.#clock.runTo(first.untilMs)
    this.#goals.delete(first)
    first.resolve(false)
  }
}

export function disposedError(): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_CLOSED',
    'the test cluster is closed: await its methods before the test ends',
  )
}
