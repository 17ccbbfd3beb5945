/** The limits of a transport's routers. Times are in milliseconds. */
export const INSTANCE_LIMITS = {
  /** Addresses per router. Each costs a connection with heartbeats. */
  addressesMax: 1024,
  /** Distinct targets with open routers, per transport. */
  targetsMax: 256,
  /** The time between lookups doubles from the minimum after each change. */
  lookupMinMs: 250,
  lookupMaxMs: 5000,
  /** The longest time between lookups while no instance is available. */
  lookupUrgentMs: 1000,
  lookupTimeoutMs: 10_000,
  /** Once one instance is connected, waiting calls give the others this long, so that they are spread too. */
  spreadMs: 100,
  /** Once a standby is connected, the first calls give the preferred instances this long. */
  standbyAfterMs: 1000,
  /** A new instance is chosen after this time even without an answer, which a member never sends. */
  subscribeTimeoutMs: 200,
  /** The time after which a name that a certificate has lacked is checked again. */
  nameRecheckMs: 5000,
} as const

/** The limits of the estimate of a balancer's weights. Answers are those that an even balancer gives one instance. */
export const WEIGHT_LIMITS = {
  /** A deviation counts if chance explains it with less than this probability. */
  chance: 1e-4,
  /** The answers that each tally covers. */
  longAnswers: 256,
  shortAnswers: 32,
  /** A change with this probability starts a search. So does a deviation, until the tally has that many answers. */
  openChance: 0.05,
  openAnswers: 64,
  /** No estimate rules out the answers of the other instances. */
  shareMax: 0.99,
  talliesMax: 128,
} as const

/** The limits of the samples of one balanced address. */
export const SAMPLE_LIMITS = {
  /** The instances that a router uses. Of more, it keeps a random subset. */
  instancesMax: 32,
  /** The samples of a round, which is also the most that run at once, and the shortest time between rounds. */
  roundSamples: 4,
  roundMs: 250,
  /** The time between samples outside a search. It grows to the maximum while only the fallback works. */
  pauseMs: 1000,
  pauseMaxMs: 30_000,
  /** The times between rounds and between samples are at least these multiples of a sample's duration. */
  searchStretch: 20,
  pauseStretch: 40,
  stretchedMaxMs: 5000,
  /** A search ends when one more instance would have evaded it with this probability. */
  searchMissChance: 0.02,
  /** An absence with this probability starts a search, and one with that probability removes the instance. */
  doubtChance: 0.05,
  forgetChance: 1e-6,
  /** How long the first calls wait for the lookup of an advertised name, and for the answer at an advertised address. */
  lookupWaitMs: 100,
  verifyWaitMs: 20,
  /** A verified instance that has not connected within this time is hidden. */
  connectMs: 10_000,
  /** The back-off before a hidden instance is verified again. */
  verifyAgainMinMs: 1000,
  verifyAgainMaxMs: 300_000,
} as const
