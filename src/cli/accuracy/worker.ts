/** Runs one job of `skein accuracy` in a worker thread, which keeps the terminal responsive. */
import { parentPort, workerData } from 'node:worker_threads'
import type { AccuracyResult, Recommendation } from '../../lab/accuracy/result.js'
import type { Job } from './jobs.js'
import { runJob } from './run-job.js'

export type WorkerMessage =
  | { readonly type: 'result'; readonly result: AccuracyResult }
  | { readonly type: 'recommendation'; readonly recommendation: Recommendation }
  | { readonly type: 'progress'; readonly share: number; readonly doing: string }

/** Limits the rate of progress messages. */
const PROGRESS_INTERVAL_MS = 100

const port = parentPort
if (port === null) throw new Error('this module runs in a worker thread of `skein accuracy`')
const post = (message: WorkerMessage): void => port.postMessage(message)

// Any message is a request to stop. Exit handlers end the processes that the job started.
port.on('message', () => process.exit())

let reportedMs = Number.NEGATIVE_INFINITY
await runJob(workerData as Job, {
  result: (result) => post({ type: 'result', result }),
  recommendation: (recommendation) => post({ type: 'recommendation', recommendation }),
  progress: (share, doing) => {
    const nowMs = performance.now()
    if (nowMs - reportedMs < PROGRESS_INTERVAL_MS) return
    reportedMs = nowMs
    post({ type: 'progress', share, doing })
  },
})
port.close()
