/** The limits of the bootstrap. */
export const BOOTSTRAP_LIMITS = {
  /** A lookup with more results counts as failed. */
  contactPointsMax: 12_288,
  /** Connections that are being opened at the same time. */
  dialsMax: 8,
  /** Per node. With more contact points, the probe interval grows. */
  probesPerSecondMax: 25,
  /** A connection that would be idle for longer is closed: uWebSockets.js drops it after 10 s. */
  silenceMaxMs: 8000,
  lookupTimeoutMs: 5000,
  answerBytesMax: 16 * 1024,
  /** Members in one answer. */
  membersNamedMax: 5,
  /** The length of the `from` parameter of a probe. */
  askerBytesMax: 300,
  probeIntervalMaxMs: 30_000,
  /** The longest back-off after failed probes, unless the probe interval is longer. */
  backoffMaxMs: 15_000,
  lookupBackoffMaxMs: 15_000,
  /** The minimum time between two probes of one contact point. */
  wakeGapMs: 100,
  /**
   * The leader searches for other clusters once in this many lookup intervals, or in each while its last
   * search found no reachable member of its own.
   */
  searchIntervals: 10,
  searchProbesMax: 16,
} as const
