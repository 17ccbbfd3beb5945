/**
 * The sender's view of one flow. A query follows the messages on their lane, so the receiver's report covers
 * all that were sent before it. Each report replaces the last one, so lost messages cannot leak credit.
 */
import type { Amount, FlowReport } from './frames.js'
import { FLOW_LIMITS } from './limits.js'

const NOTHING: Amount = { messages: 0, bytes: 0 }

export class OutboundFlow {
  /** The topic for a dead letter, if it differs from the key. */
  reportedTopic: string | undefined
  report: FlowReport
  /**
   * The receiver has finished nothing for a while. It may be waiting for this sender in turn, so the flow may
   * exceed its window until it has caught up.
   */
  isStuck = false
  private readonly sent = { ...NOTHING }
  /** The values of `sent` at the latest query, and at the query of the latest report. */
  private asked = NOTHING
  private reported = NOTHING
  private isAsking = false
  private lastBytes = 0
  private hasProgressed = true
  private change: Promise<void> | undefined
  private onChange: (() => void) | undefined

  constructor(
    window: number,
    private readonly capacity: Amount,
    private readonly sendQuery: (sent: Amount, lastBytes: number) => void,
  ) {
    this.report = { queued: NOTHING, window, limit: window === 0 ? NOTHING : FLOW_LIMITS.windowMax }
  }

  /** The messages that the receiver may not have finished. */
  get messages(): number {
    return this.report.queued.messages + this.sent.messages - this.reported.messages
  }

  get bytes(): number {
    return this.report.queued.bytes + this.sent.bytes - this.reported.bytes
  }

  get isBehind(): boolean {
    return this.messages >= this.report.window || this.isAt(this.report.limit)
  }

  get needsDrain(): boolean {
    return this.isStuck ? this.isAt(this.report.limit) : this.isBehind
  }

  /** The sender has ignored the back-pressure of a handler queue for as much as an outbox holds. */
  get isFull(): boolean {
    return this.isAt(this.capacity) && this.needsDrain && this.report.hasLoop === false
  }

  /** Resolves when the properties above may have changed. */
  changed(): Promise<void> {
    this.change ??= new Promise((resolve) => {
      this.onChange = resolve
    })
    return this.change
  }

  async drain(): Promise<void> {
    while (this.needsDrain) await this.changed()
  }

  onSent(bytes: number): void {
    this.sent.messages += 1
    this.sent.bytes += bytes
    this.lastBytes = bytes
    if (!this.isAsking) this.askIfDue()
  }

  ask(): void {
    this.isAsking = true
    this.asked = { ...this.sent }
    this.sendQuery(this.asked, this.lastBytes)
  }

  onReport(asked: Amount, report: FlowReport): void {
    if (asked.messages < this.reported.messages || asked.messages > this.asked.messages) return
    const before = this.messages
    this.report = report
    this.reported = asked
    this.isAsking = asked.messages < this.asked.messages
    if (this.messages < before) this.hasProgressed = true
    if (!this.isBehind) this.isStuck = false
    if (!this.isAsking) this.askIfDue()
    this.wake()
  }

  /** Repeats the query, which also detects a receiver that has gone. Returns false if the flow is idle. */
  onPoll(): boolean {
    if (this.messages === 0 && !this.isAsking) {
      const wasActive = this.hasProgressed
      this.hasProgressed = false
      return wasActive
    }
    if (!this.hasProgressed && (this.isAsking || this.isBehind)) this.isStuck = true
    this.hasProgressed = false
    this.ask()
    this.wake()
    return true
  }

  end(): void {
    this.reported = this.sent
    this.report = { queued: NOTHING, window: FLOW_LIMITS.windowMin, limit: FLOW_LIMITS.windowMax }
    this.wake()
  }

  private isAt({ messages, bytes }: Amount): boolean {
    return this.messages >= messages || this.bytes >= bytes
  }

  private askIfDue(): void {
    const { sent, asked, report } = this
    const messages = sent.messages - asked.messages
    if (messages === 0) return
    const room = report.window - report.queued.messages
    const isRoomUsed = 2 * messages >= report.window || (room > 0 && messages >= room)
    if (isRoomUsed || 2 * (sent.bytes - asked.bytes) >= report.limit.bytes) this.ask()
  }

  private wake(): void {
    this.onChange?.()
    this.change = this.onChange = undefined
  }
}
