/** What members can run, and what that comes to in units: things of which there must never be two. */

export interface Offer {
  /** Its units are named after it. */
  readonly group: string
  /**
   * `oldest`: one unit, on the oldest member that offers it. `spread`: shards, spread over all that offer them. `home`: one unit, with whoever has it; a
   * stand-by has it only while nobody else can.
   */
  readonly placement: 'oldest' | 'spread' | 'home'
  /** Of a spread group: its units are `group#0` and so on. Else 0: the group is the unit. */
  readonly shards: number
  readonly standBy: StandBy | undefined
}

export interface StandBy {
  /** How long the unit must have been without an owner. */
  readonly afterMs: number
  /** Whether it is given back as soon as somebody else can have it. */
  readonly handsBack: boolean
}

export function unitsOf({ group, shards }: Offer): readonly string[] {
  return shards === 0 ? [group] : Array.from({ length: shards }, (_, shard) => shardOf(group, shard))
}

/** Names of groups have no such sign. */
export const SHARD_SIGN = '#'

export function shardOf(group: string, shard: number): string {
  return `${group}${SHARD_SIGN}${shard}`
}

/** The group that a unit belongs to, if it is among these. */
export function groupOf<T>(unit: string, groups: ReadonlyMap<string, T>): string | undefined {
  if (groups.has(unit)) return unit
  const group = unit.slice(0, unit.lastIndexOf(SHARD_SIGN))
  return unit.includes(SHARD_SIGN) && groups.has(group) ? group : undefined
}

/** The unit that decides who holds each lock. */
export const LOCK_TABLE_UNIT = 'skein:locks'
