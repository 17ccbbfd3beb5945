/**
 * Cluster time is the time on the nodes' clocks. Dilation makes it pass more slowly than real time. The process
 * that runs `skein load` stays in real time, and uses this clock for everything that concerns the nodes.
 */
import type { ShellClock } from '../../../base/time/clock.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import { LOAD_BOUNDS } from '../bounds.js'

/** Keeps a stretched timeout below the overflow of timers. */
const WAIT_MAX_MS = 3 * LOAD_BOUNDS.secondsMax * 1000

/** The bounds of the factor. They are equal unless the user has asked for `auto`. */
export interface Dilation {
  readonly min: number
  readonly max: number
}

/** From the real time `sinceMs` on, cluster time passes `factor` times more slowly. It was `behindMs` behind then. */
export interface ClockRate {
  readonly sinceMs: number
  readonly behindMs: number
  readonly factor: number
}

export interface Elapsed {
  readonly clusterMs: number
  readonly realMs: number
}

export class ClusterTime implements ShellClock {
  rate: ClockRate

  constructor(readonly dilation: Dilation = { min: 1, max: 1 }) {
    this.rate = { sinceMs: sharedClockMs(), behindMs: 0, factor: dilation.max }
  }

  /** What `sharedClockMs` returns in a node process on this machine. */
  nowMs(realMs = sharedClockMs()): number {
    const { sinceMs, behindMs, factor } = this.rate
    return sinceMs - behindMs + (realMs - sinceMs) / factor
  }

  setFactor(factor: number): void {
    const sinceMs = sharedClockMs()
    this.rate = { sinceMs, behindMs: sinceMs - this.nowMs(sinceMs), factor }
  }

  schedule(delayMs: number, task: () => void): { cancel(): void } {
    const dueMs = this.nowMs() + delayMs
    // The factor may change meanwhile, so wait for the shortest possible time and look again.
    const arm = () =>
      setTimeout(check, Math.min(Math.max(0, dueMs - this.nowMs()) * this.dilation.min, WAIT_MAX_MS))
    const check = (): void => {
      if (this.nowMs() >= dueMs) task()
      else timer = arm()
    }
    let timer = arm()
    return { cancel: () => clearTimeout(timer) }
  }

  /** The longest real time that a duration can take. */
  longestRealMs(clusterMs: number): number {
    return Math.min(clusterMs * this.dilation.max, WAIT_MAX_MS)
  }

  /** Returns a function that tells the time since this call on both clocks. */
  stopwatch(): () => Elapsed {
    const startMs = sharedClockMs()
    const clusterStartMs = this.nowMs(startMs)
    return () => {
      const endMs = sharedClockMs()
      return { clusterMs: this.nowMs(endMs) - clusterStartMs, realMs: endMs - startMs }
    }
  }
}
