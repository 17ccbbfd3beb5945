/**
 * Decides which members a survey must ask about a unit, and which of them its next owner must query. A survey
 * is the coordinator's read of the holder index on behalf of owners (see index-relay.ts).
 */
import type { Uid } from '../../../base/address.js'
import type { Member } from '../../../membership/model/model.js'
import { readNames } from '../../storage/former-node-ids.js'
import { evictOldest } from '../cache-limit.js'
import { isClaim, isPosition } from '../format/metadata.js'
import type { SnapshotPosition } from '../model/backend.js'
import { newestFirst } from '../model/order.js'
import type { UnitSummary } from './replica-server.js'

export interface Located {
  /** The members that know something of the unit, or have yet to say. */
  readonly sources: readonly Uid[]
  /**
   * The sources that must answer, because each is the one chosen to supply the latest claim, tombstone or
   * index entry. The owner does not ask the other members that have it.
   */
  readonly required: readonly Uid[]
}

/**
 * The index covers everything that members have saved under leases. But a member can bring other snapshots
 * on its disk, saved without a lease or in another history. So each incarnation is asked about each unit.
 */
export class SurveyCoverage {
  /** Numbers the members in the order in which this node has seen them. */
  #arrivals = new Map<Uid, number>()
  #lastArrival = 0
  /** For each unit: the members up to the number `askedUpTo` have nothing to add, except for `sources`. */
  readonly #units = new Map<string, Located & { readonly askedUpTo: number }>()

  /** Starts a survey. Returns the members that have not been asked about all these units. */
  begin(units: readonly string[], members: readonly Member[]): ReadonlySet<Uid> {
    this.#arrivals = new Map(members.map(({ uid }) => [uid, this.#arrivals.get(uid) ?? ++this.#lastArrival]))
    const reachable = new Set(members.flatMap((one) => (one.reachability === 'reachable' ? one.uid : [])))
    // Safety: any member may know what a lost source stood for.
    for (const unit of units)
      if (this.#units.get(unit)?.required.some((uid) => !reachable.has(uid))) this.#units.delete(unit)
    const askedUpTo = units.reduce(
      (least, unit) => Math.min(least, this.#units.get(unit)?.askedUpTo ?? 0),
      this.#lastArrival,
    )
    return new Set([...this.#arrivals].flatMap(([uid, arrival]) => (arrival > askedUpTo ? uid : [])))
  }

  /**
   * Completes the survey of a unit. `isOwnEntry`: it has no index entry, or one by an owner in this cluster.
   */
  end(
    unit: string,
    members: readonly Member[],
    summaries: ReadonlyMap<Uid, UnitSummary>,
    isOwnEntry: boolean,
  ): Located {
    const unanswered = this.#possibleSources(unit, members).filter((uid) => !summaries.has(uid))
    const stillRequired = this.#units.get(unit)?.required.filter((uid) => !summaries.has(uid)) ?? []
    const required = [...new Set([...stillRequired, ...requiredIn(summaries, isOwnEntry)])]
    const sources = [...new Set([...unanswered, ...sourcesIn(summaries, members), ...required])]
    this.#units.set(unit, { askedUpTo: this.#lastArrival, sources, required })
    evictOldest(this.#units)
    return { sources, required }
  }

  #possibleSources(unit: string, members: readonly Member[]): readonly Uid[] {
    const { askedUpTo = 0, sources } = this.#units.get(unit) ?? {}
    const known = new Set(sources)
    const isNew = (uid: Uid) => (this.#arrivals.get(uid) ?? Number.POSITIVE_INFINITY) > askedUpTo
    return members.map(({ uid }) => uid).filter((uid) => isNew(uid) || known.has(uid))
  }
}

/** The holders, the founders, and the members that those wait for. */
function sourcesIn(summaries: ReadonlyMap<Uid, UnitSummary>, members: readonly Member[]): readonly Uid[] {
  const all = [...summaries]
  const founders = all.filter(([, { awaits }]) => awaits !== undefined)
  const awaited = new Set(founders.flatMap(([, { awaits }]) => readNames(awaits)))
  return [
    ...[...all.filter(([, { mayHold }]) => mayHold === true), ...founders].map(([uid]) => uid),
    ...members.filter(({ nodeId }) => awaited.has(nodeId)).map(({ uid }) => uid),
  ]
}

/** Every member may have a claim, a tombstone or an index entry. One with the latest of each suffices. */
function requiredIn(summaries: ReadonlyMap<Uid, UnitSummary>, isOwnEntry: boolean): readonly Uid[] {
  const withLatest = (positionIn: (summary: UnitSummary) => unknown): Uid[] => {
    let latest: readonly [Uid, SnapshotPosition] | undefined
    for (const [uid, summary] of summaries) {
      const position = positionIn(summary)
      if (isPosition(position) && (latest === undefined || newestFirst(position, latest[1]) < 0))
        latest = [uid, position]
    }
    return latest === undefined ? [] : [latest[0]]
  }
  return [
    ...withLatest(({ claim }) => claim && isClaim(claim) && { ...claim, version: 0 }),
    ...withLatest(({ claim }) => claim && isClaim(claim) && claim.discarded),
    // The members' own entries matter only if one from another cluster has replaced them.
    ...(isOwnEntry ? [] : withLatest(({ ownHolders }) => ownHolders)),
  ]
}
