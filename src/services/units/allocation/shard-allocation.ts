/**
 * Shards of one group, spread evenly over all that offer it. Each stays where it is as long as that is even, so that it moves as seldom as it can: with its
 * node, or to one that has too few. Of those with equally few the hash of both names decides (Thaler and Ravishankar 1998), so that a nodeId that comes back
 * has much of what it had.
 */

import type { Uid } from '../../../core/model/address.js'
import { mix } from '../../../core/model/hash.js'
import { type Candidate, hashOf } from './placement.js'
import { zoneQuotas } from './zone-quotas.js'

/** A rollout may give the first nodes of a new version up to so many times their share, since it goes on to them from all others. */
const ROLLOUT_SHARE = 2

export class Shares {
  readonly #loads: Map<Uid, number>
  readonly #candidates: readonly Candidate[]
  /** Those of the version that came last. */
  readonly #latest: ReadonlySet<Uid>
  /** Shards that nobody has yet. */
  #free: number
  /** Undefined without zones: then all have the same. */
  readonly #quotas: ReadonlyMap<Uid, number> | undefined
  /** Somebody who cannot be given any keeps those that it has. */
  readonly #isAnybodyAway: boolean

  /** `candidates`: the oldest first. `loads`: how many shards they have. */
  constructor(candidates: readonly Candidate[], loads: ReadonlyMap<Uid, number>, free: number) {
    this.#candidates = candidates
    this.#loads = new Map(candidates.map(({ uid }) => [uid, loads.get(uid) ?? 0]))
    this.#free = free
    this.#quotas = zoneQuotas(candidates, (uid) => this.#loadOf(uid), this.#total())
    this.#isAnybodyAway = [...loads.keys()].some((uid) => !this.#loads.has(uid))
    const version = [...new Set(candidates.map(({ appVersion }) => appVersion))].at(-1)
    this.#latest = new Set(candidates.filter((one) => one.appVersion === version).map(({ uid }) => uid))
  }

  /** Members are being replaced by others of another version. */
  get isRollout(): boolean {
    return this.#latest.size < this.#candidates.length
  }

  /** Gives a free shard to one of `able`: to the version that stays, so that it need not move again. */
  give(shard: string, able: readonly Candidate[]): Candidate | undefined {
    const [, most] = this.#bounds()
    const latest = able.filter(
      ({ uid }) =>
        this.#latest.has(uid) && this.#loadOf(uid) < ROLLOUT_SHARE * (this.#quotas?.get(uid) ?? most),
    )
    const place = this.#least(shard, latest.length > 0 ? latest : able)
    if (place === undefined) return undefined
    this.#loads.set(place.uid, this.#loadOf(place.uid) + 1)
    this.#free -= 1
    return place
  }

  /** Takes one from whoever has too many, where others have too few. `shardsOf`: what somebody could let go of. `only`: from nobody else. */
  take(
    shardsOf: (uid: Uid) => readonly string[],
    only?: Uid,
  ): readonly [from: Uid, shard: string] | undefined {
    const from = this.#quotas === undefined ? this.#fullest(only) : this.#overQuota(only)
    const to = from === undefined ? undefined : this.#least('', this.#candidates)
    if (from === undefined || to === undefined) return undefined
    const shard = best(shardsOf(from.uid), (one) => weight(one, to.nodeId))
    if (shard === undefined) return undefined
    this.#loads.set(from.uid, this.#loadOf(from.uid) - 1)
    this.#free += 1
    return [from.uid, shard]
  }

  /** The zone of a member that is away only seems to have too few. */
  #overQuota(only: Uid | undefined): Candidate | undefined {
    if (this.#isAnybodyAway) return undefined
    const over = this.#candidates.filter(({ uid }) => (only ?? uid) === uid && this.#excessOf(uid) > 0)
    return best(over, ({ uid }) => this.#excessOf(uid))
  }

  #fullest(only: Uid | undefined): Candidate | undefined {
    const [least, most] = this.#bounds()
    const loads = [...this.#loads.values()]
    const missing = loads.reduce((sum, load) => sum + Math.max(0, least - load), 0)
    if (missing <= this.#free && !loads.some((load) => load > most)) return undefined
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

  /** What everybody has at least, and at most, where all is even. */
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

  #least(shard: string, among: readonly Candidate[]): Candidate | undefined {
    const fewest = Math.min(...among.map(({ uid }) => this.#excessOf(uid)))
    return best(
      among.filter(({ uid }) => this.#excessOf(uid) === fewest),
      ({ nodeId }) => weight(shard, nodeId),
    )
  }
}

function best<T>(all: readonly T[], rank: (one: T) => number): T | undefined {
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

function weight(shard: string, nodeId: string): number {
  return mix(hashOf(shard) ^ mix(hashOf(nodeId)))
}
