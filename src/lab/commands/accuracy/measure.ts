/** Runs benchmark jobs until they finish or a signal arrives, and collects their results. */

import { availableParallelism } from 'node:os'
import type { SkeinError } from '../../../base/errors.js'
import { ENDING_SIGNALS, type EndingSignal, EXIT } from '../../../cli/exit.js'
import { type Failure, printFailure } from '../../../cli/failure.js'
import type { AccuracyResult, Recommendation } from '../../accuracy/result.js'
import { InOrder } from './in-order.js'
import type { Job } from './jobs.js'
import { AccuracyProgress } from './progress.js'
import { WorkerPool } from './worker-pool.js'

export interface Measured {
  readonly results: readonly AccuracyResult[]
  /** Error messages, already printed to standard error. */
  readonly errors: readonly string[]
  readonly recommendations: readonly Recommendation[]
  readonly exit: number
}

/**
 * Calls `onResult` in job order. SIGINT or SIGTERM stops the jobs; a second signal ends the process.
 */
export async function measure(
  jobs: readonly Job[],
  onResult: (result: AccuracyResult) => void,
): Promise<Measured> {
  const results: AccuracyResult[] = []
  const recommendations: Recommendation[] = []
  const errors: string[] = []
  const progress = new AccuracyProgress(jobs)
  let exit: number = EXIT.done
  const reportFailure = (failure: Failure, plain = failure.message): void => {
    // A broken custom detector fails identically in every scenario, so report it once.
    if (errors.includes(plain)) return
    errors.push(plain)
    progress.clear()
    printFailure(failure, plain)
  }
  const inOrder = new InOrder<Job, AccuracyResult>(jobs, (result) => {
    results.push(result)
    progress.clear()
    onResult(result)
  })
  const pool = new WorkerPool({
    result: (job, result) => inOrder.add(job, result),
    recommendation: (recommendation) => recommendations.push(recommendation),
    progress: (job, share, doing) => progress.at(job, share, doing),
    failed: (job, error) => {
      // An error from a worker thread keeps its code but loses its class.
      const { code = 'ERR_UNKNOWN' } = error as Partial<SkeinError>
      const { message } = error
      const isCoded = code.startsWith('ERR_SKEIN_')
      exit = isCoded ? EXIT.notBegun : EXIT.failed
      if (isCoded) reportFailure({ code, message }, `${code}: ${message}`)
      else reportFailure({ code, message: `${nameOf(job)} failed: ${message}` })
    },
    ended: (job) => {
      progress.ended(job)
      inOrder.end(job)
    },
  })
  const unhook = (): void => {
    for (const signal of ENDING_SIGNALS) process.off(signal, onSignal)
  }
  const onSignal = (signal: NodeJS.Signals): void => {
    exit = EXIT[signal as EndingSignal]
    unhook()
    pool.stop()
  }
  for (const signal of ENDING_SIGNALS) process.once(signal, onSignal)
  const left = await pool.run(jobs, availableParallelism())
  unhook()
  for (const job of left) inOrder.end(job)
  progress.close()
  if (left.length > 0) {
    // An interruption is deliberate, so it has no error code.
    const remark = `Interrupted: ${left.length} of ${jobs.length} jobs did not finish.`
    errors.push(remark)
    console.error(remark)
  }
  return { results, recommendations, errors, exit }
}

function nameOf(job: Job): string {
  return 'trace' in job ? job.name : `${job.name} on engine ${job.engine}`
}
