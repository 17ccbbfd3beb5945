/** Leaving and being downed differ: who has left is quarantined by nobody. */
import type { Uid } from '../../../core/model/address.js'
import type { Simulation } from '../simulation.js'
import { type Rule, type Step, Violation } from './rule.js'

export class LeavingIsNoFault implements Rule {
  readonly name = 'leavingIsNoFault'
  /** Whoever was downed by anybody: behind a cut nobody can know that it was about to leave. */
  private readonly downed = new Set<Uid>()

  /** When each incarnation was first seen to have left. */
  private readonly leftMs = new Map<Uid, number>()

  /** `forgottenAfterMs`: by then nobody remembers how it went, and whoever still speaks is sent away. */
  constructor(
    private readonly sim: Simulation,
    private readonly forgottenAfterMs: number,
  ) {}

  step({ node, inputs, events }: Step): void {
    for (const input of inputs) if (input.type === 'down') this.downed.add(input.uid)
    for (const event of events) {
      if (event.type === 'downingDecision') for (const { uid } of event.down) this.downed.add(uid)
      if (event.type === 'memberDowned') this.downed.add(event.member.uid)
      // Downed and removed in one step, which is told as the removal alone.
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
          `${node.nodeId} quarantines ${nodeId}, which has left and was downed by nobody`,
        )
    }
  }
}
