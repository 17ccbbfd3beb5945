/**
 * Chooses the *warm* members, to which a node connects in advance for its routers. Each node ranks a pool's
 * members by its own hash, so the connections of many nodes spread evenly, and few move when members change.
 */
import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { Member } from '../../membership/model/model.js'
import { hashText, weightOf } from './hash.js'
import { WARM_LIMITS as LIMITS } from './limits.js'
import type { Routee } from './routee.js'
import type { RoutedState, Routees } from './routees.js'

/** The parts of the data plane that are used here. */
export interface WarmPlane {
  readonly kept: { keep(members: Iterable<Member>): void; open(member: Member): void }
  readonly isClosing: boolean
  get(uid: Uid): { readonly hasSocket: boolean } | undefined
  nowMs(): number
  set(deadline: Deadline, atMs: number): void
}

interface WarmPool {
  readonly routees: Routees
  readonly state: RoutedState
}

export class WarmMembers {
  /** The most warm members of one pool, at the current size of the cluster. */
  perPool: number = LIMITS.perPool
  /** The pools with open routers. It refers to no router, so one that is never closed is still collected. */
  readonly #pools = new Map<WarmPool, { routers: number; warm: readonly Routee[] }>()
  readonly #plane: () => WarmPlane
  /** The plane on whose timer an update is pending. A rejoin replaces the plane. */
  #pendingOn: WarmPlane | undefined
  #updatedMs = Number.NEGATIVE_INFINITY

  constructor(plane: () => WarmPlane) {
    this.#plane = plane
  }

  /** Counts a new router. Returns false if there are too many pools, and then needs no `release`. */
  retain(pool: WarmPool): boolean {
    const known = this.#pools.get(pool)
    if (known !== undefined) known.routers += 1
    else if (this.#pools.size >= LIMITS.perNode) return false
    else {
      this.#pools.set(pool, { routers: 1, warm: [] })
      this.onMembersChanged()
    }
    return true
  }

  release(pool: WarmPool): void {
    if (--this.#pools.get(pool)!.routers > 0) return
    this.onMembersChanged()
    this.#pools.delete(pool)
  }

  readonly onMembersChanged = (): void => {
    if (this.#pools.size === 0) return
    const plane = this.#plane()
    if (plane === this.#pendingOn || plane.isClosing) return
    this.#pendingOn = plane
    plane.set(new Deadline(() => this.#update()), Math.max(plane.nowMs(), this.#updatedMs + LIMITS.updateMs))
  }

  /**
   * Returns `chosen` if it is connected. Otherwise an idle warm member among `candidates` takes this request, if
   * there is one, while the node connects to `chosen` for later ones.
   */
  connectedOr(chosen: Routee, pool: WarmPool, candidates: readonly Routee[], random: () => number): Routee {
    const plane = this.#plane()
    const { uid } = chosen.member
    if (plane.get(uid)?.hasSocket === true || uid === pool.state.self.uid) return chosen
    const idle = (this.#pools.get(pool)?.warm ?? []).filter(
      (routee) =>
        routee.inFlight === 0 &&
        routee.isLocal === chosen.isLocal &&
        plane.get(routee.member.uid)?.hasSocket === true &&
        candidates.includes(routee),
    )
    if (idle.length === 0) return chosen
    plane.kept.open(chosen.member)
    return idle[Math.floor(random() * idle.length)]!
  }

  #update(): void {
    const plane = this.#plane()
    this.#pendingOn = undefined
    this.#updatedMs = plane.nowMs()
    for (const [pool, entry] of this.#pools) {
      this.perPool = warmCountOf(pool.state)
      entry.warm = warmOf(pool, this.perPool)
    }
    const members = new Map<Uid, Member>()
    // The pools take turns, so that each gets a share of `perNode`.
    for (let rank = 0; rank < LIMITS.perPool; rank++)
      for (const { warm } of this.#pools.values()) {
        const member = warm[rank]?.member
        if (member !== undefined && members.size < LIMITS.perNode) members.set(member.uid, member)
      }
    plane.kept.keep(members.values())
  }
}

function warmCountOf({ members }: RoutedState): number {
  return Math.max(1, Math.min(LIMITS.perPool, Math.floor(LIMITS.perCluster / members.length)))
}

/** Returns the highest ranks. Members in this node's zone outrank all others. */
function warmOf({ routees, state }: WarmPool, count: number): Routee[] {
  const key = hashText(state.self.uid, 0)
  const rankOf = ({ hashHigh, hashLow, isLocal }: Routee) =>
    weightOf(key, hashHigh, hashLow) + (isLocal ? 2 ** 32 : 0)
  const best: Routee[] = []
  for (const routee of routees.eligible(state)) {
    if (routee.member.uid === state.self.uid) continue
    const rank = rankOf(routee)
    let at = best.length
    while (at > 0 && rankOf(best[at - 1]!) < rank) at -= 1
    if (at < count) best.splice(at, 0, routee)
    if (best.length > count) best.pop()
  }
  return best
}
