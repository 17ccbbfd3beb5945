/** Limits of `requestAll`. Times are in milliseconds. */
export const REQUEST_ALL_LIMITS = {
  /** Default number of recipients up to which no delegates are used. */
  directMax: 64,
  /**
   * Interval between checks of the delegates. Counting ticks avoids blaming them for a local process pause.
   */
  tickMs: 50,
  /** Silence before a second delegate is tried. It grows if all are slow, up to a third of the timeout. */
  silentTicks: 16,
  /** Delegates tried per group before its members get direct requests. */
  delegatesMax: 3,
  /** A delegate batches replies for `gatherMs`. After `holdMs` without any, it returns an empty batch. */
  gatherMs: 5,
  holdMs: 150,
  /** Size of one batch of replies. A single larger reply is sent alone. */
  batchBytesMax: 60 * 1024,
  /** Members per group, and concurrent groups per delegate. Beyond these, the delegate refuses the group. */
  groupMax: 1024,
  groupsMax: 4096,
  /** Capacity of a member's deduplication cache over all callers, in requests and in response bytes. */
  cachedMax: 16_384,
  cachedBytesMax: 16 * 1024 * 1024,
} as const
