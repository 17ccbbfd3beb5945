// Reads another process's CPU time from /proc.
import { readFileSync } from 'node:fs'

/** In µs, for all threads, with a resolution of 10 ms. `fields` starts at the third field of `stat`. */
export function cpuUsOf(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1].split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10_000
}
