/** The default duration of a grant: half the default `stableAfterMs`. */
export const TTL_MS = 10_000
