/**
 * The injectable clock of the I/O layer (the *shell* around the sans-IO core), and `OneTimer`, which drives a
 * state machine's next deadline. Tests and the simulator supply a virtual clock.
 */

/** Monotonic milliseconds and one-shot timers. */
export interface ShellClock {
  nowMs(): number
  /** `nowMs` without rounding, to time short computations. Virtual clocks and `systemClock` omit it. */
  preciseMs?(): number
  schedule(delayMs: number, task: () => void): { cancel(): void }
  /** Undefined for a virtual clock. */
  readonly loop?: EventLoop | undefined
}

export interface EventLoop {
  /** Runs a task after the next poll for I/O. */
  nextTurn(task: () => void): void
}

/** The real clock, in whole milliseconds, which the state machine requires. */
export const systemClock: ShellClock = {
  nowMs: () => Math.round(performance.now()),
  schedule: (delayMs, task) => {
    const timer = setTimeout(task, delayMs)
    return { cancel: () => clearTimeout(timer) }
  },
  loop: {
    nextTurn: (task) => void setImmediate(task),
  },
}

/** Node's timers overflow above this and fire at once. */
export const TIMER_DELAY_MAX_MS = 2 ** 31 - 1

/** A single timer that its owner re-arms for the earliest deadline. */
export class OneTimer {
  private timer: { cancel(): void } | undefined

  constructor(
    private readonly clock: ShellClock,
    private readonly onDue: () => void,
  ) {}

  arm(atMs: number | undefined): void {
    this.timer?.cancel()
    this.timer = undefined
    if (atMs === undefined) return
    const delayMs = Math.min(Math.max(0, atMs - this.clock.nowMs()), TIMER_DELAY_MAX_MS)
    this.timer = this.clock.schedule(delayMs, () => {
      this.timer = undefined
      this.onDue()
    })
  }
}
