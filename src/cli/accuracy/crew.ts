/** Runs the pieces of the benchmark on as many cores as there are, and those that need a quiet machine alone, afterwards. */
import { Worker } from 'node:worker_threads'
import type { AccuracyResult } from '../../lab/accuracy/result.js'
import { type Job, needsQuiet } from './jobs.js'
import type { WorkerMessage } from './worker.js'

export interface CrewListener {
  result(job: Job, result: AccuracyResult): void
  progress(job: Job, share: number, doing: string): void
  /** The others go on. */
  failed(job: Job, error: Error): void
  ended(job: Job): void
}

/** For the processes of a live cluster to be ended; a thread that computes does not hear of it and is cut off then. */
const STOP_GRACE_MS = 1000

export class BenchmarkCrew {
  private readonly workers = new Set<Worker>()
  private readonly finished = new Set<Job>()
  private isStopped = false

  constructor(private readonly listener: CrewListener) {}

  /** Resolves when all jobs have ended, or the crew was stopped: with those that had not run to their end. */
  async run(jobs: readonly Job[], workers: number): Promise<readonly Job[]> {
    const together = jobs.filter((job) => !needsQuiet(job)).values()
    await Promise.all(Array.from({ length: workers }, () => this.work(together)))
    await this.work(jobs.filter(needsQuiet).values())
    return jobs.filter((job) => !this.finished.has(job))
  }

  /** Jobs that run are given up; their results so far have been told. */
  stop(): void {
    this.isStopped = true
    for (const worker of this.workers) {
      worker.postMessage('stop')
      setTimeout(() => void worker.terminate(), STOP_GRACE_MS).unref()
    }
  }

  /** Several of these share one iterator. */
  private async work(jobs: Iterator<Job>): Promise<void> {
    while (!this.isStopped) {
      const next = jobs.next()
      if (next.done === true) return
      await this.runOne(next.value)
    }
  }

  private runOne(job: Job): Promise<void> {
    const worker = new Worker(new URL('./worker.js', import.meta.url), { workerData: job })
    this.workers.add(worker)
    worker.on('message', (message: WorkerMessage) => {
      if (message.type === 'result') this.listener.result(job, message.result)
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
