/**
 * The users of the nodes in one process. They call at a steady rate whatever has come back, and a call is timed from when it was due: so a
 * process that falls behind shows in the times, and does not lower the load. Like a balancer they take turns among the nodes that are members.
 */
import { sharedClockMs } from '../../live/shared-clock.js'
import { LOAD_BOUNDS } from '../bounds.js'
import { type Flow, isOneWay } from './flows.js'
import { type Journal, reasonOf } from './journal.js'
import type { Line } from './own-calls.js'
import { testClockMs } from './test-clock.js'

const TICK_MS = 5
/** So long a call may wait for the next tick without that being anybody's fault: timers are a millisecond late. */
const TICK_WAIT_MS = TICK_MS + 1
/** A call that is overdue for so long is not made: a process that cannot keep up would else never answer again. */
const OVERDUE_MAX_MS = 2000
/** A node that is to leave finishes its calls first, as a server does, for so long at most. */
const DRAIN_MS = 10_000

/** A node as its users see it. */
export class Desk {
  private open = 0
  private onIdle: (() => void) | undefined

  /** `lines`: by the name of their flow. */
  constructor(readonly lines: ReadonlyMap<string, Line>) {}

  note(change: 1 | -1): void {
    this.open += change
    if (this.open === 0) this.onIdle?.()
  }

  async drained(): Promise<void> {
    const idle = new Promise<void>((resolve) => {
      this.onIdle = resolve
      this.note(1)
      this.note(-1)
    })
    const flushed = idle.then(() =>
      Promise.allSettled([...this.lines.values()].map((line) => line.flushed?.())),
    )
    let timer: NodeJS.Timeout | undefined
    await Promise.race([flushed, new Promise((resolve) => (timer = setTimeout(resolve, DRAIN_MS)))])
    clearTimeout(timer)
  }
}

export class Callers {
  private desks: readonly Desk[] = []
  private open = 0
  private number = 0
  private timer: NodeJS.Timeout | undefined

  /** `sender` tells this process from all others of the test. */
  constructor(
    private readonly journal: Journal,
    private readonly sender: number,
  ) {}

  add(desk: Desk): void {
    if (!this.desks.includes(desk)) this.desks = [...this.desks, desk]
  }

  remove(desk: Desk): void {
    this.desks = this.desks.filter((other) => other !== desk)
  }

  /** From now on this share of each flow begins here. Replaces what was asked for before. */
  start(flows: readonly Flow[], share: number): void {
    clearInterval(this.timer)
    if (flows.length === 0 || share === 0) return
    const nowMs = sharedClockMs()
    const paces = flows.map((flow) => {
      const everyMs = 1000 / (flow.perSecond * share)
      // Else all processes would call at the same moments.
      return { flow, everyMs, nextMs: nowMs + Math.random() * everyMs, turn: 0 }
    })
    this.timer = setInterval(() => {
      const tickMs = sharedClockMs()
      for (const pace of paces)
        for (; pace.nextMs <= tickMs; pace.nextMs += pace.everyMs) {
          const desk = this.desks[pace.turn++ % this.desks.length]
          this.call(pace.flow, desk, Math.min(tickMs, pace.nextMs + TICK_WAIT_MS))
        }
    }, TICK_MS)
  }

  /** A call that the program makes by itself. It comes to the same as without this. */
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

  /** `fromMs` is of this machine's clock, which no comparison moves. */
  private async call(flow: Flow, desk: Desk | undefined, fromMs: number): Promise<void> {
    const { journal, sender } = this
    const dueMs = fromMs + testClockMs() - sharedClockMs()
    journal.begun(flow.name, dueMs)
    const overdueMs = sharedClockMs() - fromMs
    if (overdueMs > OVERDUE_MAX_MS) return journal.failed(flow.name, dueMs, overdueMs, 'loopTooLate')
    if (desk === undefined || this.open >= LOAD_BOUNDS.openCallsMax)
      return journal.failed(flow.name, dueMs, overdueMs, desk === undefined ? 'noMember' : 'tooManyOpen')
    this.open += 1
    desk.note(1)
    try {
      const outcome = await desk.lines.get(flow.name)!.call({ dueMs, number: ++this.number, sender })
      if (isOneWay(flow)) journal.begun(flow.name, dueMs, (outcome as number) - 1)
      else journal.done(flow.name, dueMs, sharedClockMs() - fromMs, flow.lateMs)
    } catch (error) {
      journal.failed(flow.name, dueMs, sharedClockMs() - fromMs, reasonOf(error))
    } finally {
      this.open -= 1
      desk.note(-1)
    }
  }
}
