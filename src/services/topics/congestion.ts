/**
 * Tells a publisher which subscribers' nodes are behind: their outbox is above the high-water mark, or the queue
 * of their subscriber is full.
 */

import type { Uid } from '../../base/address.js'
import type { ServiceRuntime } from '../../cluster/service-runtime.js'
import type { Member } from '../../membership/model/model.js'
import type { OutboundFlow } from '../../messaging/flow/outbound-flow.js'
import type { TopicRoute } from './topic-plan.js'

export class Congestion {
  readonly #runtime: Pick<ServiceRuntime, 'cluster' | 'flow'>
  /** Each promise resolves when its member has been removed from this map. */
  readonly #drains = new Map<Uid, Promise<unknown>>()
  #hasFlows = false

  constructor(runtime: Pick<ServiceRuntime, 'cluster' | 'flow'>) {
    this.#runtime = runtime
  }

  /** True only if no member can be behind. */
  get isClear(): boolean {
    return this.#drains.size === 0 && !this.#hasFlows
  }

  /** Records that a send to this member has returned false. */
  add(member: Member): void {
    const { uid } = member
    if (this.#drains.has(uid)) return
    const drained = this.#runtime.cluster.peer(member).drain()
    this.#drains.set(
      uid,
      drained.then(() => this.#drains.delete(uid)),
    )
  }

  /** Returns undefined unless the member's subscribers have their own back-pressure. */
  flowOf({ paced }: TopicRoute, member: Member): OutboundFlow | undefined {
    if (paced === undefined || !paced.members.has(member)) return undefined
    const flow = this.#runtime.flow.flowTo(member, paced.key)
    if (flow !== undefined) flow.reportedTopic = paced.reportedTopic
    this.#hasFlows = true
    return flow
  }

  /** Returns the members that have room, or else those that are least behind. `next` has its turn. */
  preferred(route: TopicRoute, members: readonly Member[], next: Member): readonly Member[] {
    if (this.#lagOf(route, next) === 0 && this.#drains.size === 0) return members
    const lags = members.map((member) => this.#lagOf(route, member))
    const least = Math.min(...lags)
    return members.filter((_, index) => lags[index] === least)
  }

  /** A group has room if any member has. It exceeds its windows only if all of its members are stuck. */
  blocks(route: TopicRoute): boolean {
    const { to, members, paced } = route
    if (paced === undefined && this.#drains.size === 0) return false
    const needsDrain = (member: Member) =>
      this.#drains.has(member.uid) || this.flowOf(route, member)?.needsDrain === true
    if (to === 'each') return members.some(needsDrain)
    if (members.some((member) => this.#lagOf(route, member) === 0)) return false
    return members.every(needsDrain) || members.some((member) => this.flowOf(route, member)?.isStuck !== true)
  }

  /** Resolves when the members of an ungrouped route have had room, or when a group may have room. */
  wait(route: TopicRoute): Promise<unknown> {
    const isEach = route.to === 'each'
    const waits = route.members.flatMap((member) => {
      const flow = this.flowOf(route, member)
      return [this.#drains.get(member.uid) ?? [], (isEach ? flow?.drain() : flow?.changed()) ?? []].flat()
    })
    return isEach ? Promise.all(waits) : Promise.race(waits)
  }

  /** Zero if the member has room. */
  #lagOf(route: TopicRoute, member: Member): number {
    const flow = this.flowOf(route, member)
    if (flow?.isFull === true) return Number.POSITIVE_INFINITY
    if (this.#drains.has(member.uid)) return Number.MAX_VALUE
    return flow?.isBehind === true ? (flow.messages + 1) / (flow.report.window + 1) : 0
  }
}
