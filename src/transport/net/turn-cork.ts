/**
 * Corks a socket, so that several writes share a system call. Normally these are the writes of one task. In a
 * sustained burst, they are those of one event loop turn.
 *
 * No other thread can write to a `node:net` socket, so held bytes wait if a later callback blocks the loop. A single
 * burst is therefore never held. A worker thread holds nothing beyond a task, because it can be terminated without
 * running any more code. See "Shared writes" in docs/internals/data-lanes.md.
 */
import type { Writable } from 'node:stream'
import { isMainThread } from 'node:worker_threads'
import { inMicrotask } from '../../base/time/microtasks.js'
import { NET_LIMITS } from '../limits.js'

const { burstTasksMin, burstScoreMax, sustainedScore, holdMs } = NET_LIMITS

export interface TurnCorkPorts {
  nowMs(): number
  nextTurn(task: () => void): void
}

/** The corks that must be released if the process exits in this turn. */
const holding = new Set<TurnCork>()
let hasExitListener = false

function releaseAtExit(cork: TurnCork): void {
  holding.add(cork)
  if (hasExitListener) return
  hasExitListener = true
  // It runs first, because another listener can end the process.
  process.prependListener('exit', () => {
    for (const each of holding) each.release()
  })
}

export class TurnCork {
  private isTaskCorked = false
  /** When a task last wrote, if nothing has been read since. */
  private wroteAtMs = Number.NEGATIVE_INFINITY
  /** The tasks that have written in this turn. It stays 0 until the second, so an isolated call sets no immediate. */
  private tasks = 0
  /** A leaky bucket of the tasks in recent bursts. */
  private score = 0
  private scoredAtMs = 0
  private heldSinceMs: number | undefined

  constructor(
    private readonly socket: Pick<Writable, 'cork' | 'uncork'>,
    private readonly ports: TurnCorkPorts,
  ) {}

  get isHolding(): boolean {
    return this.heldSinceMs !== undefined
  }

  onRead(): void {
    this.wroteAtMs = Number.NEGATIVE_INFINITY
  }

  beforeWrite(): void {
    if (this.isTaskCorked) return
    if (isMainThread) this.holdIfSustained()
    this.isTaskCorked = true
    this.socket.cork()
    inMicrotask(this.endTask)
  }

  private holdIfSustained(): void {
    const nowMs = this.ports.nowMs()
    const isClose = nowMs - this.wroteAtMs <= holdMs
    this.wroteAtMs = nowMs
    if (this.tasks > 0) this.tasks += 1
    else if (isClose) {
      this.tasks = 2
      this.ports.nextTurn(() => this.endTurn())
    }
    if (this.heldSinceMs !== undefined) {
      if (nowMs - this.heldSinceMs > holdMs) this.release()
    } else if (isClose && this.scoreAt(nowMs) >= sustainedScore) {
      this.heldSinceMs = nowMs
      this.socket.cork()
      releaseAtExit(this)
    }
  }

  /** Writes the held bytes now. */
  release(): void {
    if (!this.isHolding) return
    this.heldSinceMs = undefined
    holding.delete(this)
    this.endTask()
    this.socket.uncork()
  }

  readonly endTask = (): void => {
    if (!this.isTaskCorked) return
    this.isTaskCorked = false
    this.socket.uncork()
  }

  private scoreAt(nowMs: number): number {
    return Math.max(0, this.score - (sustainedScore * (nowMs - this.scoredAtMs)) / 1000)
  }

  private endTurn(): void {
    if (this.tasks >= burstTasksMin) {
      const nowMs = this.ports.nowMs()
      this.score = Math.min(this.scoreAt(nowMs) + Math.min(this.tasks, burstScoreMax), 2 * sustainedScore)
      this.scoredAtMs = nowMs
    }
    this.tasks = 0
    this.release()
  }
}
