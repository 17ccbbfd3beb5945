/**
 * Whoever runs a cluster under `manual()`: sees what one node of it shows, and marks as down what has been out of reach there for long. Of anything that
 * this node does not know the operator knows nothing either.
 */
import type { Uid } from '../../core/model/address.js'
import type { SimNode, Simulation } from './simulation.js'

const LOOKS_EVERY_MS = 5000
const PATIENCE_MS = 15_000

export class Operator {
  private readonly missingSince = new Map<SimNode, Map<Uid, number>>()

  constructor(private readonly sim: Simulation) {}

  start(): void {
    for (const node of this.sim.running) this.look(node)
    this.sim.clock.schedule(LOOKS_EVERY_MS, () => this.start())
  }

  private look(node: SimNode): void {
    const { nowMs } = this.sim
    const before = this.missingSince.get(node)
    const missing = new Map(node.state.unreachable.map(({ uid }) => [uid, before?.get(uid) ?? nowMs]))
    this.missingSince.set(node, missing)
    for (const [uid, sinceMs] of missing)
      if (nowMs >= sinceMs + PATIENCE_MS) this.sim.command(node, { type: 'down', uid })
  }
}
