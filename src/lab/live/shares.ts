/** Distributes nodes over processes. */
import { availableParallelism } from 'node:os'

/** Returns the node count of each process. The default is one process per core. */
export function shares(nodes: number, processes: number = availableParallelism()): number[] {
  const count = Math.min(processes, nodes)
  return Array.from({ length: count }, (_, i) => Math.floor((nodes + i) / count))
}
