/**
 * Decides which requests to one peer share a write. It follows the *tasks* that make them. A task is one run of
 * synchronous code, until its requests are written. It matters in two ways:
 *
 * - Its straight writes can be *gathered*: the socket holds them, and sends them in one system call at the task's end.
 * - If it blocks the event loop, the timeouts of its requests start again at its end, since the peer had no chance.
 */
import { inMicrotask } from '../../base/time/microtasks.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { Link } from '../ports.js'
import { BurstSplitter } from './burst-splitter.js'
import type { PendingRequest, RequestTable } from './request-table.js'

const { lagMs: LAG_MS } = MESSAGING_LIMITS
/**
 * If two of this many tasks had several requests, the same number of later tasks gather their first request too.
 * A single such task may be chance, so only the next task then gathers its first request.
 */
const GATHERING_TASKS = 8
const TASK_MASK = 0xfff_ffff

/** Only this class writes its public fields. Speed: they are no getters, because each request reads them. */
export class RequestBatcher extends BurstSplitter {
  /** The number of the running task, or else of the next one. */
  private current = 0
  /** The requests that the running task has made. */
  burstSize = 0
  /** Whether to gather the next request: it is not the first of its task, or recent tasks had several. */
  gathers = false
  /** The time of the running task's first request. */
  private startedMs = 0
  /** Whether a request of the running task waits for a flush. */
  private hasQueued = false
  /** What the end of the running task has last waited for. */
  private wait: 'nothing' | 'flush' | 'turn' = 'nothing'
  private gatheringTasksLeft = 0
  private lastTaskWithSeveral = -GATHERING_TASKS - 1

  constructor(
    private readonly link: Link,
    private readonly table: RequestTable,
  ) {
    super()
  }

  /** Counts a request that `isWritten`, or else is queued. The first one of a task schedules that task's end. */
  add(request: PendingRequest, nowMs: number, isWritten: boolean): void {
    const { endpoint, association } = this.link
    request.task = this.current
    if (endpoint.loop !== undefined) this.burstSize += 1
    if (this.burstSize > 1) this.hasQueued ||= !isWritten
    else if (this.burstSize === 1) {
      this.startedMs = nowMs
      this.gathers = true
      // A request that is already written needs no tick, unless later ones wait for the flush.
      if (isWritten || (association.ordinary?.outbox.unsentBytes === 0 && this.table.size === 1))
        inMicrotask(this.onTaskEnd)
      else {
        this.hasQueued = true
        this.onTaskEnd()
      }
    }
    if (isWritten) return this.onWritten(this.table.size)
    const lane = association.ordinary
    if (lane?.isBlocked === false && this.onRequest(this.table.size, lane.outbox.highestSentPosition))
      lane.flush()
  }

  /**
   * First waits for the flush of queued requests, and for the turn in which the socket sends what it holds.
   * Speed: it schedules itself again, because V8 would compile this code once more for each caller.
   */
  private readonly onTaskEnd = (): void => {
    const { association, endpoint } = this.link
    if (this.wait === 'nothing' && this.hasQueued) {
      this.wait = 'flush'
      return endpoint.defer(this.onTaskEnd)
    }
    if (this.wait !== 'turn' && association.ordinary?.socket?.waitsForTurn === true) {
      this.wait = 'turn'
      return endpoint.loop!.nextTurn(this.onTaskEnd)
    }
    this.wait = 'nothing'
    if (this.burstSize > 1 || this.gatheringTasksLeft > 0) this.endGathering()
    const nowMs = endpoint.backlog.clock.nowMs()
    if (nowMs - this.startedMs >= LAG_MS) this.table.restartTimeouts(this.current, nowMs)
    this.current = (this.current + 1) & TASK_MASK
    this.burstSize = 0
    this.hasQueued = false
    this.gathers = this.gatheringTasksLeft > 0
  }

  /** Sends the requests that this task has gathered, and decides how many of the next tasks gather their first. */
  private endGathering(): void {
    this.link.association.ordinary?.staged?.sendGathered()
    this.gatheringTasksLeft -= 1
    if (this.burstSize === 1) return
    const isRepeated = ((this.current - this.lastTaskWithSeveral) & TASK_MASK) <= GATHERING_TASKS
    this.gatheringTasksLeft = isRepeated ? GATHERING_TASKS : 1
    this.lastTaskWithSeveral = this.current
  }
}
