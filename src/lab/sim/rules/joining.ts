/** Who wants to join comes in, and nobody is sent away who has never been there. */
import { sameAddress } from '../../../core/model/address.js'
import type { ClusterState } from '../../../core/model/model.js'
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
      if (effect.reason === 'joinTimeout') this.gaveUp(node)
      if (effect.detail === 'removedIncarnation') this.refusedAsRemoved(node)
    }
  }

  /** Only who was a member can have been removed. */
  private refusedAsRemoved(node: SimNode): void {
    const isKnown = this.sim.nodes.some(({ events }) =>
      events.some(({ event }) => 'member' in event && event.member.uid === node.uid),
    )
    if (isKnown) return
    throw new Violation(this.name, `${node.nodeId} was refused as removed, and had never been a member`)
  }

  private gaveUp(node: SimNode): void {
    // Nearly all its time: it may have been started beside others.
    const longMs = 0.8 * this.settings.joinTimeoutMs
    const asked = this.sim.running.find(
      (member) =>
        this.isSeed(member) &&
        isUp(member) &&
        this.truth.has(node, member.uid, 'sound', longMs) &&
        !hasPredecessor(member.state, node) &&
        !this.isAnswerUnderWay(member, node) &&
        this.isBelieved(member),
    )
    if (asked === undefined) return
    throw new Violation(
      this.name,
      `${node.nodeId} gave up joining, and ${asked.nodeId} was there all the time`,
      'liveness',
    )
  }

  /** Its place has come free so late that no welcome could arrive in its `joinTimeoutMs`: the word goes to the member that was asked, and on from there. */
  private isAnswerUnderWay({ events }: SimNode, { nodeId }: SimNode): boolean {
    const sinceMs = this.sim.nowMs - 2 * this.settings.latencyMaxMs
    return events.some(
      ({ atMs, event }) =>
        atMs >= sinceMs && event.type === 'memberRemoved' && event.member.nodeId === nodeId,
    )
  }

  /** Under `any` the last word of somebody who has died stands against all members until it is down. */
  private isBelieved(seed: SimNode): boolean {
    if (this.settings.aggregation === 'quorum') return true
    return seed.state.members.every(
      ({ uid, status }) =>
        uid === seed.uid || status === 'down' || this.truth.of(seed, uid).standing === 'sound',
    )
  }

  private isSeed({ address }: SimNode): boolean {
    return this.sim.seeds.some((seed) => sameAddress(seed, address))
  }
}

function isUp(node: SimNode): boolean {
  return node.state.members.length > 0 && isAwake(node) && node.state.self.status === 'up'
}

/** Its place is free only once all that count have agreed on the removal, and one that is stalled may keep them from it. */
function hasPredecessor({ members }: ClusterState, { nodeId, address, uid }: SimNode): boolean {
  return members.some((m) => m.uid !== uid && (m.nodeId === nodeId || sameAddress(m.address, address)))
}
