/** Every bound of the ways around a link that has failed. Times in milliseconds. */
export const DETOUR_LIMITS = {
  /** Peers that owe a word are looked at so often. Silence is counted in looks, so that a pause of this process is charged to nobody. */
  lookMs: 100,
  /** After so many looks without a word a peer comes last where there is a choice. Several times `ackDelayMs`. */
  silentLooks: 4,
  /** After so many other members are asked whether they reach it; twice as many each time that it was only slow, up to the second. */
  searchLooks: 5,
  searchLooksMax: 20,
  /** So long that is remembered. */
  slowKeptMs: 30_000,
  /** For so many looks after it was late itself, a process asks others only after the second. */
  busyLooks: 10,
  searchLooksBusy: 50,
  /** Twice as many, too, for each change of the way after which nothing was acknowledged: on a slow one a frame takes long. */
  switchLooksMax: 160,
  /** A peer that was only busy answers both ways at once. Its own word has so long to come after that of another member. */
  graceLooks: 2,
  /** From the end of one search in vain to the next. */
  againLooks: 10,
  /** Where there was a way a moment ago, so many searches follow each other before what waits for an answer is given up. */
  missesMax: 3,
  /** Silent for so long while it answers another member, and with no way around: requests are refused. */
  cutOffLooks: 20,
  /** Silent for so long it loses its keys in routers, whatever others say. */
  lostLooks: 50,
  /** A probe alone starts a search after so many looks, by when the common view tells of one that is gone; then after twice as many, up to the second. */
  probeLooks: 50,
  probeLooksMax: 300,
  /** One that is lost is probed so often, also while nobody asks about it. */
  lostProbeMs: 30_000,
  /** The direct way is tried again after so many looks, then after twice as many each time, up to the second. */
  directLooks: 10,
  directLooksMax: 80,
  /** The log tells of a detour that has outlasted the first of these tries: a peer that was busy is back by then. */
  toldLooks: 20,
  /** At once. Where many peers fall silent together a cut has struck them, and each search would have others dial across it. */
  searchesMax: 2,
  /** Members that one search asks, and how long it waits for them. */
  askedMax: 3,
  askTimeoutMs: 2500,
  /** What a lane may have written that its stream has not taken yet. */
  tunnelBytesMax: 256 * 1024,
} as const
