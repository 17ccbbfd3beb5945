/**
 * Limits the time that handlers take in one turn of the event loop, so that timers and other sockets are
 * served during a burst. Once the time is spent, sources of work are queued ("listed"), and then run in
 * rotation, one "share" each. A running handler is never interrupted. All nodes on one event loop share one
 * backlog.
 */

import { inCleanContext } from '../../base/platform/async-context.js'
import type { EventLoop, ShellClock } from '../../base/time/clock.js'
import { afterMicrotasks } from '../../base/time/microtasks.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { LoadShedder, type QueuedWork } from './load-shedder.js'

/** A source of handler calls, such as one lane of one peer. */
export interface Work {
  /** Only the backlog writes this. */
  isListed: boolean
  /** Calls handlers while `hasTime` allows it. The source lists itself again if more remains. */
  run(): void
  /** Called after `run` and the promise continuations of its handlers. */
  onShareEnd?(nowMs: number): void
  /** Whether requests wait here. `queued` lists all that waits, for load shedding. */
  readonly hasRequests?: boolean
  queued?(nowMs: number): Iterator<QueuedWork>
}

/** The part of the backlog for services that queue messages themselves. */
export type Turns = Pick<Backlog, 'mayContinue' | 'continueLater' | 'turn'>

const { turnMs: TURN_MS, handlersPerClockRead: STRIDE_MAX } = MESSAGING_LIMITS
const shared = new WeakMap<EventLoop, Backlog>()

/** Returns undefined for a virtual clock, on which handlers take no time. */
export function turnsOf(clock: ShellClock): Turns | undefined {
  if (clock.loop === undefined || clock.preciseMs === undefined) return undefined
  return Backlog.of(clock.loop, clock)
}

export class Backlog {
  /** True while work is listed. New work must then wait behind it. */
  isOpen = false
  /** The size of the waiting frames of all lanes. */
  bytes = 0
  /** Changes with each turn of the event loop in which handlers have run. */
  turn = 0
  private readonly listed: Work[] = []
  readonly shedder = new LoadShedder()
  /** The source whose share is running. The share includes the promise continuations of its handlers. */
  private current: Work | undefined
  /** When the measurement of this turn began. It ends when the event loop has polled for I/O. */
  private sinceMs = Number.NEGATIVE_INFINITY
  private isMeasuring = false
  /** The loop had slept before `sinceMs`, and no callback marks the end of that turn yet. */
  private hasWoken = false
  private lastIdleMs: number | undefined
  /** Identifies the latest `nextTurn` callback. Earlier ones do nothing. */
  private callbackId = 0
  /** Handler calls until the next clock reading, and between two readings. */
  private countdown = 1
  private stride = 1
  private readonly tasks: (() => void)[] = []
  private readonly continuations: Work = { isListed: false, run: () => this.runTask() }

  static of(loop: EventLoop, { nowMs }: Pick<ShellClock, 'nowMs'>): Backlog {
    const backlog =
      shared.get(loop) ?? new Backlog({ nowMs }, (task) => loop.nextTurn(task), true, loop.idleMs)
    shared.set(loop, backlog)
    return backlog
  }

  /** Without `isTimed`, as in virtual time, the time is never spent. */
  constructor(
    readonly clock: Pick<ShellClock, 'nowMs'>,
    private readonly nextTurn: (task: () => void) => void,
    readonly isTimed: boolean,
    private readonly idleMs?: () => number,
  ) {}

  /** Makes the next calls read the clock, because their handlers may be slower than the previous ones. */
  onBatch(): void {
    this.countdown = 1
    this.stride = 1
  }

  /** Whether `work` may call one more handler now. */
  hasTime(work: Work): boolean {
    if (this.isOpen && work !== this.current) return false
    this.countdown -= 1
    return this.countdown > 0 || this.readClock()
  }

