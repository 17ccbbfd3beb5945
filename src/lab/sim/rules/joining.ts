/**
 * Checks that a node which can reach a seed that is up does not time out joining, and that a new node is
 * never refused as removed.
 */
import { sameAddress } from '../../../base/address.js'
import type { ClusterState } from '../../../membership/model/model.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isAwake, type Truth } from '../truth.js'
import { type Rule, type Step, Violation } from './rule.js'

export class NewcomersComeIn implements Rule {
  readonly name = 'newcomersComeIn'

  constructor(
    private readonly sim: Simulation,
    private readonly truth: Truth,
    private readonly settings: PlanSettings,
  ) {}

  step({ node, effects }: Step): void {
    for (const effect of effects) {
      if (effect.type !== 'terminate') continue
      if (effect.reason === 'joinTimeout') this.checkJoinTimeout(node)
      if (effect.detail === 'removedIncarnation') this.checkRefusalAsRemoved(node)
    }
  }

  /** Only a former member can have been removed. */
  private checkRefusalAsRemoved(node: SimNode): void {
    const isKnown = this.sim.nodes.some(({ events }) =>
      events.some(({ event }) => 'member' in event && event.member.uid === node.uid),
    )
    if (isKnown) return
    throw new Violation(this.name, `${node.nodeId} was refused as removed, and had never been a member`)
  }

  private checkJoinTimeout(node: SimNode): void {
    // Not the whole timeout, because other nodes may have started just after this one.
    const connectedMinMs = 0.8 * this.settings.joinTimeoutMs
    const availableSeed = this.sim.running.find(
      (member) =>
        this.sim.isSeed(member) &&
        isUp(member) &&
        this.truth.has(node, member.uid, 'sound', connectedMinMs) &&
        !hasPredecessor(member.state, node) &&
        !this.isAnswerUnderWay(member, node) &&
        this.isFreeOfStaleSuspicions(member),
    )
    if (availableSeed === undefined) return
    throw new Violation(
      this.name,
      `${node.nodeId} gave up joining, although the seed ${availableSeed.nodeId} was up and reachable`,
      'liveness',
    )
  }

  /** The predecessor was removed less than a round trip ago, so no welcome could arrive in time. */
  private isAnswerUnderWay({ events }: SimNode, { nodeId }: SimNode): boolean {
    const sinceMs = this.sim.nowMs - 2 * this.settings.latencyMaxMs
    return events.some(
      ({ atMs, event }) =>
        atMs >= sinceMs && event.type === 'memberRemoved' && event.member.nodeId === nodeId,
    )
  }

  /** With aggregation `any`, the suspicions of a dead observer count until it is down. */
  private isFreeOfStaleSuspicions(seed: SimNode): boolean {
    if (this.settings.aggregation === 'quorum') return true
    return seed.state.members.every(
      ({ uid, status }) =>
        uid === seed.uid || status === 'down' || this.truth.of(seed, uid).standing === 'sound',
    )
  }
}

function isUp(node: SimNode): boolean {
  return node.state.members.length > 0 && isAwake(node) && node.state.self.status === 'up'
}

/** A predecessor blocks the join until its removal has converged, which a stalled member can delay. */
function hasPredecessor({ members }: ClusterState, { nodeId, address, uid }: SimNode): boolean {
  return members.some((m) => m.uid !== uid && (m.nodeId === nodeId || sameAddress(m.address, address)))
}
