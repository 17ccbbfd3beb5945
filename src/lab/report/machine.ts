/** Describes the machine on which results were measured. */
import { cpus, loadavg, release, totalmem } from 'node:os'

export interface MachineDescription {
  readonly cpu: string
  readonly cores: number
  readonly memoryGiB: number
  readonly kernel: string
  readonly node: string
  /** The one-minute load average. */
  readonly load: number
}

export function describeMachine(): MachineDescription {
  const processors = cpus()
  return {
    cpu: processors[0]?.model ?? 'unknown',
    cores: processors.length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: release(),
    node: process.version,
    load: Number(loadavg()[0]!.toFixed(2)),
  }
}

export function machineText({ cpu, cores, memoryGiB, kernel, node, load }: MachineDescription): string {
  return `${cores} cores of ${cpu}, ${memoryGiB} GiB, kernel ${kernel}, Node.js ${node}, load ${load} at the start`
}
