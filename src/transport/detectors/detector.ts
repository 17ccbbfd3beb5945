/**
 * A failure detector for one peer. It turns heartbeats into a suspicion level and a deadline (the freshness
 * point). Detectors read no clock: callers pass monotonic times in milliseconds.
 */
export interface FailureDetector {
  /**
   * Records a heartbeat. The caller must drop heartbeats that are not newer than the last one.
   *
   * `sequence` increases by one per heartbeat sent. `sentMs` is on the sender's monotonic clock, so only its
   * differences are meaningful. If `learn` is false, the heartbeat ends the silence without becoming a
   * sample.
   */
  heartbeat(arrivedMs: number, sequence: number, sentMs: number, learn?: boolean): void
  /**
   * Level of suspicion on the detector's own scale: finite, at least 0, and never falling between heartbeats.
   * 0 before the first heartbeat.
   */
  level(nowMs: number): number
  /** Whether the peer is suspected now; never before the first heartbeat. */
  suspects(nowMs: number): boolean
  /**
   * The time at which the peer is suspected unless a heartbeat arrives. Infinity before the first heartbeat.
   */
  suspectAtMs(): number
  /** Time since the last heartbeat; 0 before the first. */
  silentMs(nowMs: number): number
  /**
   * Reports a pause of the observing process. Call it before delivering the heartbeats queued during the
   * pause.
   */
  observerPaused?(fromMs: number, toMs: number): void
}
