// CPU of a process that cannot be asked for it.
import { readFileSync } from 'node:fs'

/** All its threads, in the kernel's ticks of 10 ms; the fields after the name begin with the third. */
export function cpuUsOf(pid) {
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ')[1].split(' ')
  return (Number(fields[11]) + Number(fields[12])) * 10_000
}
