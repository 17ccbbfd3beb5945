/**
 * Balances the shards of one group with few moves. Ties between equally loaded members are broken by
 * rendezvous hashing (Thaler and Ravishankar 1998), so a restarted node gets many of its shards back.
 *
 * Liveness: `#targetOf` decides for both `assign` and `take`, so no shard is revoked only to be handed back.
 */
import type { Uid } from '../../../base/address.js'
import { mix } from '../../../base/hash.js'
import { memoized } from '../../../membership/model/memoized.js'
import { type Candidate, hashOf } from './placement.js'

/** In a rolling upgrade, a node of the new version is preferred until it has this multiple of its share. */
const ROLLOUT_SHARE = 2

export class ShardAllocation {
  readonly #loads: Map<Uid, number>
  readonly #candidates: readonly Candidate[]
  /** Members with the `appVersion` that appeared last. Undefined except during a rolling upgrade. */
  readonly #preferred: ReadonlySet<Uid> | undefined
  /** Shards per member. Undefined without zones, when all shares are equal. */
  readonly #quotas: ReadonlyMap<Uid, number> | undefined
  /** The highest load in a balanced allocation without zones. */
  readonly #equalShare: number
  /** True if a member that is not a candidate still holds shards. */
  readonly #hasUnavailableHolder: boolean

  /**
   * `candidates` are sorted oldest first. `loads` counts their shards, and `free` those that need an owner.
   * Mixed versions count as a rolling upgrade only if the membership `hasChangedRecently`.
   */
  constructor(
    candidates: readonly Candidate[],
    loads: ReadonlyMap<Uid, number>,
    free: number,
    hasChangedRecently: boolean,
  ) {
    this.#candidates = candidates
    this.#loads = new Map(loads)
    const total = candidates.reduce((sum, { uid }) => sum + this.#loadOf(uid), free)
    this.#equalShare = Math.ceil(total / candidates.length)
    this.#quotas = zoneQuotas(candidates, (uid) => this.#loadOf(uid), total)
    this.#hasUnavailableHolder = candidates.filter(({ uid }) => loads.has(uid)).length < loads.size
    const versions = [...new Set(candidates.map(({ appVersion }) => appVersion))]
    if (hasChangedRecently && versions.length > 1)
      this.#preferred = new Set(
        candidates.filter((one) => one.appVersion === versions.at(-1)).map(({ uid }) => uid),
      )
  }

  /** True during a rolling upgrade. Nothing is rebalanced then, so that each shard moves only once. */
  get isRollout(): boolean {
    return this.#preferred !== undefined
  }

  /** Assigns a free shard to one of `eligible`. */
  assign(shard: string, eligible: readonly Candidate[]): Candidate | undefined {
    const owner = this.#targetOf(shard, eligible)
    if (owner !== undefined) this.#loads.set(owner.uid, this.#loadOf(owner.uid) + 1)
    return owner
  }

