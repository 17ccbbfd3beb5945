/**
 * The result and engine types of the accuracy benchmark. One result is one line of `--json`. Field names
 * follow Chen et al., who call a false positive a "mistake".
 */
import type { CustomScenario } from './custom/scenario.js'

/** The benchmark's engines: A replays traces, B simulates protocols, and C runs live processes. */
export type EngineName = 'A' | 'B' | 'C'

/** Where a suspicion is counted: at one observer, in one node's view, or across the cluster. */
export type Level = 'link' | 'node' | 'cluster'

/** How a trace was timed. Only with one clock do detection times include exactly the one-way delay. */
export type Timing = 'one clock' | 'two clocks' | 'arrivals' | 'round trips'

/**
 * Quality-of-service metrics after Chen, Toueg and Aguilera (2002). Detection time (`td`) runs from a crash
 * to the permanent suspicion. Engine A crashes the peer right after it sends a heartbeat. A metric that does
 * not apply is NaN, or `null` in JSON.
 */
export interface AccuracyResult {
  readonly scenario: string
  readonly engine: EngineName
  readonly detector: string
  /** The detector's main tuning parameter, or NaN if it has none. In engine B, the probe interval in ms. */
  readonly threshold: number
  readonly level: Level
  /** False positives (suspicions of live peers) per node and day. In a replay, per link and day. */
  readonly mistakesPerNodeDay: number
  /** The 95% upper bound of the rate. See `figures.ts`. */
  readonly mistakesUpper95: number
  readonly tdP50Ms: number
  readonly tdP99Ms: number
  /** Mean duration of a false positive. */
  readonly tmMeanMs: number
  /** Query accuracy: the probability that a live peer is trusted at a random moment. */
  readonly pA: number
  readonly bytesPerNodeSecond: number
  /** The 95% lower bound of the false-positive rate. */
  readonly mistakesLower95?: number
  /** False positives that one event can cause: one per link of an observer, or one per view of a cluster. */
  readonly mistakesPerCause?: number
  readonly tdMeanMs?: number
  /**
   * One-sided 95% bounds of the mean, given at least three simulated or live faults. If some faults went
   * undetected, there is no upper bound and the lower one is the fastest detection.
   */
  readonly tdMeanLowerMs?: number
  readonly tdMeanUpperMs?: number
  /** The number of simulated or live faults to detect. */
  readonly faults?: number
  readonly undetected?: number
  /** The number of independently seeded traces or runs in this result. */
  readonly replicates?: number
  /** The observed count from which the rate is computed. */
  readonly mistakes?: number
  readonly nodeDays?: number
  /** False positives by healthy observers about healthy subjects. */
  readonly mistakesAtHealthy?: number
  readonly messagesPerNodeSecond?: number
  /** Includes TCP's acknowledgements and retransmissions. For skein, only scenario S19 counts them. */
  readonly packetsPerNodeSecond?: number
  /** Mean view changes per healthy node and run. */
  readonly viewChanges?: number
  /** Percentiles 0 to 100 of the detection time. */
  readonly tdQuantilesMs?: readonly number[]
  /** The figures of each simulated run. Runs with the same index had the same faults, so they form a pair. */
  readonly mistakesByRun?: readonly number[]
  readonly tdMeanMsByRun?: readonly number[]
  /**
   * False positives in consecutive parts of the trace, with this setting slowed to a common mean detection
   * time. The key is that time in heartbeat intervals. See `replay/engine.ts`.
   */
  readonly mistakesAtEqualTime?: Readonly<Record<string, readonly number[]>>
  /** This is the detector's default setting. */
  readonly isDefault?: boolean
  /** True if the protocol's interval gives the same idle message rate as skein's. */
  readonly isAtBudget?: boolean
  /** A detector's settings other than the threshold, or a protocol's non-default constants. */
  readonly settings?: Readonly<Record<string, number | string | boolean>>
  /** The skein version. With `seed` or `trace`, it identifies the run in JSON and CSV output. */
  readonly version?: string
  readonly seed?: number
  readonly trace?: string
  readonly isQuick?: boolean
  /** Set for a user's trace. */
  readonly timing?: Timing
  /** True if the user's trace does not show its losses. No detector is then ranked. */
  readonly hasUnknownLosses?: boolean
  /** Identifies the case within the scenario, for example by `frozenMs` or `without`. */
  readonly parameters?: Readonly<Record<string, number | string>>
}

export interface EngineOptions {
  /** Runs a short sample of each scenario. */
  readonly quick: boolean
  /** Seeds all random numbers. */
  readonly seed: number
  /** Scenario ids, such as `S5a`. Default: all. */
  readonly scenarios?: readonly string[] | undefined
  /** Runs only this condition of scenario S19 (systems as shipped). */
  readonly condition?: string | undefined
  /** Detector or protocol names. Default: all. */
  readonly detectors?: readonly string[] | undefined
  /** Paths of custom detector modules, which engine A runs in addition. */
  readonly modules?: readonly string[] | undefined
  /** A custom scenario to run instead of `scenarios`. */
  readonly own?: CustomScenario | undefined
  /** Multiplies the replicates of engines A and B. Default: 1. */
  readonly repeat?: number | undefined
}

/** Heartbeat options for the links of a trace that share one interval. */
export interface Recommendation {
  readonly intervalMs: number
  /** Heartbeats in these links, and how many of them were lost. */
  readonly beats: number
  readonly lost: number
  /** How many of the losses follow only from gaps in the times of the rows. */
  readonly inferred?: number
  /** Why the losses cannot be believed, each with its remedy. If there is a reason, nothing is recommended. */
  readonly doubts?: readonly string[] | undefined
  /** Links of the whole trace that had too few arrivals to evaluate. */
  readonly skippedLinks?: number
  /** What the reader had to assume about the file, one sentence each. */
  readonly assumptions?: readonly string[] | undefined
  /** False only if the trace shows that other options are better than skein's defaults. */
  readonly keepsDefaults: boolean
  /**
   * Evidence for the target of one false positive per link and day:
   * - `proven`: the 95% upper bound meets it;
   * - `open`: the trace is too short to prove or refute it;
   * - `missed`: the 95% lower bound exceeds it.
   */
  readonly target: 'proven' | 'open' | 'missed'
  /** The replay of skein's detector with the recommended `acceptablePauseMs`, or the defaults' equivalent. */
  readonly result: AccuracyResult
}

export interface Reporter {
  recommendation?(recommendation: Recommendation): void
  result(result: AccuracyResult): void
  /** Reports the engine's progress from 0 to 1, and its current activity. */
  progress(share: number, doing: string): void
}

export type Engine = (options: EngineOptions, reporter: Reporter) => Promise<void>
