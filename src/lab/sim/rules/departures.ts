/** Checks that no node quarantines a member as downed if it left gracefully and was never downed. */
import type { Uid } from '../../../base/address.js'
import type { Simulation } from '../simulation.js'
import { type Rule, type Step, Violation } from './rule.js'

export class LeavingIsNoFault implements Rule {
  readonly name = 'leavingIsNoFault'
  /** Members that any node has downed. Behind a partition, that may happen to a leaver. */
  private readonly downed = new Set<Uid>()

  /** When each incarnation was first seen to have left. */
  private readonly leftMs = new Map<Uid, number>()

  /** After `forgottenAfterMs` the tombstone may be pruned, and a late message then causes quarantine. */
  constructor(
    private readonly sim: Simulation,
    private readonly forgottenAfterMs: number,
  ) {}

  step({ node, inputs, events }: Step): void {
    for (const input of inputs) if (input.type === 'down') this.downed.add(input.uid)
    for (const event of events) {
      if (event.type === 'downingDecision') for (const { uid } of event.down) this.downed.add(uid)
      if (event.type === 'memberDowned') this.downed.add(event.member.uid)
      // A member that is downed and removed in one step produces only `memberRemoved`.
      if (event.type === 'memberRemoved' && (event.reason ?? 'none') !== 'none')
        this.downed.add(event.member.uid)
      if (event.type === 'memberRemoved' && event.cause === 'left' && !this.leftMs.has(event.member.uid))
        this.leftMs.set(event.member.uid, this.sim.nowMs)
      if (event.type !== 'quarantined' || event.node.uid === node.uid) continue
      const { uid, nodeId } = event.node
      if (this.sim.nowMs >= (this.leftMs.get(uid) ?? this.sim.nowMs) + this.forgottenAfterMs) continue
      const hasLeft = this.sim.nodes.some((other) => other.uid === uid && other.ended === 'left')
      if (hasLeft && event.node.reason === 'removedAfterDown' && !this.downed.has(uid))
        throw new Violation(
          this.name,
          `${node.nodeId} quarantines ${nodeId}, which has left and was never downed`,
        )
    }
  }
}
