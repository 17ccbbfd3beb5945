/** Every bound of the bootstrap, in one place. All times are in milliseconds. */
export const BOOTSTRAP_LIMITS = {
  /** Contact points that are looked at; a discovery that names more counts as one that failed. */
  contactPointsMax: 12_288,
  /** Connections being opened at once: those that are open are kept, and cost nothing to use. */
  dialsMax: 8,
  /** Contact points asked by one node in a second: with more of them the interval grows. */
  probesPerSecondMax: 25,
  /** A connection that would be silent for longer is given up and made anew: uWebSockets.js closes one after 10 s. */
  silenceMaxMs: 8000,
  /** How long a lookup may take. */
  lookupTimeoutMs: 5000,
  /** What a contact point answers is smaller. */
  answerBytesMax: 16 * 1024,
  /** Members that a contact point names. */
  membersNamedMax: 5,
  /** Where the contact point of whoever asks is told. */
  askerBytesMax: 300,
  /** The longest interval between two probes: a management server keeps a silent connection for longer. */
  probeIntervalMaxMs: 30_000,
  /** A silent contact point is tried again after no more than this, or the interval where that is longer. */
  backoffMaxMs: 15_000,
  /** The same for a discovery that fails. */
  lookupBackoffMaxMs: 15_000,
  /** A contact point that seems to have changed is asked out of turn, but no sooner after the last time than this. */
  wakeGapMs: 100,
  /** The leader of a cluster looks for others of its name once in so many intervals of lookups, and asks so many contact points each time. */
  lookoutIntervals: 10,
  lookoutProbesMax: 16,
} as const
