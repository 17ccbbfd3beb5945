/** Runs jobs to their end, or until a signal, and gathers what comes of them. */

import { availableParallelism } from 'node:os'
import type { SkeinError } from '../../errors.js'
import type { AccuracyResult } from '../../lab/accuracy/result.js'
import { ENDING_SIGNALS, type EndingSignal, EXIT } from '../exit.js'
import { type Failure, tellFailure } from '../failure.js'
import { BenchmarkCrew } from './crew.js'
import { InOrder } from './in-order.js'
import type { Job } from './jobs.js'
import { AccuracyProgress } from './progress.js'

export interface Measured {
  readonly results: readonly AccuracyResult[]
  /** What went wrong, a sentence each; told on standard error already. */
  readonly troubles: readonly string[]
  readonly exit: number
}

/** `onResult` hears of each as soon as those before it are known. The first signal ends the jobs, the second one the process. */
export async function measure(
  jobs: readonly Job[],
  onResult: (result: AccuracyResult) => void,
): Promise<Measured> {
  const results: AccuracyResult[] = []
  const troubles: string[] = []
  const progress = new AccuracyProgress(jobs)
  let exit: number = EXIT.done
  const complain = (failure: Failure, plain = failure.message): void => {
    // A user's detector fails in the same way in every scenario.
    if (troubles.includes(plain)) return
    troubles.push(plain)
    progress.clear()
    tellFailure(failure, plain)
  }
  const inOrder = new InOrder<Job, AccuracyResult>(jobs, (result) => {
    results.push(result)
    progress.clear()
    onResult(result)
  })
  const crew = new BenchmarkCrew({
    result: (job, result) => inOrder.add(job, result),
    progress: (job, share, doing) => progress.at(job, share, doing),
    failed: (job, error) => {
      // Between threads an error keeps its code, and nothing else that makes it one of ours.
      const { code = 'ERR_UNKNOWN' } = error as Partial<SkeinError>
      const { message } = error
      const isCoded = code.startsWith('ERR_SKEIN_')
      exit = isCoded ? EXIT.notBegun : EXIT.failed
      if (isCoded) complain({ code, message }, `${code}: ${message}`)
      else complain({ code, message: `${nameOf(job)} broke down: ${message}` })
    },
    ended: (job) => {
      progress.ended(job)
      inOrder.end(job)
    },
  })
  const onSignal = (signal: NodeJS.Signals): void => {
    exit = EXIT[signal as EndingSignal]
    crew.stop()
  }
  for (const signal of ENDING_SIGNALS) process.once(signal, onSignal)
  const left = await crew.run(jobs, availableParallelism())
  for (const signal of ENDING_SIGNALS) process.off(signal, onSignal)
  for (const job of left) inOrder.end(job)
  progress.close()
  if (left.length > 0) {
    // No error: somebody wanted it.
    const remark = `Interrupted: ${left.length} of ${jobs.length} parts had not run to their end.`
    troubles.push(remark)
    console.error(remark)
  }
  return { results, troubles, exit }
}

function nameOf(job: Job): string {
  return 'trace' in job ? job.name : `${job.name} on engine ${job.engine}`
}
