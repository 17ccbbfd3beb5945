/**
 * A simulated operator for `manual()`. It polls each node, and downs the members that have been unreachable
 * there for 15 s. It has no access to the ground truth.
 */
import type { Uid } from '../../base/address.js'
import type { SimNode, Simulation } from './simulation.js'

const POLL_MS = 5000
const DOWN_AFTER_MS = 15_000

export class Operator {
  private readonly missingSince = new Map<SimNode, Map<Uid, number>>()

  constructor(private readonly sim: Simulation) {}

  start(): void {
    for (const node of this.sim.running) this.poll(node)
    this.sim.clock.schedule(POLL_MS, () => this.start())
  }

  private poll(node: SimNode): void {
    const { nowMs } = this.sim
    const before = this.missingSince.get(node)
    const missing = new Map(node.state.unreachable.map(({ uid }) => [uid, before?.get(uid) ?? nowMs]))
    this.missingSince.set(node, missing)
    for (const [uid, sinceMs] of missing)
      if (nowMs >= sinceMs + DOWN_AFTER_MS) this.sim.command(node, { type: 'down', uid })
  }
}
