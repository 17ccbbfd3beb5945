/** Several hosts may be one machine, as network namespaces and containers are: each of them then tells of the same cores. */
import { readFileSync } from 'node:fs'
import { cpus, hostname } from 'node:os'
import type { Capacity } from '../capacity.js'

/** The machine below a host. */
export interface Hardware {
  /** The same for all hosts on it. */
  readonly id: string
  /** All that it has; a host may be kept to fewer. */
  readonly cores: number
}

export function hardwareHere(): Hardware {
  return { id: kernelId(), cores: cpus().length }
}

/** One for each machine, with the cores that its hosts can use together. */
export function byMachine(
  hosts: readonly { readonly capacity: Capacity; readonly hardware: Hardware }[],
): readonly Capacity[] {
  const machines = new Map<string, Capacity>()
  for (const { capacity, hardware } of hosts) {
    const own = capacity.cores ?? 1
    const together = own + (machines.get(hardware.id)?.cores ?? 0)
    // Some systems list no processors.
    machines.set(hardware.id, { ...capacity, cores: Math.min(together, Math.max(own, hardware.cores)) })
  }
  return [...machines.values()]
}

/** Containers have names of their own, and one kernel. */
function kernelId(): string {
  try {
    return readFileSync('/proc/sys/kernel/random/boot_id', 'utf8').trim()
  } catch {
    return hostname()
  }
}
