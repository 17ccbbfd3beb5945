/** Times that the processes of one machine can compare, also when somebody sets the clock, and after a restart. */
import { readFileSync } from 'node:fs'

export interface Moment {
  /** Since the machine started. */
  readonly monotonicMs: number
  readonly wallMs: number
  /** Differs after a restart, and on another machine; empty where the system has none. */
  readonly boot: string
}

export interface MachineClock {
  now(): Moment
  /** A moment that any process wrote down, in the monotonic time of this one. */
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

function bootId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return ''
  }
}
