/** Bounds on custom detectors and scenarios. `trace/limits.ts` has the bounds on traces. */
export const ACCURACY_LIMITS = {
  /** Maximum of `--repeat`. All heartbeats of a case are held in memory. */
  repeatMax: 10,
  /** Thresholds per detector. */
  thresholdsMax: 200,
  /** Combinations of a detector's own settings. */
  curvesMax: 100,
  scenarioBytesMax: 1024 * 1024,
  /** Links per scenario, and clusters per scenario. */
  casesMax: 100,
  /** Heartbeats per link. */
  beatsMax: 5_000_000,
  /** Stalls or outages of one kind on one link. */
  episodesMax: 5_000_000,
  nodesMax: 1000,
  runsMax: 100,
  faultsMax: 1000,
  /** Simulated duration of one cluster run. */
  durationMsMax: 86_400_000,
} as const
