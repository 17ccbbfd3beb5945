/**
 * Checks that a tombstone is pruned only after every running member that is not down knows of the removal.
 */
import type { Uid } from '../../../core/model/address.js'
import type { SimNode, Simulation } from '../simulation.js'
import { type Rule, type Step, Violation } from './rule.js'

export class PrunesOnlyKnownRemovals implements Rule {
  readonly name = 'forgetsTheKnown'
  /** The highest tombstone watermark that has been checked. */
  private floor: Uid = ''
  private readonly removed = new Map<SimNode, Set<Uid>>()

  constructor(private readonly sim: Simulation) {}

  step({ node, events }: Step): void {
    const removed = this.removed.get(node) ?? new Set<Uid>()
    this.removed.set(node, removed)
    for (const event of events) if (event.type === 'memberRemoved') removed.add(event.member.uid)
    const floor = node.machine.floor()
    if (floor <= this.floor) return
    this.floor = floor
    // Downed members do not count: their gossip is ignored.
    const heard = new Set(node.state.members.filter(({ status }) => status !== 'down').map(({ uid }) => uid))
    const forgotten = [...removed].filter((uid) => uid <= floor)
    const members = this.sim.running.filter(({ uid }) => heard.has(uid))
    for (const { nodeId, state } of members) {
      const stale = state.members.find(({ uid }) => forgotten.includes(uid))
      if (stale !== undefined)
        throw new Violation(
          this.name,
          `${node.nodeId} pruned the tombstone of ${stale.nodeId}, but ${nodeId} still lists it as a member`,
        )
    }
  }
}