  /** Like `onBatch` and `hasTime`, for a call on the straight path that starts at `nowMs`. */
  hasTimeAt(nowMs: number, idleMs: number | undefined): boolean {
    this.stride = 1
    this.countdown = 0
    return !this.isOpen && this.readClock(nowMs, idleMs)
  }

  /** Lists a source for a share of a later turn. */
  add(work: Work): void {
    if (work.isListed) return
    work.isListed = true
    this.listed.push(work)
    if (this.isOpen) return
    this.isOpen = true
    this.shedder.onQueueFormed(this.clock.nowMs())
    this.scheduleTurn()
  }

  /** Like `hasTime`. All callers count as one source, so that many of them cannot crowd out the lanes. */
  mayContinue(): boolean {
    return this.hasTime(this.continuations)
  }

  continueLater(task: () => void): void {
    this.tasks.push(task)
    this.add(this.continuations)
  }

  private runTask(): void {
    const task = this.tasks.shift()!
    if (this.tasks.length > 0) this.add(this.continuations)
    task()
  }

  private readClock(givenMs?: number, idleMs?: number): boolean {
    if (this.isTimed) {
      const nowMs = givenMs ?? this.clock.nowMs()
      // The clock goes back when a test removes its fake timers, and this object outlives the test.
      const elapsedMs = Math.abs(nowMs - this.sinceMs)
      // A measurement costs a callback, so at most one starts per millisecond.
      if (!this.isMeasuring && elapsedMs >= (this.hasWoken ? 2 : 1)) this.findTurnStart(nowMs, idleMs)
      if (this.isMeasuring && Math.abs(nowMs - this.sinceMs) >= TURN_MS) return false
    }
    this.countdown = this.stride
    this.stride = Math.min(2 * this.stride, STRIDE_MAX)
    return true
  }

  /** A loop that has slept is in a new turn. Only one that has not needs a callback to tell. */
  private findTurnStart(nowMs: number, idleMs = this.idleMs?.()): void {
    if (idleMs === this.lastIdleMs) return this.startMeasuring(this.hasWoken ? this.sinceMs : nowMs)
    this.lastIdleMs = idleMs
    this.hasWoken = true
    this.sinceMs = nowMs
    this.turn = (this.turn + 1) & 0xfff_ffff
  }

  private startMeasuring(nowMs: number): void {
    this.isMeasuring = true
    this.sinceMs = nowMs
    this.scheduleTurn()
  }

  private scheduleTurn(): void {
    const callbackId = ++this.callbackId
    this.nextTurn(() => {
      if (callbackId === this.callbackId) this.onTurn()
    })
  }

  private onTurn(): void {
    this.isMeasuring = false
    this.hasWoken = false
    this.turn = (this.turn + 1) & 0xfff_ffff
    if (!this.isOpen) return
    // Liveness: in virtual time a turn is only a tick, and repeated ticks would starve `afterMicrotasks`.
    if (this.isTimed) this.startMeasuring(this.clock.nowMs())
    if (this.current === undefined) this.runNext()
  }

  private shed(nowMs: number): void {
    const sources = this.listed.some(({ hasRequests }) => hasRequests) ? this.listed : []
    this.shedder.shed(
      nowMs,
      sources.flatMap((work) => work.queued?.(nowMs) ?? []),
    )
  }

  private readonly runNext = (): void => {
    const nowMs = this.clock.nowMs()
    this.current?.onShareEnd?.(nowMs)
    this.current = undefined
    this.isOpen = this.listed.length > 0
    if (!this.isOpen || (this.isTimed && nowMs - this.sinceMs >= TURN_MS)) return
    if (this.isTimed && this.shedder.isDue(nowMs)) this.shed(nowMs)
    const work = this.listed.shift()!
    work.isListed = false
    this.current = work
    // Each share calls at least one handler.
    this.countdown = 2
    this.stride = 1
    try {
      inCleanContext(() => work.run())
    } finally {
      afterMicrotasks(this.runNext)
    }
  }
}
