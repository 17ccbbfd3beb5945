/**
 * What a leaving node finishes before it exits, in order and under one deadline. Services add tasks to the
 * phases, and have no shutdown timers of their own.
 */

import type { Logger } from '../../base/options/types.js'
import type { ShellClock } from '../../base/time/clock.js'
import { RunningWork } from '../flow/running-work.js'
import { SHUTDOWN_LIMITS } from './limits.js'

/**
 * The phases in their order, each with the share of the whole time by which it must end. A phase that is late
 * continues in the background. So hung user code cannot use up the time that is needed to save state.
 */
const PHASES = {
  /** Refuse new requests from other nodes. */
  stopTakingWork: 0,
  /** Finish the accepted requests and messages. Their handlers can still use locks and units. */
  finishRequests: 0.25,
  /** Run the tasks of `beforeExit`. */
  userTasks: 0.55,
  /** Finish the remaining requests and messages, including those of this node to itself. */
  finishLocalWork: 0.55,
  /** Stop the units, each with a last snapshot. */
  handOverUnits: 0.7,
  /** Copy the snapshots on this node's disk to other members. */
  replicateState: 0.8,
  /** Abort the signals of held locks, and wait for their release. */
  releaseLocks: 0.85,
  /** Fence whatever still runs, and keep voting until the quorum can do without this node. */
  releaseLease: 0.9,
  /** Finish the handlers of the one-way messages that have arrived meanwhile. */
  finishLateMessages: 0.92,
  /** Wait until peers have acknowledged all queued messages. The rest of the time is for the removal. */
  flushMessages: 0.95,
} as const

const NAMED_IN_TEXT_MAX = 8
const CUT_OFF_MAX = 64

/** Why a node has stopped, and what its shutdown has not achieved. */
interface Outcome<Reason> {
  readonly reason: Reason | 'closed'
  readonly detail: string
  readonly unitsAtRisk?: readonly string[]
  readonly cutOff?: readonly string[]
}

export type ShutdownPhase = keyof typeof PHASES

/** `signal` aborts when the sequence is over. `timeoutMs` is the time for the whole sequence, `leftMs` for the phase. */
export type ShutdownTask = (signal: AbortSignal, timeoutMs: number, leftMs: number) => unknown

/** What services see of the sequence. */
export type ShutdownHooks = Pick<ShutdownSequence, 'add' | 'reportRisks' | 'work'>

export class ShutdownSequence {
  readonly #tasks = new Map<ShutdownPhase, Set<ShutdownTask>>()
  readonly #risks: (() => Iterable<string>)[] = []
  #running: AbortController | undefined
  #runningUserTasks = 0
  #phase: ShutdownPhase | undefined

  constructor(
    private readonly clock: ShellClock,
    private readonly logger: Logger,
    /** Services count the application code that they run here. */
    readonly work = new RunningWork(),
    private readonly userTaskFailed?: (error: unknown) => void,
  ) {}

  /** The tasks of one phase run concurrently. Returns a function that removes the task. */
  add(phase: ShutdownPhase, task: ShutdownTask): () => void {
    const tasks = this.#tasks.get(phase) ?? new Set()
    this.#tasks.set(phase, tasks.add(task))
    return () => void tasks.delete(task)
  }

  /** `list` names the units whose latest state would not be safe if the node exited now. */
  reportRisks(list: () => Iterable<string>): void {
    this.#risks.push(list)
  }

