/** Separates the name of a sharded type from the number of a shard. No unit's name contains it. */
export const SHARD_SIGN = '#'
