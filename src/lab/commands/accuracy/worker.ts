/** Runs jobs of `skein accuracy` in a worker thread, which keeps the terminal responsive. */
import { once } from 'node:events'
import { parentPort, workerData } from 'node:worker_threads'
import type { AccuracyResult, Recommendation, Reporter } from '../../accuracy/result.js'
import type { Job } from './jobs.js'
import { runJob } from './run-job.js'

export type WorkerMessage =
  | { readonly type: 'result'; readonly result: AccuracyResult }
  | { readonly type: 'recommendation'; readonly recommendation: Recommendation }
  | { readonly type: 'progress'; readonly share: number; readonly doing: string }
  | { readonly type: 'done' }

/** Limits the rate of progress messages. */
const PROGRESS_INTERVAL_MS = 100

const port = parentPort
if (port === null) throw new Error('this module runs in a worker thread of `skein accuracy`')
const post = (message: WorkerMessage): void => port.postMessage(message)

// Exit handlers end the processes that the job started.
port.on('message', (message) => message === 'stop' && process.exit())

let reportedMs = Number.NEGATIVE_INFINITY
const reporter: Reporter = {
  result: (result) => post({ type: 'result', result }),
  recommendation: (recommendation) => post({ type: 'recommendation', recommendation }),
  progress: (share, doing) => {
    const nowMs = performance.now()
    if (nowMs - reportedMs < PROGRESS_INTERVAL_MS) return
    reportedMs = nowMs
    post({ type: 'progress', share, doing })
  },
}
let job = workerData as Job | null
while (job !== null) {
  await runJob(job, reporter)
  post({ type: 'done' })
  job = (await once(port, 'message'))[0] as Job | null
}
port.close()
