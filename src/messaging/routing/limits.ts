/** Defaults and limits of routers. Times are in milliseconds. */
export const ROUTING_LIMITS = {
  /** Default and maximum number of attempts per request, including the first. */
  attemptsMax: 3,
  attemptsCeiling: 16,
  /** Default number of retries that each request adds to the budget. */
  retryRatio: 0.2,
  /** Default and maximum of the retries per second that are allowed regardless of traffic. */
  retryPerSecondMin: 10,
  retryPerSecondCeiling: 1_000_000,
  /** Length of the retry budget's sliding window. */
  retryWindowMs: 10_000,
  /** Number of buckets in that window. */
  retryWindowSlots: 10,
  /** Default and maximum time for which a member is avoided after a failed send. */
  setAsideMs: 500,
  setAsideCeilingMs: 60_000,
  /** Default and maximum number of pending requests per member before traffic spills to other zones. */
  zoneInFlightMax: 16,
  zoneInFlightCeiling: 1_000_000,
  /** Members listed in one error message. */
  namedMembersMax: 10,
} as const
