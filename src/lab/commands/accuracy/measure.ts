/** Runs benchmark jobs until they finish or a signal arrives, and collects their results. */
import { availableParallelism } from 'node:os'
import type { SkeinError } from '../../../base/errors.js'
import { EXIT } from '../../../cli/exit.js'
import { type Failure, printFailure } from '../../../cli/failure.js'
import { durationText } from '../../../cluster/text/duration.js'
import type { AccuracyResult, Recommendation } from '../../accuracy/result.js'
import { StatusLine } from '../status-line.js'
import { type PoolOptions, WorkerPool } from '../worker-pool.js'
import { isPart, type Job, needsIdleMachine } from './jobs.js'
import type { WorkerMessage } from './worker.js'

const WORKERS: PoolOptions<Job> = {
  program: new URL('./worker.js', import.meta.url),
  // A worker takes further parts of its scenario, because it has already optimised their code.
  sharesWorker: (job, next) => isPart(job) && isPart(next),
  // Time for a worker to end its live processes.
  stopGraceMs: 1000,
}

export interface Measured {
  readonly results: readonly AccuracyResult[]
  /** Error messages, already printed to standard error. */
  readonly errors: readonly string[]
  readonly recommendations: readonly Recommendation[]
  readonly exit: number
}

/**
 * Runs the jobs in parallel, and then those that need an idle machine one at a time. Calls `onResult` in job
 * order. SIGINT or SIGTERM stops the jobs; a second signal ends the process.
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
  const left = new Set(jobs)
  const pool = new WorkerPool<Job, WorkerMessage>(WORKERS, {
    message: (job, message) => {
      if (message.type === 'result') inOrder.add(job, message.result)
      else if (message.type === 'recommendation') recommendations.push(message.recommendation)
      else progress.at(job, message.share, message.doing)
    },
    failed: (job, error) => {
      // An error from a worker thread keeps its code but loses its class.
      const { code = 'ERR_UNKNOWN' } = error as Partial<SkeinError>
      const { message } = error
      const isCoded = code.startsWith('ERR_SKEIN_')
      exit = isCoded ? EXIT.notBegun : EXIT.failed
      if (isCoded) reportFailure({ code, message }, `${code}: ${message}`)
      else reportFailure({ code, message: `${nameOf(job)} failed: ${message}` })
    },
    ended: (job, isInterrupted) => {
      if (!isInterrupted) left.delete(job)
      progress.ended(job)
      inOrder.end(job)
    },
  })
  const signal = await pool.run(
    { jobs: jobs.filter((job) => !needsIdleMachine(job)).values(), workers: availableParallelism() },
    { jobs: jobs.filter(needsIdleMachine).values(), workers: 1 },
  )
  if (signal !== undefined) exit = EXIT[signal]
  for (const job of left) inOrder.end(job)
  progress.close()
  if (left.size > 0) {
    // An interruption is deliberate, so it has no error code.
    const remark = `Interrupted: ${left.size} of ${jobs.length} jobs did not finish.`
    errors.push(remark)
    console.error(remark)
  }
  return { results, recommendations, errors, exit }
}

function nameOf(job: Job): string {
  return 'trace' in job ? job.name : `${job.name} on engine ${job.engine}`
}

/**
 * Emits the items of parallel jobs in job order, so that a seed gives the same output on any number of cores.
 */
export class InOrder<Job, Item> {
  /** Jobs that are running or have buffered items, in order. */
  private readonly waiting: Map<Job, { readonly items: Item[]; hasEnded: boolean }>

  constructor(
    jobs: readonly Job[],
    private readonly emit: (item: Item) => void,
  ) {
    this.waiting = new Map(jobs.map((job) => [job, { items: [], hasEnded: false }]))
  }

  add(job: Job, item: Item): void {
    this.waiting.get(job)!.items.push(item)
    this.release()
  }

  end(job: Job): void {
    const own = this.waiting.get(job)
    if (own !== undefined) own.hasEnded = true
    this.release()
  }

  private release(): void {
    for (const [job, { items, hasEnded }] of this.waiting) {
      for (const item of items.splice(0)) this.emit(item)
      if (!hasEnded) return
      this.waiting.delete(job)
    }
  }
}

/** Minimum progress for a useful estimate of the remaining time. */
const ESTIMATE_FROM_SHARE = 0.05

/** Shows the progress of `skein accuracy` on a terminal. */
class AccuracyProgress extends StatusLine {
  private readonly shares = new Map<Job, number>()
  private readonly running = new Map<Job, string>()

  constructor(jobs: readonly Job[]) {
    const startedMs = performance.now()
    super(() => {
      const done = [...this.shares.values()].reduce((sum, share) => sum + share, 0) / jobs.length
      const passedMs = performance.now() - startedMs
      const parts = [`${Math.floor(100 * done)} %`, durationText(passedMs)]
      if (done > ESTIMATE_FROM_SHARE) parts.push(`about ${durationText((passedMs / done) * (1 - done))} left`)
      return [...parts, ...this.running.values()].join(', ')
    })
  }

  at(job: Job, share: number, doing: string): void {
    this.shares.set(job, share)
    this.running.set(job, doing)
  }

  ended(job: Job): void {
    this.shares.set(job, 1)
    this.running.delete(job)
  }
}
