/**
 * Injectable clocks. `VirtualClock` is a deterministic event queue, ordered by time and then by insertion.
 * `RealClock` uses the system's monotonic clock.
 */
import { Deadline, DeadlineHeap } from './deadlines.js'

export interface Timer {
  /** Has no effect if the timer has already fired. */
  cancel(): void
}

export interface Clock {
  /** Monotonic milliseconds from an arbitrary origin. */
  nowMs(): number
  /** Calls `run` once, `delayMs` from now; a negative delay counts as 0. */
  schedule(delayMs: number, run: () => void): Timer
}

/** More events than this at one instant indicate an infinite loop. */
const EVENTS_PER_INSTANT_MAX = 5_000_000

/** A clock that advances only when it is run. A timer's error propagates to the caller. */
export class VirtualClock implements Clock {
  private now: number
  private readonly timers = new DeadlineHeap()
  private eventsThisInstant = 0
  private events = 0

  constructor(startMs = 0) {
    this.now = startMs
  }

  nowMs(): number {
    return this.now
  }

  /** Timers run so far. */
  get eventCount(): number {
    return this.events
  }

  schedule(delayMs: number, run: () => void): Timer {
    const deadline = new Deadline(run)
    this.timers.set(deadline, this.now + Math.max(0, delayMs))
    return { cancel: () => this.timers.clear(deadline) }
  }

  /** Runs everything due within `ms` from now, and leaves the clock there. */
  runFor(ms: number): void {
    this.runTo(this.now + ms)
  }

  /** Runs everything due by `untilMs`, and leaves the clock there. */
  runTo(untilMs: number): void {
    while (this.step(untilMs)) {}
    this.now = Math.max(this.now, untilMs)
  }

  /**
   * Runs for at most `maxMs`, and stops as soon as `predicate` is true. It is evaluated before the first
   * event and after each one. Returns its last result.
   */
  runUntil(predicate: () => boolean, maxMs: number): boolean {
    const untilMs = this.now + maxMs
    while (!predicate()) {
      if (!this.step(untilMs)) {
        this.now = Math.max(this.now, untilMs)
        return predicate()
      }
    }
    return true
  }

  /** Time of the next event; undefined when nothing is scheduled. */
  nextEventMs(): number | undefined {
    return this.timers.size === 0 ? undefined : this.timers.firstMs
  }

  /** Runs the first event if it is due by `untilMs`; returns whether one was. */
  step(untilMs: number): boolean {
    const atMs = this.timers.firstMs
    const first = this.timers.popDue(untilMs)
    if (first === undefined) return false
    this.countEvent(atMs)
    first.run()
    return true
  }

  private countEvent(atMs: number): void {
    this.eventsThisInstant = atMs > this.now ? 1 : this.eventsThisInstant + 1
    if (this.eventsThisInstant > EVENTS_PER_INSTANT_MAX) {
      throw new Error(`virtual time is stuck at ${atMs} ms: ${EVENTS_PER_INSTANT_MAX} events at one instant`)
    }
    this.events += 1
    this.now = atMs
  }
}

/** The machine's monotonic clock; its timers keep the process alive. */
export class RealClock implements Clock {
  nowMs(): number {
    return performance.now()
  }

  schedule(delayMs: number, run: () => void): Timer {
    const handle = setTimeout(run, Math.max(0, delayMs))
    return { cancel: () => clearTimeout(handle) }
  }
}
