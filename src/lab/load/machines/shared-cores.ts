/** Counts cores once when several hosts, such as containers or network namespaces, share a machine. */

import { cpus, hostname } from 'node:os'
import { bootId } from '../../../base/platform/host-clock.js'
import type { Capacity } from '../capacity.js'

/** The machine on which a host runs. */
export interface Hardware {
  /** Equal for all hosts on the machine. */
  readonly id: string
  /** All cores of the machine. A host may be restricted to fewer. */
  readonly cores: number
}

export function hardwareHere(): Hardware {
  return { id: kernelId(), cores: cpus().length }
}

/** Returns one capacity per machine, with the cores that its hosts can use together. */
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

/** Identifies the kernel, which containers share although their host names differ. */
function kernelId(): string {
  return bootId() || hostname()
}
