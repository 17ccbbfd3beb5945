/** Bounds on what users bring to the benchmark. Those of traces are in `trace/limits.ts`. */
export const ACCURACY_LIMITS = {
  /** How many times as often everything may be played: the beats of a case are in memory together. */
  repeatMax: 10,
  /** Points of one curve of a detector. */
  thresholdsMax: 200,
  /** Combinations of a detector's own settings. */
  curvesMax: 100,
  scenarioBytesMax: 1024 * 1024,
  /** Links of a scenario, and its clusters. */
  casesMax: 100,
  /** Of one link of a scenario. */
  beatsMax: 5_000_000,
  /** Stalls or outages of one kind on one link. */
  spellsMax: 5_000_000,
  nodesMax: 1000,
  runsMax: 100,
  faultsMax: 1000,
  /** Of one run of a cluster, in simulated time. */
  durationMsMax: 86_400_000,
} as const
