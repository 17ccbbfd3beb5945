/** The data embedded in the accuracy report. */
import type { RunFacts } from '../../report/run-facts.js'
import type { Conclusion } from '../conclusion/answer.js'
import type { AccuracyResult } from '../result.js'

export interface ReportData {
  readonly results: readonly AccuracyResult[]
  readonly run: RunFacts
  /** Undefined without results. */
  readonly conclusion: Conclusion | undefined
}
