/** The data of a load report, shared by the HTML page and the `--results` file. */
import type { RunFacts } from '../../report/run-facts.js'
import type { Growth } from '../growth.js'
import type { HostFacts, LoadResult, Verdict } from '../result.js'

export interface Measured {
  readonly run: RunFacts
  /** Downing settings and user-supplied options, by dotted path. */
  readonly settings: Readonly<Record<string, unknown>>
  /** A description of each flow, by name. */
  readonly flows: Readonly<Record<string, string>>
  /** Empty for a test on one machine. */
  readonly hosts: readonly HostFacts[]
  /** In the order in which they were measured. */
  readonly results: readonly LoadResult[]
  /** Set if several cluster sizes were measured. */
  readonly growth?: Growth | undefined
  readonly verdicts: readonly Verdict[]
  /** Why the test was aborted, if it was. */
  readonly breakdown?: string | undefined
}

export interface LoadReport extends Measured {
  readonly summary: Summary
}

/** The conclusion of a test. */
export interface Summary {
  /**
   * True if the test was not aborted, every scenario converged, every flow had a successful call, every
   * limit was met, and no node or handler needs more CPU time than real machines would give it.
   */
  readonly hasPassed: boolean
  /** Something went wrong that does not fail the test by itself, such as some failed calls. */
  readonly hasWarnings: boolean
  readonly verdict: string
  /** Explanations and remedies. A note alone is no warning. */
  readonly notes: readonly string[]
  /** What happened and when: a sentence for each of the main scenarios with a fault. */
  readonly story: readonly string[]
  readonly answers: readonly Answer[]
}

export interface Answer {
  readonly question: string
  /** The headline of a summary card. */
  readonly answer: string
  readonly details: readonly string[]
  readonly isBad: boolean
}
