/** What the accuracy benchmark measures, and how its engines tell it. One result is one line of `--json`. */
import type { OwnScenario } from './own/scenario.js'

/** A: detectors on traces. B: whole protocols in simulated time. C: live processes. */
export type EngineName = 'A' | 'B' | 'C'

/** Who makes a mistake: one observer, a node's observers by their rule, or the view that every correct node ends up with. */
export type Level = 'link' | 'node' | 'cluster'

/** What the times of a trace are. Only with one clock do detection times have the delay of the link, no less and no more. */
export type Timing = 'one clock' | 'two clocks' | 'arrivals' | 'round trips'

/**
 * Quality of service after Chen, Toueg and Aguilera (2002). Detection times run from the crash to the suspicion that is never withdrawn,
 * for a crash right after a beat was sent where an engine can choose. NaN: this scenario has no such figure; `null` in JSON.
 */
export interface AccuracyResult {
  readonly scenario: string
  readonly engine: EngineName
  readonly detector: string
  /** The detector's one knob, on its own scale; NaN for a detector without one. */
  readonly threshold: number
  readonly level: Level
  /** Mistakes (suspicions of living peers) a node and day. */
  readonly mistakesPerNodeDay: number
  /** With 95 % confidence there are no more; see `replay/confidence.ts`. */
  readonly mistakesUpper95: number
  readonly tdP50Ms: number
  readonly tdP99Ms: number
  /** Mean duration of a mistake. */
  readonly tmMeanMs: number
  /** Probability that a peer that lives is trusted at a random moment. */
  readonly pA: number
  readonly bytesPerNodeSecond: number
  /** With 95 % confidence there are no fewer. */
  readonly mistakesLower95?: number
  /** So many mistakes one cause can make at once: one for each link of an observer, or for each view of a cluster. */
  readonly mistakesPerCause?: number
  readonly tdMeanMs?: number
  /**
   * Each holds with 95 % confidence. Of simulated and live faults, if they were three at least. Where some were never detected there is no
   * upper end, and the lower one is the fastest detection.
   */
  readonly tdMeanLowerMs?: number
  readonly tdMeanUpperMs?: number
  /** Simulated or live faults that were to be detected, and those of them that never were. */
  readonly faults?: number
  readonly undetected?: number
  /** Recordings or runs that are taken together here, each with a seed of its own. */
  readonly replicates?: number
  /** What was seen, from which rates are made. */
  readonly mistakes?: number
  readonly nodeDays?: number
  /** Mistakes by healthy observers about healthy subjects. */
  readonly mistakesAtHealthy?: number
  readonly messagesPerNodeSecond?: number
  /** How often the view of a correct node has changed in one run, on average. */
  readonly viewChanges?: number
  /** 0, 1, .. 100 % quantiles of the detection time, for its distribution. */
  readonly tdQuantilesMs?: readonly number[]
  /** This is the detector's default setting. */
  readonly isDefault?: boolean
  /** A protocol at the pace at which it sends as many messages as skein, while nothing happens. */
  readonly isAtBudget?: boolean
  /** What is set beside the threshold: a detector's other settings, or the constants in which a protocol differs from its defaults. */
  readonly settings?: Readonly<Record<string, number | string | boolean>>
  /** Of the run, in lines of JSON and in CSV: the version of skein, and the seed or the file that the beats came from. */
  readonly version?: string
  readonly seed?: number
  readonly trace?: string
  readonly isQuick?: boolean
  /** Of a user's trace. */
  readonly timing?: Timing
  /** What was varied within the scenario, such as `frozenMs`, `runningMs`, `concurrent`, `without`. */
  readonly parameters?: Readonly<Record<string, number | string>>
}

export interface EngineOptions {
  /** A sample of everything within seconds, instead of the whole. */
  readonly quick: boolean
  /** Decides everything that is drawn. */
  readonly seed: number
  /** Which scenarios (`S0` .. `S18`, `S5a`), by name; all if undefined. */
  readonly scenarios?: readonly string[] | undefined
  /** Which detectors or protocols, by name; all if undefined. */
  readonly detectors?: readonly string[] | undefined
  /** Files with detectors of a user's own, which engine A plays besides. */
  readonly modules?: readonly string[] | undefined
  /** A user's scenario, which is played instead of `scenarios`. */
  readonly own?: OwnScenario | undefined
  /** Engines A and B play so many times as many replicates. Default 1. */
  readonly repeat?: number | undefined
}

export interface Reporter {
  result(result: AccuracyResult): void
  /** Share of this engine's work that is done, 0 to 1, and what it is at. */
  progress(share: number, doing: string): void
}

export type Engine = (options: EngineOptions, reporter: Reporter) => Promise<void>
