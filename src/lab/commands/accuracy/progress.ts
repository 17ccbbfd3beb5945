/** Shows the progress of `skein accuracy` on a terminal. */
import { durationText } from '../../../cluster/text/duration.js'
import { StatusLine } from '../status-line.js'
import type { Job } from './jobs.js'

/** Minimum progress for a useful estimate of the remaining time. */
const ESTIMATE_FROM_SHARE = 0.05

export class AccuracyProgress extends StatusLine {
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
