/**
 * Injectable clocks. `VirtualClock` is a deterministic event queue, ordered by time and then by insertion.
 * `RealClock` uses the system's monotonic clock.
 */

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
/** Cancelled timers are removed lazily, or swept once there are this many and they are the majority. */
const CANCELLED_SWEEP_MIN = 1024

class VirtualTimer implements Timer {
  run: (() => void) | undefined

  constructor(
    readonly atMs: number,
    readonly order: number,
    run: () => void,
    private readonly clock: VirtualClock,
  ) {
    this.run = run
  }

  cancel(): void {
    if (this.run === undefined) return
    this.run = undefined
    this.clock.noteCancelled()
  }
}

/** Orders by time, then by insertion. */
function isBefore(a: VirtualTimer, b: VirtualTimer): boolean {
  return a.atMs < b.atMs || (a.atMs === b.atMs && a.order < b.order)
}

/** A clock that advances only when it is run. A timer's error propagates to the caller. */
export class VirtualClock implements Clock {
  private now: number
  private order = 0
  private heap: VirtualTimer[] = []
  private cancelled = 0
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
    const timer = new VirtualTimer(this.now + Math.max(0, delayMs), this.order, run, this)
    this.order += 1
    this.siftUp(timer, this.heap.length)
    return timer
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
    this.dropCancelledTop()
    return this.heap[0]?.atMs
  }

  /** Called only by `VirtualTimer`. */
  noteCancelled(): void {
    this.cancelled += 1
    if (this.cancelled >= CANCELLED_SWEEP_MIN && this.cancelled * 2 > this.heap.length) this.sweep()
  }

  /** Runs the first event if it is due by `untilMs`; returns whether one was. */
  step(untilMs: number): boolean {
    this.dropCancelledTop()
    const first = this.heap[0]
    if (first === undefined || first.atMs > untilMs) return false
    this.removeTop()
    this.countEvent(first.atMs)
    const run = first.run!
    first.run = undefined
    run()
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

  private dropCancelledTop(): void {
    while (this.heap.length > 0 && this.heap[0]!.run === undefined) {
      this.removeTop()
      this.cancelled -= 1
    }
  }

  private removeTop(): void {
    const last = this.heap.pop()!
    if (this.heap.length > 0) this.siftDown(last, 0)
  }

  private sweep(): void {
    const alive = this.heap.filter((timer) => timer.run !== undefined)
    this.heap = []
    this.cancelled = 0
    for (const timer of alive) this.siftUp(timer, this.heap.length)
  }

  private siftUp(timer: VirtualTimer, from: number): void {
    const heap = this.heap
    let at = from
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (!isBefore(timer, heap[parent]!)) break
      heap[at] = heap[parent]!
      at = parent
    }
    heap[at] = timer
  }

  private siftDown(timer: VirtualTimer, from: number): void {
    const heap = this.heap
    const length = heap.length
    let at = from
    for (;;) {
      let child = 2 * at + 1
      if (child >= length) break
      if (child + 1 < length && isBefore(heap[child + 1]!, heap[child]!)) child += 1
      if (!isBefore(heap[child]!, timer)) break
      heap[at] = heap[child]!
      at = child
    }
    heap[at] = timer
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
