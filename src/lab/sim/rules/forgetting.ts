/** What was removed is forgotten only when nobody takes it for a member any more. */
import type { Uid } from '../../../core/model/address.js'
import type { SimNode, Simulation } from '../simulation.js'
import { type Rule, type Step, Violation } from './rule.js'

/** Whoever raises the floor over a tombstone lets everybody forget it: until then every member has to know of the removal. */
export class ForgetsTheKnown implements Rule {
  readonly name = 'forgetsTheKnown'
  /** Up to here all have been checked, whoever passes it on. */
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
    // Whoever is down here may live on in a cluster of its own, and is not heard any more.
    const heard = new Set(node.state.members.filter(({ status }) => status !== 'down').map(({ uid }) => uid))
    const forgotten = [...removed].filter((uid) => uid <= floor)
    const members = this.sim.running.filter(({ uid }) => heard.has(uid))
    for (const { nodeId, state } of members) {
      const stale = state.members.find(({ uid }) => forgotten.includes(uid))
      if (stale !== undefined)
        throw new Violation(
          this.name,
          `${node.nodeId} has the removal of ${stale.nodeId} forgotten, and ${nodeId} still takes it for a member`,
        )
    }
  }
}
