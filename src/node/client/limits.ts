/** The limits and timeouts of a cluster client. Times are in milliseconds. */
export const CLIENT_LIMITS = {
  contactsMax: 64,
  /** Default of `timeoutMs`. */
  connectMs: 10_000,
  /** The timeout of a poll: three times as long as a member holds it open. */
  silentMs: 3000,
  /** The delay between polls, which batches bursts of changes. */
  restMs: 20,
  /** A search polls this many connected peers, and as many members, every `searchMs`. */
  askedMax: 3,
  searchMs: 250,
  /** While messages wait for a shard, its location is fetched this often. */
  locateMs: 100,
  /** A gap of `pauseMs` between two checks counts as a process pause. */
  pauseCheckMs: 500,
  pauseMs: 2000,
} as const
