/** Reports requests that expired before their handler ran, as one dead letter per second, peer and topic. */
import { Deadline } from '../../base/time/deadlines.js'
import { markAnswered } from '../answered-failures.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { DeadLetter, Sender } from '../types.js'

interface Sum {
  readonly peer: Sender
  readonly topic: string
  bytes: number
  count: number
}

export interface ExpiredRequestsPorts {
  nowMs(): number
  set(deadline: Deadline, atMs: number): void
  deadLetter(letter: DeadLetter): void
}

export class ExpiredRequests {
  private readonly sums = new Map<string, Sum>()
  private readonly next = new Deadline(() => this.flush())

  constructor(private readonly ports: ExpiredRequestsPorts) {}

  add(peer: Sender, topic: string, bytes: number): void {
    const key = `${peer.uid} ${topic}`
    const sum = this.sums.get(key) ?? { peer, topic, bytes: 0, count: 0 }
    sum.bytes += bytes
    sum.count += 1
    this.sums.set(key, sum)
    if (this.sums.size >= MESSAGING_LIMITS.deadLettersEventsMax) return this.flush()
    if (this.next.index < 0) this.ports.set(this.next, this.ports.nowMs() + MESSAGING_LIMITS.expiredReportMs)
  }

  /** Emits the accumulated dead letters. The endpoint also calls it on close. */
  flush(): void {
    const sums = [...this.sums.values()]
    this.sums.clear()
    for (const sum of sums) {
      const letter = { type: 'deadLetter', reason: 'expired', ...sum, maybeDelivered: false } as const
      markAnswered(letter)
      this.ports.deadLetter(letter)
    }
  }
}
