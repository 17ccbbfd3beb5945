/** The bounds of the checks whether a member reaches its arbiter and its snapshot store. */
export const ACCESS_LIMITS = {
  /** The gap between two checks of one member. It grows by member, so that an outage causes a bounded load. */
  gapMs: 2000,
  gapMsPerMember: 20,
  /** How many other members one check asks. */
  askedMax: 4,
  /** Attempts within the timeout of one probe, because a store may fail a few requests of every member. */
  probeAttempts: 4,
  /** How much longer than its probe another member may take to respond. */
  responseMs: 1000,
  /** Each member reads the arbiter once per this many gaps, although only the coordinator needs it. */
  arbiterGaps: 15,
  /** The timeout of one probe of the snapshot store. */
  storeProbeMs: 5000,
  /** A probe that the store has not settled keeps further ones back for this long. */
  storeHungMs: 60_000,
  /** A claim that takes longer starts a check. */
  slowClaimMs: 2000,
  /** How long only this member must lack the store before it gives up running units. */
  handOverMs: 10_000,
  reasonCharactersMax: 400,
} as const
