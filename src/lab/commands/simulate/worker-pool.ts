/** A pool of worker threads, each of which runs one plan at a time. */
import { Worker } from 'node:worker_threads'
import type { Plan } from '../../sim/plan/plan.js'
import type { Answer, Job, Smaller, WorkerMessage } from './worker.js'

export interface PoolListener {
  /** Called when a run ends. If `isShrinking`, `found` follows once the plan is minimised. */
  answered(plan: Plan, answer: Answer, isShrinking: boolean): void
  /** Called once per violation. `smaller` is undefined if the plan was not, or could not be, shrunk. */
  found(plan: Plan, answer: Answer, smaller: Smaller | undefined): void
}

export class PlanWorkerPool {
  private readonly workers = new Set<Worker>()
  /** Rules that have an example already. Runs that start later do not shrink a violation of these. */
  private readonly violatedRules = new Set<string>()
  private isStopped = false

  constructor(
    private readonly listener: PoolListener,
    private readonly mayShrink: boolean,
  ) {}

  /** Resolves when all plans have run or the pool is stopped. Takes plans from the iterator on demand. */
  async run(plans: Iterator<Plan>, workers: number): Promise<void> {
    await Promise.all(Array.from({ length: workers }, () => this.work(plans)))
  }

  /** Abandons the running plans. Violations already found are still reported. */
  stop(): void {
    this.isStopped = true
    for (const worker of this.workers) void worker.terminate()
  }

  private async work(plans: Iterator<Plan>): Promise<void> {
    let worker: Worker | undefined
    for (let next = plans.next(); !next.done && !this.isStopped; next = plans.next()) {
      worker ??= this.spawn()
      await this.runOne(worker, next.value)
      if (!this.workers.has(worker)) worker = undefined
    }
    await worker?.terminate()
  }

  private spawn(): Worker {
    const worker = new Worker(new URL('./worker.js', import.meta.url))
    this.workers.add(worker)
    worker.once('exit', () => this.workers.delete(worker))
    return worker
  }

  private async runOne(worker: Worker, plan: Plan): Promise<void> {
    const job: Job = { plan, known: [...this.violatedRules], mayShrink: this.mayShrink }
    let answer: Answer | undefined
    const smaller = await new Promise<Smaller | undefined>((resolve) => {
      const settle = (result?: Smaller): void => {
        worker
          .removeListener('message', onMessage)
          .removeListener('error', onError)
          .removeListener('exit', onExit)
        resolve(result)
      }
      const onMessage = (message: WorkerMessage): void => {
        if (message.type === 'smaller') return settle(message.smaller)
        answer = message.answer
        const rule = answer.finding?.rule
        const isShrinking = job.mayShrink && rule !== undefined && !job.known.includes(rule)
        if (rule !== undefined) this.violatedRules.add(rule)
        this.listener.answered(plan, answer, isShrinking)
        if (!isShrinking) settle()
      }
      const onError = (error: Error): void => {
        this.workers.delete(worker)
        // If the worker crashed while shrinking, the violation that it found stays the answer.
        if (answer === undefined) {
          answer = crashAnswer(error)
          this.listener.answered(plan, answer, false)
        }
        settle()
      }
      const onExit = (): void => settle()
      worker.on('message', onMessage).on('error', onError).on('exit', onExit)
      worker.postMessage(job)
    })
    if (answer?.finding !== undefined) this.listener.found(plan, answer, smaller)
  }
}

/** The usual cause is running out of memory. */
function crashAnswer({ message }: Error): Answer {
  const finding = {
    rule: 'neverThrows',
    kind: 'safety',
    atMs: 0,
    detail: `the worker thread crashed: ${message}`,
  } as const
  return {
    steps: 0,
    virtualMs: 0,
    survivors: 0,
    clusters: 0,
    twoClustersMs: 0,
    work: {},
    nodesStarted: 0,
    skippedFaults: [],
    excusedMs: 0,
    twoOwnersMs: 0,
    finding,
  }
}
