/**
 * Runs the jobs of a command in worker threads, which keeps the terminal responsive. Each worker runs one job
 * at a time, through `serveJobs`.
 */
import { parentPort, type ResourceLimits, Worker } from 'node:worker_threads'
import { type EndingSignal, onEndingSignal } from '../../cli/exit.js'

export interface PoolOptions<Job> {
  /** The module that calls `serveJobs`. */
  readonly program: URL
  readonly resourceLimits?: ResourceLimits
  /** Whether the worker of `job` also runs `next`. Default: always. */
  readonly sharesWorker?: (job: Job, next: Job) => boolean
  /**
   * After a signal, a worker has this long to run its exit handlers, and a second signal ends the process.
   * Default: the pool terminates its workers at once.
   */
  readonly stopGraceMs?: number
}

export interface PoolListener<Job, Message> {
  message(job: Job, message: Message): void
  /** The job threw, or its worker crashed. The other jobs continue. */
  failed(job: Job, error: Error): void
  /** The last call for each job that has started. */
  ended?(job: Job, isInterrupted: boolean): void
}

/** Jobs that run in parallel. The pool takes them from the iterator on demand. */
export interface Batch<Job> {
  readonly jobs: Iterator<Job>
  readonly workers: number
}

export class WorkerPool<Job extends object, Message extends object> {
  readonly #workers = new Set<Worker>()
  #signal: EndingSignal | undefined

  constructor(
    private readonly options: PoolOptions<Job>,
    private readonly listener: PoolListener<Job, Message>,
  ) {}

  /** Runs one batch after another. If SIGINT or SIGTERM has stopped the jobs, it resolves with that signal. */
  async run(...batches: readonly Batch<Job>[]): Promise<EndingSignal | undefined> {
    const { stopGraceMs = 0 } = this.options
    const unhook = onEndingSignal((signal) => {
      this.#signal = signal
      if (stopGraceMs > 0) unhook()
      for (const worker of this.#workers) {
        // A CPU-bound worker never sees the request.
        worker.postMessage('stop')
        setTimeout(() => void worker.terminate(), stopGraceMs).unref()
      }
    })
    for (const { jobs, workers } of batches)
      await Promise.all(Array.from({ length: workers }, () => this.#work(jobs)))
    unhook()
    return this.#signal
  }

  async #work(jobs: Iterator<Job>): Promise<void> {
    const take = (): Job | undefined => (this.#signal === undefined ? jobs.next().value : undefined)
    let job = take()
    while (job !== undefined && this.#signal === undefined) job = (await this.#runWorker(job, take)) ?? take()
  }

  /** Resolves when the worker has exited, with a job that was taken but needs a new worker. */
  #runWorker(first: Job, take: () => Job | undefined): Promise<Job | undefined> {
    const { program, resourceLimits, sharesWorker = () => true } = this.options
    const worker = new Worker(program, { resourceLimits })
    let job = first
    let next: Job | undefined
    this.#workers.add(worker)
    worker.postMessage(job)
    worker.on('message', (message: Message | 'done') => {
      if (message !== 'done') return this.listener.message(job, message)
      next = take()
      if (next === undefined || !sharesWorker(job, next)) return worker.postMessage('close')
      this.listener.ended?.(job, false)
      job = next
      next = undefined
      worker.postMessage(job)
    })
    worker.on('error', (error) => this.listener.failed(job, error))
    return new Promise((resolve) => {
      worker.once('exit', () => {
        this.#workers.delete(worker)
        this.listener.ended?.(job, this.#signal !== undefined)
        resolve(next)
      })
    })
  }
}

/** The worker's side of the pool. `post` sends a message to the pool's listener. */
export function serveJobs<Job extends object, Message extends object>(
  run: (job: Job, post: (message: Message) => void) => Promise<void> | void,
): void {
  const port = parentPort
  if (port === null) throw new Error('this module runs in a worker thread')
  port.on('message', async (order: Job | 'stop' | 'close') => {
    // Exit handlers end the processes that the job has started.
    if (order === 'stop') process.exit()
    if (order === 'close') return port.close()
    await run(order, (message) => port.postMessage(message))
    port.postMessage('done')
  })
}
