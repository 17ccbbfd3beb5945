/**
 * Timestamps that the processes of one host can compare, across process restarts and changes of the wall
 * clock.
 */
import { readFileSync } from 'node:fs'

export interface Moment {
  /** Milliseconds since the host booted. */
  readonly monotonicMs: number
  readonly wallMs: number
  /** Identifies the host and its current boot. Empty if the system has no boot id. */
  readonly boot: string
}

export interface MachineClock {
  now(): Moment
  /** Converts any process's timestamp to local monotonic time. Across boots it relies on the wall clock. */
  translate(moment: Moment): number
}

export function machineClock(boot: string = bootId()): MachineClock {
  const now = (): Moment => ({
    monotonicMs: Number(process.hrtime.bigint() / 1_000_000n),
    wallMs: Date.now(),
    boot,
  })
  return {
    now,
    translate: (moment) => {
      if (boot !== '' && moment.boot === boot) return moment.monotonicMs
      const here = now()
      return here.monotonicMs - (here.wallMs - moment.wallMs)
    },
  }
}

export function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return ''
  }
}
