/** Chooses the member for each attempt of one router, from its strategy and what its pool has learned. */
import type { Attempt } from './attempts.js'
import type { Pool } from './pools.js'
import { retryRule } from './retry-rules.js'
import type { Routee, RoutingStrategy, ZoneAdvice } from './routee.js'
import type { ResolvedRouterOptions } from './router-options.js'
import { Rendezvous, routingStrategy } from './strategy.js'
import type { TypeHealth } from './type-health.js'
import type { WarmMembers } from './warm-members.js'

const BY_KEY = new Rendezvous()

export class Chooser {
  readonly #options: ResolvedRouterOptions
  readonly #pool: Pool
  readonly #random: () => number
  readonly #strategy: RoutingStrategy
  #weighted: RoutingStrategy | undefined
  /** A type that avoids members has its own rotation, which does not disturb that of the others. */
  readonly #ownStrategies = new WeakMap<TypeHealth, RoutingStrategy>()

  constructor(options: ResolvedRouterOptions, pool: Pool, random: () => number) {
    this.#options = options
    this.#pool = pool
    this.#random = random
    this.#strategy = this.#makeStrategy()
  }

  /** Chooses for a first attempt. Pass `nowMs` if the call reports its outcome, so that it can be a probe. */
  first(key: string | undefined, health: TypeHealth | undefined, nowMs?: number): Routee | undefined {
    const routees = key === undefined ? this.#pool.preferred(health) : this.#pool.inReach()
    if (routees.length === 0) return undefined
    if (key !== undefined) return BY_KEY.choose(routees, key)
    const zone = nowMs === undefined ? undefined : health?.zone
    const { isWeighted } = this.#pool.routees
    if (health === undefined || health.avoidances.isEmpty)
      return isWeighted ? this.#byWeight(routees) : this.#strategy.choose(routees, '', zone)
    const probed = nowMs === undefined ? undefined : health.avoidances.takeProbe(nowMs)
    if (probed !== undefined) return probed
    if (isWeighted) return this.#byWeight(routees)
    // A member that throws at once looks idle, so a choice by load would favour it.
    if (health.avoidances.keepsThrower) return routees[Math.floor(this.#random() * routees.length)]
    const own = this.#ownStrategies.get(health) ?? this.#makeStrategy()
    this.#ownStrategies.set(health, own)
    return own.choose(routees, '', zone)
  }

  /** Spares a request the handshake with `chosen`. A named strategy and a probe keep their choice. */
  connectedOr(chosen: Routee, health: TypeHealth, warm: WarmMembers): Routee {
    if (this.#options.strategy !== undefined || health.avoidances.reasonOf(chosen) !== undefined)
      return chosen
    return warm.connectedOr(chosen, this.#pool, this.#pool.preferred(health), this.#random)
  }

  /**
   * Prefers untried members: near ones, distant ones, and then those avoided as busy. Next come members whose failure
   * may be transient, and last the member that has just failed.
   */
  forRetry(
    failed: readonly Attempt[],
    key: string | undefined,
    health: TypeHealth | undefined,
  ): Routee | undefined {
    const pool = this.#pool
    const choose = (routees: readonly Routee[]) =>
      routees.length === 0
        ? undefined
        : (key === undefined ? this.#strategy : BY_KEY).choose(routees, key ?? '')
    const tried = new Set(failed.map(({ routee }) => routee))
    const isUntried = (routee: Routee) => !tried.has(routee)
    const last = failed.at(-1)!.routee
    const wasBusy = (routee: Routee) => health?.avoidances.reasonOf(routee) === 'busy'
    const routees = key === undefined ? pool.preferred(health) : pool.inReach()
    const untried =
      choose(routees.filter(isUntried)) ??
      choose(pool.routees.distant(pool.state).filter(isUntried)) ??
      choose(pool.preferred().filter(isUntried).filter(wasBusy))
    if (untried !== undefined) return untried
    const retryable = routees.filter((routee) =>
      failed.every((attempt) => attempt.routee !== routee || retryRule(attempt.error)?.sameMember === true),
    )
    return choose(retryable.filter((routee) => routee !== last)) ?? choose(retryable)
  }

  #byWeight(routees: readonly Routee[]): Routee {
    this.#weighted ??= new Weighted(this.#makeStrategy(), this.#random)
    return this.#weighted.choose(routees, '')
  }

  #makeStrategy(): RoutingStrategy {
    const { strategy = 'powerOfTwoChoices', preferZone, zoneInFlightMax } = this.#options
    const make = () => routingStrategy(strategy, this.#random)
    return preferZone && this.#pool.state.self.zone !== undefined
      ? new OwnZoneFirst(make, zoneInFlightMax)
      : make()
  }
}

/** Chooses among members of unequal weights. Those of the usual weight share their calls by the router's strategy. */
class Weighted implements RoutingStrategy {
  /** The list that the other fields describe. */
  #list: readonly Routee[] | undefined
  #usual: readonly Routee[] = []
  #total = 0

  constructor(
    private readonly amongUsual: RoutingStrategy,
    private readonly random: () => number,
  ) {}

  choose(routees: readonly Routee[]): Routee {
    if (routees !== this.#list) this.#describe(routees)
    let left = this.random() * this.#total
    let at = 0
    for (; at < routees.length - 1 && left >= routees[at]!.weight; at++) left -= routees[at]!.weight
    return routees[at]!.weight === 1 ? this.amongUsual.choose(this.#usual, '') : routees[at]!
  }

  #describe(routees: readonly Routee[]): void {
    this.#list = routees
    this.#usual = routees.filter(({ weight }) => weight === 1)
    this.#total = routees.reduce((total, { weight }) => total + weight, 0)
  }
}

type Split = Readonly<Record<'all' | 'near' | 'far', readonly Routee[]>>

/** Shared, so that a new router need not scan the members. */
const splits = new WeakMap<readonly Routee[], Split>()

function split(routees: readonly Routee[]) {
  const parts = {
    all: routees,
    near: routees.filter(({ isLocal }) => isLocal),
    far: routees.filter(({ isLocal }) => !isLocal),
  }
  splits.set(routees, parts)
  return parts
}

/**
 * Adds zone preference to another strategy. It chooses among the members with spare capacity in the local
 * zone, then among those in any zone, then among all members. A slow local zone loses its preference.
 */
class OwnZoneFirst implements RoutingStrategy {
  /** Separate instances, so that spillover does not disturb the rotation within the local zone. */
  readonly #local: RoutingStrategy
  readonly #remote: RoutingStrategy
  readonly #hasRoom: (routee: Routee) => boolean
  #split: Split | undefined

  /** A member has spare capacity while it has fewer than `inFlightMax` pending requests. */
  constructor(make: () => RoutingStrategy, inFlightMax: number) {
    this.#local = make()
    this.#remote = make()
    this.#hasRoom = ({ inFlight }) => inFlight < inFlightMax
  }

  choose(routees: readonly Routee[], key: string, zone?: ZoneAdvice): Routee {
    if (this.#split?.all !== routees) this.#split = splits.get(routees) ?? split(routees)
    const { near, far } = this.#split
    if (near.length === 0) return this.#remote.choose(routees, key)
    if (zone !== undefined && far.length > 0) {
      if (zone.isSlow) return this.#remote.choose(routees, key)
      if (zone.takeSample()) return this.#remote.choose(far, key)
    }
    const first = this.#local.choose(near, key)
    if (this.#hasRoom(first)) return first
    const nearAndFree = near.filter(this.#hasRoom)
    if (nearAndFree.length > 0) return this.#local.choose(nearAndFree, key)
    const free = far.filter(this.#hasRoom)
    return this.#remote.choose(free.length > 0 ? free : routees, key)
  }
}
