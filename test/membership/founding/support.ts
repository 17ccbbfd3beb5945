/** Helpers for tests that start whole nodes in virtual time. Node `n` listens on port 7000 + n. */

import type { SimNode, Simulation } from '../../../src/lab/sim/simulation.js'
import type { LastMember, MachineSettings } from '../../../src/membership/model/settings.js'

export const at = (n: number) => ({ host: '10.0.0.1', port: 7000 + n })
export const numbers = (count: number) => Array.from({ length: count }, (_, n) => n)
export const remembered = (count: number): LastMember[] =>
  numbers(count).map((n) => ({ nodeId: `n${n}`, address: at(n) }))

export function start(sim: Simulation, n: number, settings: Partial<MachineSettings> = {}): SimNode {
  return sim.start({ nodeId: `n${n}`, ...at(n), settings })
}

/** Drops all traffic to and from these addresses. */
export function silence(sim: Simulation, ...nodes: readonly number[]): void {
  for (const n of nodes) sim.network.cut(at(n), 'any')
}

/** Each founding so far, as nodeId and rounded second. */
export function foundings(sim: Simulation): readonly string[] {
  return sim.nodes.flatMap(({ nodeId, events }) =>
    events
      .filter(({ event }) => event.type === 'clusterFounded')
      .map(({ atMs }) => `${nodeId} at ${Math.round(atMs / 1000)} s`),
  )
}
