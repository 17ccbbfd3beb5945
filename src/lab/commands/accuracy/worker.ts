/** A worker thread of `skein accuracy`: runs jobs and posts their results and progress. */
import type { AccuracyResult, Recommendation } from '../../accuracy/result.js'
import { serveJobs } from '../worker-pool.js'
import type { Job } from './jobs.js'
import { runJob } from './run-job.js'

export type WorkerMessage =
  | { readonly type: 'result'; readonly result: AccuracyResult }
  | { readonly type: 'recommendation'; readonly recommendation: Recommendation }
  | { readonly type: 'progress'; readonly share: number; readonly doing: string }

/** Limits the rate of progress messages. */
const PROGRESS_INTERVAL_MS = 100

let reportedMs = Number.NEGATIVE_INFINITY

serveJobs<Job, WorkerMessage>((job, post) =>
  runJob(job, {
    result: (result) => post({ type: 'result', result }),
    recommendation: (recommendation) => post({ type: 'recommendation', recommendation }),
    progress: (share, doing) => {
      const nowMs = performance.now()
      if (nowMs - reportedMs < PROGRESS_INTERVAL_MS) return
      reportedMs = nowMs
      post({ type: 'progress', share, doing })
    },
  }),
)