  /**
   * Picks a shard whose move improves the balance. All free shards must have been passed to `assign`. `only`
   * restricts the choice to one member.
   */
  take(
    shardsOf: (uid: Uid) => readonly string[],
    eligibleFor: (shard: string) => readonly Candidate[],
    only?: Uid,
  ): readonly [from: Uid, shard: string] | undefined {
    // The zone of an unavailable holder only appears to be underloaded.
    if (this.isRollout || (this.#quotas !== undefined && this.#hasUnavailableHolder)) return undefined
    const targetAmong = memoized((eligible: readonly Candidate[]) => this.#targetOf('', eligible))
    const isGain = (from: Uid, to: Candidate | undefined) =>
      to !== undefined && this.#excessOf(to.uid) + 1 < this.#excessOf(from)
    const movableOf = (uid: Uid) =>
      shardsOf(uid).filter((shard) => isGain(uid, targetAmong(eligibleFor(shard))))
    const emptiest = targetAmong(this.#candidates)
    const fullest = this.#candidates
      .filter(({ uid }) => isGain(uid, emptiest))
      .sort((a, b) => this.#excessOf(b.uid) - this.#excessOf(a.uid))
      .find(({ uid }) => movableOf(uid).length > 0)
    const from = only === undefined ? fullest?.uid : this.#candidates.find(({ uid }) => uid === only)?.uid
    if (fullest === undefined || from === undefined) return undefined
    if (this.#excessOf(from) <= 0 && this.#excessOf(from) < this.#excessOf(fullest.uid)) return undefined
    const shard = maxBy(movableOf(from), (one) =>
      rendezvousWeight(one, targetAmong(eligibleFor(one))!.nodeId),
    )
    if (shard === undefined) return undefined
    this.assign(shard, eligibleFor(shard))
    this.#loads.set(from, this.#loadOf(from) - 1)
    return [from, shard]
  }

  /** A rolling upgrade prefers the newest version, to avoid a second move. */
  #targetOf(shard: string, eligible: readonly Candidate[]): Candidate | undefined {
    const preferred = eligible.filter(
      ({ uid }) => this.#preferred?.has(uid) && this.#loadOf(uid) < ROLLOUT_SHARE * this.#shareOf(uid),
    )
    return this.#leastLoaded(shard, preferred.length > 0 ? preferred : eligible)
  }

  #shareOf(uid: Uid): number {
    return this.#quotas?.get(uid) ?? this.#equalShare
  }

  #excessOf(uid: Uid): number {
    return this.#loadOf(uid) - this.#shareOf(uid)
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

// Computes shard quotas for members in zones. Zones get equal shares, and so do the members within a zone. No
// member gets more than twice the mean (rounded up), which protects a zone with few members.

const SHARE_MAX = 2

interface Recipient {
  readonly load: number
  readonly capacity: number
}

/** Returns undefined if a member has no zone, or if there is only one zone. */
function zoneQuotas(
  candidates: readonly Candidate[],
  loadOf: (uid: Uid) => number,
  total: number,
): ReadonlyMap<Uid, number> | undefined {
  const zones = new Map<string, Uid[]>()
  for (const { uid, site } of candidates) {
    if (site?.zone === undefined) return undefined
    const members = zones.get(site.zone)
    if (members === undefined) zones.set(site.zone, [uid])
    else members.push(uid)
  }
  if (zones.size < 2) return undefined
  const capacity = Math.ceil((SHARE_MAX * total) / candidates.length)
  const groups = [...zones].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, uids]) => uids)
  // The load of a zone changes while shards move within it, and must not decide which zone has one more.
  const ofZones = divide(
    total,
    groups.map((uids) => ({ load: 0, capacity: capacity * uids.length })),
  )
  const quotas = new Map<Uid, number>()
  for (const [zone, uids] of groups.entries()) {
    const recipients = uids.map((uid) => ({ load: loadOf(uid), capacity }))
    for (const [i, quota] of divide(ofZones[zone] as number, recipients).entries())
      quotas.set(uids[i] as Uid, quota)
  }
  return quotas
}

/** Divides `total` evenly within each capacity. The remainder stays where it is, to avoid moves. */
function divide(total: number, recipients: readonly Recipient[]): readonly number[] {
  const parts = recipients.map(({ capacity }) => capacity)
  const uncapped = recipients.map((taker, at) => ({ at, ...taker })).sort((a, b) => b.capacity - a.capacity)
  let left = total
  // A recipient whose capacity is at most an even share gets its capacity. The others share the rest.
  for (
    let last = uncapped.at(-1);
    last !== undefined && last.capacity * uncapped.length <= left;
    last = uncapped.at(-1)
  ) {
    left -= last.capacity
    uncapped.pop()
  }
  const least = Math.floor(left / uncapped.length)
  uncapped.sort((a, b) => Number(b.load > least) - Number(a.load > least) || a.at - b.at)
  for (const [rank, { at }] of uncapped.entries()) parts[at] = least + Number(rank < left % uncapped.length)
  return parts
}
