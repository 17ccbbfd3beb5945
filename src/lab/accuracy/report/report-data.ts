/** The data embedded in the accuracy report. */
import type { RunFacts } from '../../report/run-facts.js'
import type { AccuracyResult } from '../result.js'

export interface ReportData {
  readonly results: readonly AccuracyResult[]
  readonly run: RunFacts
  /** The lines of the conclusion and of any recommended options, as on the terminal. */
  readonly conclusion?: readonly string[]
}
