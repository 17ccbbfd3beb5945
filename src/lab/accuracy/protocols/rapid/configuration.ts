/**
 * A Rapid configuration: its members and monitoring topology (section 4.1 of the paper).
 *
 * The paper uses K rings. This model uses K pseudo-random offsets on one ring, which gives each member K
 * distinct observers and subjects even in a small cluster.
 */
import { mix } from '../../../../base/hash.js'
import { ringOf } from '../rings.js'

/** K in the paper. */
export const OBSERVERS = 10

export class Configuration {
  private readonly ringIndexes: ReadonlyMap<number, number>
  private readonly distances: readonly number[]

  constructor(
    readonly number: number,
    readonly members: readonly number[],
  ) {
    this.members = ringOf(members, number)
    this.ringIndexes = new Map(this.members.map((member, ringIndex) => [member, ringIndex]))
    this.distances = distancesOf(number, members.length)
  }

  has(member: number): boolean {
    return this.ringIndexes.has(member)
  }

  subjectsOf(observer: number): readonly number[] {
    return this.neighborsOf(observer, 1)
  }

  observersOf(subject: number): readonly number[] {
    return this.neighborsOf(subject, -1)
  }

  /** Returns the next configuration, without the removed members. */
  without(removed: readonly number[]): Configuration {
    return new Configuration(
      this.number + 1,
      this.members.filter((member) => !removed.includes(member)),
    )
  }

  private neighborsOf(member: number, direction: 1 | -1): number[] {
    const { members, distances } = this
    const ringIndex = this.ringIndexes.get(member)
    if (ringIndex === undefined) return []
    return distances.map(
      (distance) => members[(ringIndex + direction * distance + members.length) % members.length]!,
    )
  }
}

/** Chooses up to K distinct ring offsets. */
function distancesOf(number: number, members: number): number[] {
  const all = Array.from({ length: Math.max(0, members - 1) }, (_, i) => i + 1)
  return all.sort((a, b) => mix(a ^ mix(number)) - mix(b ^ mix(number))).slice(0, OBSERVERS)
}