  /** What the running sequence waits for. Undefined before it begins, and once it is over. */
  get waitText(): string | undefined {
    if (this.#running?.signal.aborted !== false) return undefined
    const work = [...new Set([...(this.#runningUserTasks > 0 ? ['beforeExit'] : []), ...this.work.topics()])]
    const unfinished = work.length === 0 ? '' : `, and the work of ${listOf(work)} is unfinished`
    return `Its shutdown is in the phase ${this.#phase}${unfinished}`
  }

  /** Adds what the shutdown has not achieved. `owed` are the topics of unanswered requests and streams. */
  outcomeOf<Reason extends string>(closed: Outcome<Reason>, owed: readonly string[] = []): Outcome<Reason> {
    const outcome = this.#withRisks(closed)
    const tasks = this.#runningUserTasks > 0 ? ['beforeExit'] : []
    const all = [...new Set([...tasks, ...this.work.topics(), ...owed])].sort()
    if (all.length === 0) return outcome
    const text = `the work of ${listOf(all)} was cut off. End it sooner, or raise timeoutMs of shutdown()`
    const detail = [outcome.detail, text].filter(Boolean).join('; ')
    return { ...outcome, detail, cutOff: all.slice(0, CUT_OFF_MAX) }
  }

  /** `left` promises that all state has its copies. Otherwise the outcome names the units at risk. */
  #withRisks<Reason extends string>(closed: Outcome<Reason>): Outcome<Reason> {
    const unitsAtRisk = [...new Set(this.#risks.flatMap((list) => [...list()]))].sort()
    if (unitsAtRisk.length === 0) return closed
    const risk = `the latest state of ${listOf(unitsAtRisk)} was not saved or replicated in time. Keep this node's dataDir, and restart the node if these units wait for it`
    if (closed.reason === 'left') return { reason: 'closed', detail: `it left, but ${risk}`, unitsAtRisk }
    return { reason: closed.reason, detail: [closed.detail, risk].filter(Boolean).join('; '), unitsAtRisk }
  }

  /** Resolves within `timeoutMs`, and never rejects. Late tasks may run until `lateTasksMs` after the start. */
  async run(timeoutMs: number, lateTasksMs: number = SHUTDOWN_LIMITS.exitTasksTimeoutMs): Promise<void> {
    const running = new AbortController()
    const { signal } = running
    const startMs = this.clock.nowMs()
    const late: Promise<unknown>[] = []
    this.#running = running
    for (const [phase, share] of Object.entries(PHASES) as [ShutdownPhase, number][]) {
      if (phase === 'flushMessages' && late.length > 0) {
        // With a short deadline, late tasks get the time that the other phases have not needed.
        const graceMs = Math.min(lateTasksMs, timeoutMs * PHASES.releaseLease)
        if (this.clock.nowMs() < startMs + graceMs)
          await this.#endsBy(Promise.all(late), startMs + graceMs, signal)
      }
      const tasks = [...(this.#tasks.get(phase) ?? [])]
      if (signal.aborted || tasks.length === 0) continue
      this.#phase = phase
      const endMs = startMs + timeoutMs * share
      const leftMs = Math.max(0, endMs - this.clock.nowMs())
      const done = Promise.all(
        tasks.map((task) => this.#attempt(phase, () => task(signal, timeoutMs, leftMs))),
      )
      if ((await this.#endsBy(done, endMs, signal)) || signal.aborted) continue
      late.push(done)
      const text = `the shutdown phase ${phase} is not done in time, and the next one begins. To give it longer, raise timeoutMs of shutdown()`
      this.logger.warn({ phase, timeoutMs }, text)
    }
    running.abort()
  }

  /** The incarnation has ended. No further phase begins. */
  cancel(): void {
    this.#running?.abort()
  }

  async #attempt(phase: ShutdownPhase, task: () => unknown): Promise<void> {
    const isUsers = phase === 'userTasks'
    if (isUsers) this.#runningUserTasks += 1
    try {
      await task()
    } catch (err) {
      this.logger.error({ err, phase }, `a ${isUsers ? 'beforeExit' : 'shutdown'} task failed`)
      if (isUsers) this.userTaskFailed?.(err)
    } finally {
      if (isUsers) this.#runningUserTasks -= 1
    }
  }

  #endsBy(done: Promise<unknown>, atMs: number, signal: AbortSignal): Promise<boolean> {
    return new Promise((resolve) => {
      const finish = (isDone: boolean) => {
        timer.cancel()
        signal.removeEventListener('abort', giveUp)
        resolve(isDone)
      }
      const giveUp = () => finish(false)
      const timer = this.clock.schedule(Math.max(1, Math.round(atMs - this.clock.nowMs())), giveUp)
      signal.addEventListener('abort', giveUp)
      if (signal.aborted) giveUp()
      void done.then(() => finish(true))
    })
  }
}

function listOf(names: readonly string[]): string {
  const more = names.length - NAMED_IN_TEXT_MAX
  return names.slice(0, NAMED_IN_TEXT_MAX).join(', ') + (more > 0 ? ` and ${more} more` : '')
}
