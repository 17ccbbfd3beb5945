/**
 * Keeps the one-way messages that find no handler in a node's first seconds. Their senders have queued them during
 * a restart, and the application may still be connecting to its database.
 */
import { inCleanContext } from '../../base/platform/async-context.js'
import { whenDone } from '../../base/platform/now-or-later.js'
import { OneTimer, type ShellClock } from '../../base/time/clock.js'
import { RequestDeclined } from '../failures.js'
import type { FlowControl } from '../flow/flow-control.js'
import type { RunningWork } from '../flow/running-work.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { BorrowedBytes, Handler, MessageContext } from '../types.js'

interface Waiting {
  readonly bytes: BorrowedBytes
  readonly context: MessageContext
}

interface StartupPorts {
  readonly flow: FlowControl
  readonly running: RunningWork
  handlerOf(topic: string): Handler | undefined
  /** `isDue` has become false. */
  onReleased(): void
}

export class StartupMessages {
  /** A waiting message has got a handler. `release` must precede the next call of any handler. */
  isDue = false
  private period: { readonly clock: ShellClock; readonly timer: OneTimer; untilMs: number } | undefined
  private readonly waiting: Waiting[] = []
  private bytes = 0
  /** The topics that have had a handler. The application has removed it on purpose, so nothing waits for them. */
  private readonly registered = new Set<string>()

  constructor(private readonly ports: StartupPorts) {}

  /** Starts the period, or restarts it. */
  begin(clock: ShellClock): void {
    const timer = this.period?.timer ?? new OneTimer(clock, () => this.end())
    this.period = { clock, timer, untilMs: clock.nowMs() + MESSAGING_LIMITS.startupMs }
    if (this.waiting.length > 0) timer.arm(this.period.untilMs)
  }

  /** Copies the message and returns true, if it may wait. */
  keep(bytes: Uint8Array, context: MessageContext): boolean {
    const { period } = this
    const { earlyMessagesMax, earlyBytesMax } = MESSAGING_LIMITS
    if (period === undefined || !this.isOpen || this.registered.has(context.topic)) return false
    if (this.waiting.length >= earlyMessagesMax || this.bytes + bytes.length > earlyBytesMax) return false
    this.waiting.push({ bytes: new Uint8Array(bytes) as BorrowedBytes, context })
    this.bytes += bytes.length
    period.timer.arm(period.untilMs)
    return true
  }

  /** The release waits for the end of the current code, which may add further handlers and interceptors. */
  onRegistered(topic: string): void {
    if (this.isOpen) this.registered.add(topic)
    if (this.isDue || !this.waiting.some(({ context }) => context.topic === topic)) return
    this.isDue = true
    void Promise.resolve().then(() => this.release())
  }

  /** Passes the messages that have a handler now to it, in the order of arrival. */
  release(): void {
    if (!this.isDue) return
    this.isDue = false
    this.ports.onReleased()
    // Each search starts anew, because a handler may register or remove another one.
    const next = () =>
      this.waiting.findIndex(({ context }) => this.ports.handlerOf(context.topic) !== undefined)
    for (let at = next(); at >= 0; at = next()) this.deliver(this.waiting.splice(at, 1)[0]!)
    if (this.waiting.length === 0) this.period?.timer.arm(undefined)
  }

  /** Ends the period. The messages that still have no handler become dead letters. */
  end(): void {
    this.release()
    this.period?.timer.arm(undefined)
    this.period = undefined
    this.registered.clear()
    this.bytes = 0
    for (const { bytes, context } of this.waiting.splice(0))
      this.ports.flow.endpoint!.messageFailed(new RequestDeclined(), context, bytes.length)
  }

  private get isOpen(): boolean {
    return this.period !== undefined && this.period.clock.nowMs() < this.period.untilMs
  }

  private deliver({ bytes, context }: Waiting): void {
    const handler = this.ports.handlerOf(context.topic)!
    const { flow, running } = this.ports
    const tally = running.start(context.topic)
    this.bytes -= bytes.length
    void whenDone(
      () => inCleanContext(() => handler(bytes, context)),
      () => tally.finish(),
      (error) => {
        tally.finish()
        flow.endpoint!.messageFailed(error, context, bytes.length)
      },
    )
  }
}
