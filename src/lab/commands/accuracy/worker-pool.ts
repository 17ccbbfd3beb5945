/** Runs benchmark jobs in parallel worker threads, then the jobs that need an idle machine one at a time. */
import { Worker } from 'node:worker_threads'
import type { AccuracyResult, Recommendation } from '../../accuracy/result.js'
import { isPart, type Job, needsIdleMachine } from './jobs.js'
import type { WorkerMessage } from './worker.js'

export interface PoolListener {
  result(job: Job, result: AccuracyResult): void
  recommendation(recommendation: Recommendation): void
  progress(job: Job, share: number, doing: string): void
  /** A failed job does not stop the others. */
  failed(job: Job, error: Error): void
  ended(job: Job): void
}

/**
 * Time for a worker to end its live processes. A CPU-bound worker never sees the request and is terminated.
 */
const STOP_GRACE_MS = 1000

export class WorkerPool {
  private readonly workers = new Set<Worker>()
  private readonly finished = new Set<Job>()
  private isStopped = false

  constructor(private readonly listener: PoolListener) {}

  /** Resolves with the unfinished jobs once all jobs have ended or the pool was stopped. */
  async run(jobs: readonly Job[], workers: number): Promise<readonly Job[]> {
    const together = jobs.filter((job) => !needsIdleMachine(job))
    await Promise.all(Array.from({ length: workers }, () => this.work(together)))
    await this.work(jobs.filter(needsIdleMachine))
    return jobs.filter((job) => !this.finished.has(job))
  }

  /** Cancels running jobs. The listener has already received their results so far. */
  stop(): void {
    this.isStopped = true
    for (const worker of this.workers) {
      worker.postMessage('stop')
      setTimeout(() => void worker.terminate(), STOP_GRACE_MS).unref()
    }
  }

  /** Takes jobs from a queue that concurrent calls share. */
  private async work(queue: Job[]): Promise<void> {
    while (!this.isStopped && queue.length > 0) await this.runWorker(queue)
  }

  /** A worker also takes further parts of its scenario, because it has already optimised their code. */
  private runWorker(queue: Job[]): Promise<void> {
    let job = queue.shift()!
    const takeNextPart = (): Job | null => {
      const [next] = queue
      if (this.isStopped || next === undefined || !isPart(job) || !isPart(next)) return null
      this.finished.add(job)
      this.listener.ended(job)
      job = queue.shift()!
      return job
    }
    const worker = new Worker(new URL('./worker.js', import.meta.url), { workerData: job })
    this.workers.add(worker)
    worker.on('message', (message: WorkerMessage) => {
      if (message.type === 'result') this.listener.result(job, message.result)
      else if (message.type === 'recommendation') this.listener.recommendation(message.recommendation)
      else if (message.type === 'done') worker.postMessage(takeNextPart())
      else this.listener.progress(job, message.share, message.doing)
    })
    worker.on('error', (error) => this.listener.failed(job, error))
    return new Promise((resolve) => {
      worker.once('exit', () => {
        this.workers.delete(worker)
        if (!this.isStopped) this.finished.add(job)
        this.listener.ended(job)
        resolve()
      })
    })
  }
}
