/**
 * The open-loop load generator of one process. It calls at a fixed rate, round-robin over the local members.
 * Latency is measured from when a call was due, which avoids coordinated omission.
 */

import { systemClock } from '../../../base/time/clock.js'
import { waitAtMost } from '../../../base/time/delays.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import { LOAD_BOUNDS } from '../bounds.js'
import type { FlowClient } from './built-in-flows.js'
import { type Flow, isOneWay } from './flows.js'
import { type Journal, reasonOf } from './journal.js'
import { testClockMs } from './test-clock.js'

const TICK_MS = 5
/** The wait for the next tick, plus 1 ms of timer slack, does not count as latency. */
const TICK_WAIT_MS = TICK_MS + 1
/**
 * A call that is more overdue fails without being made. Otherwise an overloaded process would never catch up.
 */
const OVERDUE_MAX_MS = 2000
/** The maximum time for a leaving node to finish its open calls. */
const DRAIN_MS = 10_000

/** Tracks the open calls of one node. */
export class CallSource {
  private openCalls = 0
  private onIdle: (() => void) | undefined

  /** `lines` is keyed by flow name. `enter` charges the CPU time of a call to the node. */
  constructor(
    readonly lines: ReadonlyMap<string, FlowClient>,
    readonly enter = () => {},
  ) {}

  note(change: 1 | -1): void {
    this.openCalls += change
    if (this.openCalls === 0) this.onIdle?.()
  }

  async drained(): Promise<void> {
    const idle = new Promise<void>((resolve) => {
      this.onIdle = resolve
      // Resolves at once if no call is open.
      this.note(1)
      this.note(-1)
    })
    const flushed = idle.then(() =>
      Promise.allSettled([...this.lines.values()].map((line) => line.flushed?.())),
    )
    await waitAtMost(flushed, systemClock, DRAIN_MS)
  }
}

export class Callers {
  private sources: readonly CallSource[] = []
  private openCalls = 0
  private lastCallNumber = 0
  private timer: NodeJS.Timeout | undefined

  /** `sender` identifies this process within the test. */
  constructor(
    private readonly journal: Journal,
    private readonly sender: number,
  ) {}

  add(source: CallSource): void {
    if (!this.sources.includes(source)) this.sources = [...this.sources, source]
  }

  remove(source: CallSource): void {
    this.sources = this.sources.filter((other) => other !== source)
  }

  /** Starts generating `share` of each flow, replacing any earlier schedule. */
  start(flows: readonly Flow[], share: number): void {
    clearInterval(this.timer)
    if (flows.length === 0 || share === 0) return
    const nowMs = sharedClockMs()
    const schedules = flows.map((flow) => {
      const everyMs = 1000 / (flow.perSecond * share)
      // A random phase keeps processes from calling in step.
      return { flow, everyMs, nextMs: nowMs + Math.random() * everyMs, turn: 0 }
    })
    this.timer = setInterval(() => {
      const tickMs = sharedClockMs()
      for (const schedule of schedules)
        for (; schedule.nextMs <= tickMs; schedule.nextMs += schedule.everyMs) {
          const source = this.sources[schedule.turn++ % this.sources.length]
          this.call(schedule.flow, source, Math.min(tickMs, schedule.nextMs + TICK_WAIT_MS))
        }
    }, TICK_MS)
  }

  /** Times a call that the program makes, and passes its result or error through. */
  async measure<T>(name: string, lateMs: number, call: () => T): Promise<Awaited<T>> {
    const [fromMs, dueMs] = [sharedClockMs(), testClockMs()]
    this.journal.begun(name, dueMs)
    try {
      const answer = await call()
      this.journal.done(name, dueMs, sharedClockMs() - fromMs, lateMs)
      return answer
    } catch (error) {
      this.journal.failed(name, dueMs, sharedClockMs() - fromMs, reasonOf(error))
      throw error
    }
  }

  /** `fromMs` is on the local clock, which offset corrections do not move. */
  private async call(flow: Flow, source: CallSource | undefined, fromMs: number): Promise<void> {
    const { journal, sender } = this
    const dueMs = fromMs + testClockMs() - sharedClockMs()
    journal.begun(flow.name, dueMs)
    const overdueMs = sharedClockMs() - fromMs
    if (overdueMs > OVERDUE_MAX_MS) return journal.failed(flow.name, dueMs, overdueMs, 'loopTooLate')
    if (source === undefined || this.openCalls >= LOAD_BOUNDS.openCallsMax)
      return journal.failed(flow.name, dueMs, overdueMs, source === undefined ? 'noMember' : 'tooManyOpen')
    this.openCalls += 1
    source.note(1)
    source.enter()
    try {
      const outcome = await source.lines
        .get(flow.name)!
        .call({ dueMs, number: ++this.lastCallNumber, sender })
      // The receivers record the completion of a one-way call. It counts once per receiver, and one is
      // counted above.
      if (isOneWay(flow)) journal.begun(flow.name, dueMs, (outcome as number) - 1)
      else journal.done(flow.name, dueMs, sharedClockMs() - fromMs, flow.lateMs)
    } catch (error) {
      journal.failed(flow.name, dueMs, sharedClockMs() - fromMs, reasonOf(error))
    } finally {
      this.openCalls -= 1
      source.note(-1)
    }
  }
}
