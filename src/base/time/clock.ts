/**
 * The injectable clock of the I/O layer (the *shell* around the sans-IO core), and `OneTimer`, which drives a
 * state machine's next deadline. Tests and the simulator supply a virtual clock.
 */

import { performance as nodePerformance } from 'node:perf_hooks'
import { afterMicrotasks } from './microtasks.js'

interface Timer {
  cancel(): void
  /** Starts the same delay again, which is cheaper than a new timer. */
  repeat?(): void
}

/** Monotonic milliseconds and one-shot timers. */
export interface ShellClock {
  nowMs(): number
  /** `nowMs` without rounding, to time short computations. Virtual clocks and `systemClock` omit it. */
  preciseMs?(): number
  schedule(delayMs: number, task: () => void): Timer
  /** Undefined for a virtual clock. */
  readonly loop?: EventLoop | undefined
}

export interface EventLoop {
  /** Runs a task after the next poll for I/O. */
  nextTurn(task: () => void): void
  /** A simulated loop omits the rest. */
  readonly afterMicrotasks?: (task: () => void, isDone?: () => boolean) => void
  /** The total time that the loop has slept. */
  readonly idleMs?: () => number
  /** How much sooner than `nowMs` expects a timer may fire. */
  readonly timersEarlyMs?: number
}

/** Other runtimes and fake timers may lack it. */
const { nodeTiming } = performance as { nodeTiming?: { idleTime: number } }

function timerOf(timer: NodeJS.Timeout): Timer {
  const cancel = () => clearTimeout(timer)
  // Only Node's own timers have this field. The `refresh` of a mock may do nothing.
  return Object.hasOwn(timer, '_onTimeout') ? { cancel, repeat: () => timer.refresh() } : { cancel }
}

/** Node's own `performance.now`, which fake timers replace. */
export const nodeNow = (Object.getPrototypeOf(nodePerformance) as typeof nodePerformance).now

let unslewedMs: (() => number) | undefined

/**
 * Gives `systemClock` the addon's clock, which must continue from `performance.now()`. Safety: an NTP daemon may
 * *slew* Node's clock and timers, which changes their rate by up to `SLEW_MAX`. Leases tolerate only 2%.
 */
export function useUnslewedClock(nowMs: () => number): void {
  unslewedMs = nowMs
}

/** The default `maxslewrate` of chrony. */
const SLEW_MAX = 1 / 12

/** By how much a slew can change the rate of this clock. */
export const slewOf = (clock: ShellClock): number =>
  clock.loop === systemClock.loop && !unslewedMs ? SLEW_MAX : 0

/** A slew delays a timer of this length by at most 23 ms. */
const SHORT_TIMER_MS = 250

/** The real clock, in whole milliseconds, which the state machine requires. */
export const systemClock: ShellClock = {
  nowMs: () => Math.round(unslewedMs && performance.now === nodeNow ? unslewedMs() : performance.now()),
  schedule: (delayMs, task) => timerOf(setTimeout(task, delayMs)),
  loop: {
    nextTurn: (task) => void setImmediate(task),
    afterMicrotasks,
    idleMs: () => nodeTiming?.idleTime ?? 0,
    timersEarlyMs: 1,
  },
}

/** Like `systemClock`, but its timers do not keep the process alive. */
export const backgroundClock: ShellClock = {
  ...systemClock,
  schedule: (delayMs, task) => {
    const timer = setTimeout(task, delayMs)
    // The fake timers of a test may be numbers.
    timer.unref?.()
    return timerOf(timer)
  },
}

/** Node's timers overflow above this and fire at once. */
export const TIMER_DELAY_MAX_MS = 2 ** 31 - 1

/** A single timer that its owner re-arms for the earliest deadline. */
export class OneTimer {
  private timer: Timer | undefined
  private delayMs = 0
  /** The timer whose callback is running. */
  private fired: Timer | undefined

  constructor(
    private readonly clock: ShellClock,
    private readonly onDue: () => void,
  ) {}

  arm(atMs: number | undefined): void {
    this.timer?.cancel()
    this.timer = undefined
    if (atMs === undefined) return
    const delayMs = Math.min(Math.max(0, atMs - this.clock.nowMs()), TIMER_DELAY_MAX_MS)
    const { fired } = this
    this.fired = undefined
    // A slewed timer would end a lease late, or look like a pause. So a long wait ends with a short timer.
    if (delayMs > SHORT_TIMER_MS && this.clock.loop === systemClock.loop) {
      this.timer = this.clock.schedule(Math.floor(delayMs * (1 - SLEW_MAX)), () => this.arm(atMs))
      return
    }
    if (fired?.repeat !== undefined && delayMs === this.delayMs) {
      this.timer = fired
      return fired.repeat()
    }
    this.delayMs = delayMs
    this.timer = this.clock.schedule(delayMs, () => {
      this.fired = this.timer
      this.timer = undefined
      this.onDue()
      this.fired = undefined
    })
  }
}
