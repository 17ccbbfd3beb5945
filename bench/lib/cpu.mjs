// Reads another process's CPU time from /proc.
import { readdirSync, readFileSync } from 'node:fs'

/** In µs, for all threads, with a resolution of 10 ms. `fields` starts at the third field of `stat`. */
export function cpuUsOf(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1].split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10_000
}

/** In µs, from the scheduler's own count. It omits threads that have ended. */
export function exactCpuUsOf(pid) {
  const nanosOf = (thread) =>
    Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, 'latin1'), 10)
  return readdirSync(`/proc/${pid}/task`).reduce((sum, thread) => sum + nanosOf(thread), 0) / 1000
}
