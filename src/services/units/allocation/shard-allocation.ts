/**
 * Balances the shards of one group with few moves. Ties between equally loaded members are broken by
 * rendezvous hashing (Thaler and Ravishankar 1998), so a restarted node gets many of its shards back.
 */

import type { Uid } from '../../../core/model/address.js'
import { mix } from '../../../core/model/hash.js'
import { type Candidate, hashOf } from './placement.js'
import { zoneQuotas } from './zone-quotas.js'

/** In a rolling upgrade, a node of the new version is preferred until it has this multiple of its share. */
const ROLLOUT_SHARE = 2

export class ShardAllocation {
  readonly #loads: Map<Uid, number>
  readonly #candidates: readonly Candidate[]
  /** Members with the `appVersion` that appeared last. */
  readonly #onNewestVersion: ReadonlySet<Uid>
  /** The number of unassigned shards. */
  #free: number
  /** Shards per member. Undefined without zones, when all shares are equal. */
  readonly #quotas: ReadonlyMap<Uid, number> | undefined
  /** True if a member that is not a candidate still holds shards. */
  readonly #hasUnavailableHolder: boolean

  /** `candidates` are sorted oldest first. `loads` counts their shards. */
  constructor(candidates: readonly Candidate[], loads: ReadonlyMap<Uid, number>, free: number) {
    this.#candidates = candidates
    this.#loads = new Map(candidates.map(({ uid }) => [uid, loads.get(uid) ?? 0]))
    this.#free = free
    this.#quotas = zoneQuotas(candidates, (uid) => this.#loadOf(uid), this.#total())
    this.#hasUnavailableHolder = [...loads.keys()].some((uid) => !this.#loads.has(uid))
    const version = [...new Set(candidates.map(({ appVersion }) => appVersion))].at(-1)
    this.#onNewestVersion = new Set(
      candidates.filter((one) => one.appVersion === version).map(({ uid }) => uid),
    )
  }

  /** True if the candidates run different application versions. */
  get isRollout(): boolean {
    return this.#onNewestVersion.size < this.#candidates.length
  }

  /** Assigns a free shard to one of `eligible`. It prefers the newest version, to avoid a second move. */
  assign(shard: string, eligible: readonly Candidate[]): Candidate | undefined {
    const [, most] = this.#bounds()
    const preferred = eligible.filter(
      ({ uid }) =>
        this.#onNewestVersion.has(uid) &&
        this.#loadOf(uid) < ROLLOUT_SHARE * (this.#quotas?.get(uid) ?? most),
    )
    const owner = this.#leastLoaded(shard, preferred.length > 0 ? preferred : eligible)
    if (owner === undefined) return undefined
    this.#loads.set(owner.uid, this.#loadOf(owner.uid) + 1)
    this.#free -= 1
    return owner
  }

  /** Picks a shard to move from an overloaded member. `only` restricts the choice to one member. */
  take(
    shardsOf: (uid: Uid) => readonly string[],
    only?: Uid,
  ): readonly [from: Uid, shard: string] | undefined {
    const from = this.#quotas === undefined ? this.#fullest(only) : this.#overQuota(only)
    const to = from === undefined ? undefined : this.#leastLoaded('', this.#candidates)
    if (from === undefined || to === undefined) return undefined
    const shard = maxBy(shardsOf(from.uid), (one) => rendezvousWeight(one, to.nodeId))
    if (shard === undefined) return undefined
    this.#loads.set(from.uid, this.#loadOf(from.uid) - 1)
    this.#free += 1
    return [from.uid, shard]
  }

  /** Picks none while a holder is unavailable, because its zone only appears to be underloaded. */
  #overQuota(only: Uid | undefined): Candidate | undefined {
    if (this.#hasUnavailableHolder) return undefined
    const over = this.#candidates.filter(({ uid }) => (only ?? uid) === uid && this.#excessOf(uid) > 0)
    return maxBy(over, ({ uid }) => this.#excessOf(uid))
  }

  #fullest(only: Uid | undefined): Candidate | undefined {
    const [least, most] = this.#bounds()
    const loads = [...this.#loads.values()]
    const shortfall = loads.reduce((sum, load) => sum + Math.max(0, least - load), 0)
    // No move is needed if no member has too many shards, and the free ones can fill up the others.
    if (shortfall <= this.#free && !loads.some((load) => load > most)) return undefined
    const [first] = this.#candidates
    const fullest = this.#candidates.reduce(
      (a, b) => (a === undefined || this.#loadOf(b.uid) > this.#loadOf(a.uid) ? b : a),
      first,
    )
    const from = only === undefined ? fullest : this.#candidates.find(({ uid }) => uid === only)
    if (fullest === undefined || from === undefined) return undefined
    if (this.#loadOf(from.uid) <= most && this.#loadOf(from.uid) < this.#loadOf(fullest.uid)) return undefined
    return from
  }

  /** The minimum and maximum load in a balanced allocation. */
  #bounds(): readonly [least: number, most: number] {
    const share = this.#total() / Math.max(1, this.#candidates.length)
    return [Math.floor(share), Math.ceil(share)]
  }

  #total(): number {
    return [...this.#loads.values()].reduce((sum, load) => sum + load, this.#free)
  }

  #excessOf(uid: Uid): number {
    return this.#loadOf(uid) - (this.#quotas?.get(uid) ?? 0)
  }

  #loadOf(uid: Uid): number {
    return this.#loads.get(uid) ?? 0
  }

  #leastLoaded(shard: string, among: readonly Candidate[]): Candidate | undefined {
    const fewest = Math.min(...among.map(({ uid }) => this.#excessOf(uid)))
    return maxBy(
      among.filter(({ uid }) => this.#excessOf(uid) === fewest),
      ({ nodeId }) => rendezvousWeight(shard, nodeId),
    )
  }
}

function maxBy<T>(all: readonly T[], rank: (one: T) => number): T | undefined {
  let found: T | undefined
  let highest = Number.NEGATIVE_INFINITY
  for (const one of all) {
    const own = rank(one)
    if (own <= highest) continue
    found = one
    highest = own
  }
  return found
}

function rendezvousWeight(shard: string, nodeId: string): number {
  return mix(hashOf(shard) ^ mix(hashOf(nodeId)))
}
