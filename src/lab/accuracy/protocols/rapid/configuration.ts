/**
 * A view of Rapid: its members, and who watches whom in it (section 4.1 of the paper). All members of a view share one.
 *
 * Each member watches those that stand K pseudo-random distances behind it on one ring, not its successors on K rings: these are K different
 * ones, and are watched by K different ones, in a small cluster, too.
 */
import { mix } from '../../../../core/model/hash.js'
import { ringOf } from '../rings.js'

/** K. */
export const OBSERVERS = 10

export class Configuration {
  private readonly places: ReadonlyMap<number, number>
  private readonly distances: readonly number[]

  constructor(
    readonly number: number,
    readonly members: readonly number[],
  ) {
    this.members = ringOf(members, number)
    this.places = new Map(this.members.map((member, place) => [member, place]))
    this.distances = distancesOf(number, members.length)
  }

  has(member: number): boolean {
    return this.places.has(member)
  }

  /** Whom this member watches. */
  subjectsOf(observer: number): readonly number[] {
    return this.behind(observer, 1)
  }

  observersOf(subject: number): readonly number[] {
    return this.behind(subject, -1)
  }

  /** Without these. */
  without(removed: readonly number[]): Configuration {
    return new Configuration(
      this.number + 1,
      this.members.filter((member) => !removed.includes(member)),
    )
  }

  private behind(member: number, direction: 1 | -1): number[] {
    const { members, distances } = this
    const place = this.places.get(member)
    if (place === undefined) return []
    return distances.map(
      (distance) => members[(place + direction * distance + members.length) % members.length]!,
    )
  }
}

/** K different ones, or as many as there are. */
function distancesOf(number: number, members: number): number[] {
  const all = Array.from({ length: Math.max(0, members - 1) }, (_, i) => i + 1)
  return all.sort((a, b) => mix(a ^ mix(number)) - mix(b ^ mix(number))).slice(0, OBSERVERS)
}
