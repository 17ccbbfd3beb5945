/** Timing and limits of relaying around a failed link. Times are in milliseconds, or in ticks of `tickMs`. */
export const RELAY_LIMITS = {
  /**
   * Interval between route checks. Silence is counted in ticks, so a local process pause is not blamed on a
   * peer.
   */
  tickMs: 100,
  /** Silence after which routers prefer other members. It is several times `ackDelayMs`. */
  silentTicks: 4,
  /**
   * Silence before a relay search starts. It doubles, up to the maximum, each time the peer was only slow.
   * With `graceTicks`, it outlasts an ack over a link that takes 400 ms each way, however quick the search is.
   */
  searchTicks: 8,
  searchTicksMax: 20,
  /** How long that longer threshold applies. */
  slowKeptMs: 30_000,
  /** For `busyTicks` after local event loop lag, the search threshold is `searchTicksBusy`. */
  busyTicks: 10,
  searchTicksBusy: 50,
  /**
   * The threshold also doubles, up to this, for each route switch without progress, since the new route may
   * be slow.
   */
  switchTicksMax: 160,
  /**
   * Wait for a direct acknowledgement after a relay is found. A peer that was only busy responds on both
   * paths.
   */
  graceTicks: 2,
  /** Pause after a failed search. */
  againTicks: 10,
  /** Failed searches for a replacement relay before pending requests are rejected. */
  missesMax: 3,
  /** Silence after which requests are refused, if the peer responds to other members and none can relay. */
  cutOffTicks: 20,
  /** Silence after which routers move the peer's keys, whatever other members report. */
  lostTicks: 50,
  /**
   * Search threshold and its backoff limit if only probes are pending. It leaves the failure detector time to
   * act.
   */
  probeTicks: 50,
  probeTicksMax: 300,
  /** Interval between probes of a lost peer. */
  lostProbeMs: 30_000,
  /** Initial and maximum backoff between attempts to restore the direct connection. */
  directTicks: 10,
  directTicksMax: 80,
  /** Delay before relaying is logged. A peer that was only busy is back on a direct connection by then. */
  logTicks: 20,
  /**
   * Concurrent searches per endpoint. Many silent peers suggest a partition, and each search would make
   * others dial across it.
   */
  searchesMax: 2,
  /** Members queried per search, and the timeout of a query. */
  askedMax: 3,
  askTimeoutMs: 2500,
  /**
   * With more candidates, a first search queries only connected ones, if there are any. Otherwise one slow
   * coordinator would make every member open `askedMax` lanes.
   */
  manyCandidates: 64,
  /** Bytes buffered between a lane and its tunnel stream. */
  tunnelBytesMax: 256 * 1024,
} as const
