/**
 * Whom a router may choose, by the cluster's newest state: members of its role that are up, reachable and not stalled.
 * Of them those come last that this node reaches by way of another member, or not at all.
 * Lists are ordered by address, and the same array until something changes, so that asking again costs nothing.
 */
import { formatAddress, type Uid } from '../../core/model/address.js'
import type { Member } from '../../core/model/model.js'
import { DISTANCE, nearestOf, type Reach } from '../peers/local-reachability.js'
import { ROUTING_LIMITS } from './limits.js'
import { Routee } from './routee.js'

/** The cluster as far as a router reads it. `self` need not be a member. */
export interface RoutedState {
  readonly self: Pick<Member, 'uid' | 'zone' | 'dataCenter'>
  readonly members: readonly Member[]
}

export class Routees {
  readonly #role: string
  readonly #includeSelf: boolean
  /** Every member of the role, eligible or not, so that unanswered requests stay counted through an outage. */
  #known = new Map<Uid, Routee>()
  #builtFor: RoutedState | undefined
  #eligible: readonly Routee[] = []
  readonly #reach: Reach | undefined
  #measuredAt: number | undefined
  #inReach: readonly Routee[] = []
  #preferred: readonly Routee[] = []
  /** The first moment at which `#preferred` may be another list; only a change of state comes sooner. */
  #preferredUntilMs = Number.NEGATIVE_INFINITY

  constructor(role: string, includeSelf: boolean, reach?: Reach) {
    this.#reach = reach
    this.#role = role
    this.#includeSelf = includeSelf
  }

  /** All that may be chosen. */
  eligible(state: RoutedState): readonly Routee[] {
    if (state !== this.#builtFor) this.#build(state)
    if (this.#reach?.version !== this.#measuredAt) this.#measure(this.#reach!)
    return this.#eligible
  }

  /** The same without those that this node has lost; all of them when nobody else is left. */
  inReach(state: RoutedState): readonly Routee[] {
    this.eligible(state)
    return this.#inReach
  }

  /** Those that are passed over for their distance, and can be asked when the near ones have failed. */
  distant(state: RoutedState): readonly Routee[] {
    return this.inReach(state).filter(({ distance }) => distance !== DISTANCE.direct)
  }

  /** The nearest of those that are not set aside; of all of them when nobody else is left. Asks for the time only when somebody is. */
  preferred(state: RoutedState, nowMs: () => number): readonly Routee[] {
    const eligible = this.inReach(state)
    if (this.#preferredUntilMs === Number.POSITIVE_INFINITY) return this.#preferred
    const at = nowMs()
    return at < this.#preferredUntilMs ? this.#preferred : this.#prefer(eligible, at)
  }

  /** It could not be sent to: others come first until then, or until the cluster has news of it. */
  setAside(routee: Routee, untilMs: number): void {
    routee.setAsideUntilMs = untilMs
    this.#preferredUntilMs = Number.NEGATIVE_INFINITY
  }

  /** Nothing goes to this incarnation any more. */
  lose(routee: Routee): void {
    routee.lost = true
    this.#builtFor = undefined
  }

  /** Why each member of the role cannot be chosen, for the one who finds nobody; bounded, whatever the cluster's size. */
  why(state: RoutedState): string {
    const members = state.members.filter(({ roles }) => roles.includes(this.#role))
    if (members.length === 0) return 'no member has it'
    const named = members.slice(0, ROUTING_LIMITS.namedMembersMax).map((member) => {
      return `${member.nodeId} at ${formatAddress(member.address)} ${this.#obstacle(member, state) ?? 'is eligible'}`
    })
    const rest = members.length - named.length
    return `${named.join('; ')}${rest === 0 ? '' : `; and ${rest} more`}`
  }

  #prefer(eligible: readonly Routee[], nowMs: number): readonly Routee[] {
    let untilMs = Number.POSITIVE_INFINITY
    const free = eligible.filter((routee) => {
      if (routee.setAsideUntilMs <= nowMs) return true
      untilMs = Math.min(untilMs, routee.setAsideUntilMs)
      return false
    })
    const unchanged = free.length === 0 || free.length === eligible.length
    this.#preferred = nearestOf(unchanged ? eligible : free, ({ distance }) => distance)
    this.#preferredUntilMs = untilMs
    return this.#preferred
  }

  #measure(reach: Reach): void {
    this.#measuredAt = reach.version
    for (const routee of this.#eligible) routee.distance = reach.distanceOf(routee.member.uid)
    this.#inReach = nearestOf(this.#eligible, ({ distance }) =>
      distance === DISTANCE.lost ? distance : DISTANCE.direct,
    )
    this.#preferredUntilMs = Number.NEGATIVE_INFINITY
  }

  #build(state: RoutedState): void {
    const known = new Map<Uid, Routee>()
    const eligible: Routee[] = []
    for (const member of state.members) {
      if (!member.roles.includes(this.#role)) continue
      const routee = this.#known.get(member.uid) ?? new Routee(member)
      if (routee.member !== member) {
        routee.member = member
        routee.setAsideUntilMs = Number.NEGATIVE_INFINITY
      }
      known.set(member.uid, routee)
      if (this.#obstacle(member, state, routee) === undefined) eligible.push(routee)
    }
    this.#known = known
    this.#builtFor = state
    this.#eligible = eligible
    this.#inReach = eligible
    this.#measuredAt = undefined
    this.#preferredUntilMs = Number.NEGATIVE_INFINITY
  }

  /** What stands against choosing a member of the role; undefined: nothing. */
  #obstacle(member: Member, state: RoutedState, routee = this.#known.get(member.uid)): string | undefined {
    if (member.status !== 'up') return `is ${member.status}`
    if (member.reachability !== 'reachable') return `is ${member.reachability}`
    if (member.uid === state.self.uid && !this.#includeSelf)
      return 'is this node, which is left out (includeSelf)'
    return routee?.lost === true ? 'is quarantined' : undefined
  }
}
