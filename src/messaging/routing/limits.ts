/** Defaults and limits of routers. Times are in milliseconds. */
export const ROUTING_LIMITS = {
  /** Default and maximum number of attempts per request, including the first. */
  attemptsMax: 3,
  attemptsCeiling: 16,
  /** Refusals for a missing handler that do not count as attempts of a request. */
  refusalsMax: 64,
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

/** The connections that a node opens in advance for its routers. */
export const WARM_LIMITS = {
  perPool: 8,
  perNode: 64,
  /** All members together keep about this many connections to one pool, and each at least one. */
  perCluster: 1024,
  /** The shortest time between two choices of the members. */
  updateMs: 250,
} as const

/** How routers learn from outcomes. */
export const OUTLIER_LIMITS = {
  /** A round takes calls for this long, or this many. While `roundsMax` await their verdict, it takes more. */
  roundMs: 100,
  roundCalls: 256,
  roundsMax: 32,
  /** A call is overdue after `overdueMinMs`, and after this multiple of the mean latency. */
  overdueFactor: 4,
  overdueMinMs: 1000,
  /** The weight of one call in a mean latency. */
  latencyWeight: 1 / 8,
  /** The calls of one round to one member count as at most this many. */
  weightMax: 16,
  /** An outlier's success rate is below this fraction of its peers'. */
  successRatio: 0.8,
  /** Among equal members, one comparison in 10^7 reaches this log-likelihood ratio by chance. */
  evidenceMin: 14,
  failuresMin: 3,
  /** An unproven suspicion starts afresh after this many calls. */
  suspicionCallsMax: 512,
  /** The time between the probes of an avoided member. */
  backoffMinMs: 1000,
  backoffMaxMs: 16_000,
  busyMs: 100,
  /** At most one call in this many is a probe. A probe that its caller may see fail is rarer, up to `backoffMaxMs`. */
  callsPerProbe: 10,
  callsPerRiskyProbe: 150,
  /** How long the outcomes of an unused type, and the back-off of a recovered member, are kept. */
  forgetMs: 60_000,
  /** Message types per pool, pools per node, and avoided members in one report. */
  typesMax: 1024,
  poolsMax: 256,
  reportedMax: 256,
} as const

/** When calls leave the local zone. */
export const ZONE_LIMITS = {
  /** The zone is slow after this many calls in a row took `slowFactor` x the expected latency + `slackMs`. */
  slowInRow: 3,
  slowFactor: 2,
  slackMs: 50,
  /** Until they are measured, other zones are expected to answer within this share of the timeout. */
  timeoutShare: 1 / 8,
  /** A measurement is valid for this time, and for this multiple of itself. */
  remoteValidMs: 10_000,
  remoteValidLatencies: 20,
  /** The bounds of the balance of sample calls, and what a failure in another zone takes from it. */
  samplesMax: 32,
  sampleDebtMax: 32,
  failedSampleCost: 16,
} as const
