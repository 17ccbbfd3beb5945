/** Emits the dead letters of one incident: individually up to `deadLettersEventsMax`, then as one summary. */

import { PUBLISHED_TOPIC, RESERVED_TOPICS } from '../dispatch/topics.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { DeadLetter, DeadLetterReason, Sender } from '../types.js'

export class DeadLetterBox {
  private emitted = 0
  private rest = 0
  private restBytes = 0
  private restMaybe = false

  constructor(
    private readonly endpoint: { deadLetter(letter: DeadLetter): void },
    private readonly peer: Sender,
    private readonly reason: DeadLetterReason,
  ) {}

  add(topic: string, bytes: number, maybeDelivered: boolean): void {
    if (topic.startsWith(RESERVED_TOPICS) && topic !== PUBLISHED_TOPIC) return
    if (this.emitted < MESSAGING_LIMITS.deadLettersEventsMax) {
      this.emitted += 1
      this.endpoint.deadLetter({ ...this.base, topic, bytes, count: 1, maybeDelivered })
      return
    }
    this.rest += 1
    this.restBytes += bytes
    this.restMaybe ||= maybeDelivered
  }

  close(): void {
    if (this.rest === 0) return
    const { rest: count, restBytes: bytes, restMaybe: maybeDelivered } = this
    this.rest = 0
    this.endpoint.deadLetter({ ...this.base, topic: '', bytes, count, maybeDelivered })
  }

  private get base() {
    return { type: 'deadLetter', reason: this.reason, peer: this.peer } as const
  }
}
