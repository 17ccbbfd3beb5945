/** What a report of load tests is made of, on its page as in its file. */
import type { RunFacts } from '../../report/run-facts.js'
import type { Growth } from '../growth.js'
import type { HostFacts, LoadResult, Verdict } from '../result.js'

export interface Measured {
  readonly run: RunFacts
  /** The strategy and its times, and the options that the user has given, by their dotted paths. */
  readonly settings: Readonly<Record<string, unknown>>
  /** What was called, in words, by the name of the flow. */
  readonly flows: Readonly<Record<string, string>>
  /** None where it ran on one machine. */
  readonly hosts: readonly HostFacts[]
  /** In the order in which they were measured. */
  readonly results: readonly LoadResult[]
  /** Where clusters of several sizes were measured. */
  readonly growth?: Growth | undefined
  readonly verdicts: readonly Verdict[]
  /** Why the test has ended early, if it has. */
  readonly breakdown?: string | undefined
}

export interface LoadReport extends Measured {
  readonly summary: Summary
}

/** What decides, in words. */
export interface Summary {
  /** Every scenario was played and ended in one view, and every limit holds. */
  readonly hasPassed: boolean
  readonly verdict: string
  readonly answers: readonly Answer[]
}

export interface Answer {
  readonly question: string
  /** In a few words. */
  readonly answer: string
  readonly details: readonly string[]
  readonly isBad: boolean
}
