/**
 * Checks that a tombstone is pruned only after every running member that is not down knows of the removal. A
 * node prunes the tombstones of all uids up to its watermark, `machine.floor()`.
 */
import type { Uid } from '../../../base/address.js'
import type { SimNode, Simulation } from '../simulation.js'
import { type Rule, type Step, Violation } from './rule.js'

export class PrunesOnlyKnownRemovals implements Rule {
  readonly name = 'forgetsTheKnown'
  /** The highest tombstone watermark that has been checked. */
  private checkedWatermark: Uid = ''
  private readonly removed = new Map<SimNode, Set<Uid>>()

  constructor(private readonly sim: Simulation) {}

  step({ node, events }: Step): void {
    const removed = this.removed.get(node) ?? new Set<Uid>()
    this.removed.set(node, removed)
    for (const event of events) if (event.type === 'memberRemoved') removed.add(event.member.uid)
    const watermark = node.machine.floor()
    if (watermark <= this.checkedWatermark) return
    this.checkedWatermark = watermark
    // Downed members do not count: their gossip is ignored.
    const notDown = new Set(
      node.state.members.filter(({ status }) => status !== 'down').map(({ uid }) => uid),
    )
    const pruned = [...removed].filter((uid) => uid <= watermark)
    const members = this.sim.running.filter(({ uid }) => notDown.has(uid))
    for (const { nodeId, state } of members) {
      const stale = state.members.find(({ uid }) => pruned.includes(uid))
      if (stale !== undefined)
        throw new Violation(
          this.name,
          `${node.nodeId} pruned the tombstone of ${stale.nodeId}, but ${nodeId} still lists it as a member`,
        )
    }
  }
}
