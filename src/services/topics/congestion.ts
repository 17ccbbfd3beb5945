/** Tracks the subscribers' nodes whose outbox is above the high-water mark, for back-pressure on topics. */
import type { ServiceCluster } from '../../cluster/service-runtime.js'
import type { Uid } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'
import type { TopicRoute } from './topic-plan.js'

export class Congestion {
  readonly #cluster: Pick<ServiceCluster, 'peer'>
  /** Each promise resolves when its member has been removed from this map. */
  readonly #drains = new Map<Uid, Promise<unknown>>()

  constructor(cluster: Pick<ServiceCluster, 'peer'>) {
    this.#cluster = cluster
  }

  get isClear(): boolean {
    return this.#drains.size === 0
  }

  /** Records that a send to this member has returned false. */
  add(member: Member): void {
    const { uid } = member
    if (this.#drains.has(uid)) return
    const drained = this.#cluster.peer(member).drain()
    this.#drains.set(
      uid,
      drained.then(() => this.#drains.delete(uid)),
    )
  }

  /** Returns the members that have room, or all if none has. */
  preferred(members: readonly Member[]): readonly Member[] {
    const free = members.filter(({ uid }) => !this.#drains.has(uid))
    return free.length > 0 ? free : members
  }

  /** Returns what a publisher should wait for. A group has room if any of its members has. */
  waitsOf(routes: readonly TopicRoute[]): Promise<unknown>[] {
    return routes.flatMap(({ to, members }) => {
      const drains = members.flatMap(({ uid }) => this.#drains.get(uid) ?? [])
      if (to === 'each') return drains
      return drains.length === members.length ? [Promise.race(drains)] : []
    })
  }

  blocks(routes: readonly TopicRoute[]): boolean {
    const isCongested = ({ uid }: Member) => this.#drains.has(uid)
    return routes.some(({ to, members }) =>
      to === 'each' ? members.some(isCongested) : members.every(isCongested),
    )
  }
}
