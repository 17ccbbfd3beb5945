/** An offer declares that a member can run a group of units. This file also derives the units' names. */
import { SHARD_SIGN } from '../../../membership/model/shard-sign.js'

export interface Offer {
  /** The name that the user has declared. */
  readonly group: string
  /**
   * Where the units run:
   * - `oldest`: one unit, on the oldest member that offers it;
   * - `spread`: shards, balanced over all members that offer them;
   * - `home`: one unit, which stays with its owner. A backup owner gets it only if no other member can.
   */
  readonly placement: 'oldest' | 'spread' | 'home'
  /** The number of shards, named `group#0` and so on. If it is 0, the group is a single unit. */
  readonly shards: number
  readonly standBy: StandBy | undefined
  /** The member keeps its units, but takes no more. */
  readonly isPaused?: boolean | undefined
  /** The `version` of the member's typed state. */
  readonly stateVersion?: number | undefined
}

export interface StandBy {
  /** How long the unit must have been without an owner. */
  readonly afterMs: number
  /** Whether the backup owner hands the unit back as soon as a regular owner is available. */
  readonly handsBack: boolean
}

export function unitsOf({ group, shards }: Offer): readonly string[] {
  return shards === 0 ? [group] : Array.from({ length: shards }, (_, shard) => shardOf(group, shard))
}

export { SHARD_SIGN }

export function shardOf(group: string, shard: number): string {
  return `${group}${SHARD_SIGN}${shard}`
}

/** The group of a unit, if it is in `groups`. */
export function groupOf<T>(unit: string, groups: ReadonlyMap<string, T>): string | undefined {
  if (groups.has(unit)) return unit
  const group = unit.slice(0, unit.lastIndexOf(SHARD_SIGN))
  return unit.includes(SHARD_SIGN) && groups.has(group) ? group : undefined
}

/** The name under which operators see the coordinator's lock table. */
export const LOCK_TABLE_UNIT = 'skein:locks'
