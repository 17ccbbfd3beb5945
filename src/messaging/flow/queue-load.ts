/** Counts the unfinished one-way messages of one handler queue or `for await` loop, by sender. */
import type { Uid } from '../../base/address.js'
import type { Amount } from './frames.js'
import { FLOW_LIMITS } from './limits.js'

export class SenderLoad {
  messages = 0
  bytes = 0
  /** What has arrived since the sender's last query, in windows. */
  unreported = 0
  /** By flow, the level at which the sender wants a notice. */
  wakeAt: Map<string, Amount> | undefined
  /** The time of the first query since one of its messages last arrived or finished. */
  unchangedSinceMs: number | undefined
  /** It may fill a loop's buffer. See `limitFor`. */
  isExtended = false

  constructor(readonly uid: Uid) {}
}

export class QueueLoad {
  /** The buffer limits, if the consumer is a loop. */
  loopBuffer: Amount | undefined
  /** Some sender has been allowed to fill that buffer since it was last empty. */
  isExtended = false
  messages = 0
  bytes = 0
  private readonly senders = new Map<Uid, SenderLoad>()
  /** Speed: the sender that was last idle keeps its entry, so a consumer that keeps up allocates none. */
  private idle: SenderLoad | undefined
  /** The messages finished in the current and in the previous period. */
  private finished = 0
  private finishedBefore = 0
  private periodAtMs = 0

  constructor(
    readonly topic: string,
    readonly concurrency: number,
    readonly limit: Amount,
    private readonly notify: (uid: Uid, key: string) => void,
  ) {}

  /** Ranks the consumers of a group by how long a new message would wait. Zero if it would start at once. */
  get wait(): number {
    return this.messages < this.concurrency ? 0 : this.messages / (1 + this.finished + this.finishedBefore)
  }

  of(uid: Uid): SenderLoad | undefined {
    return this.senders.get(uid)
  }

  /** A publisher knows of this queue from the directory. The sender of a direct message needs a notice. */
  add(uid: Uid, bytes: number, isDirect: boolean): SenderLoad {
    let sender = this.senders.get(uid)
    if (sender === undefined) {
      sender = new SenderLoad(uid)
      this.senders.set(uid, sender)
    }
    this.messages += 1
    this.bytes += bytes
    sender.unchangedSinceMs = undefined
    sender.messages += 1
    sender.bytes += bytes
    if (!isDirect) return sender
    sender.unreported += this.inWindows(1, bytes)
    if (sender.unreported >= 1 && this.inWindows(sender.messages, sender.bytes) >= 1) {
      sender.unreported = 0
      this.notify(uid, this.topic)
    }
    return sender
  }

  remove(sender: SenderLoad, bytes: number): void {
    this.messages -= 1
    this.bytes -= bytes
    if (this.messages === 0) this.isExtended = false
    this.finished += 1
    sender.unchangedSinceMs = undefined
    sender.messages -= 1
    sender.bytes -= bytes
    if (sender.wakeAt !== undefined) this.wake(sender, sender.wakeAt)
    if (sender.messages === 0) sender.isExtended = false
    if (sender.messages > 0 || sender === this.idle) return
    if (this.idle?.messages === 0) this.senders.delete(this.idle.uid)
    this.idle = sender
  }

  /**
   * Returns how far a sender may be ahead. Liveness: if it waits at `limit` and a loop finishes nothing, the loop
   * may be waiting for that sender. The sender then gets its part of the free buffer, until the loop catches up.
   */
  limitFor(uid: Uid, nowMs: number): Amount {
    const { limit, loopBuffer, senders } = this
    const sender = senders.get(uid)
    if (loopBuffer === undefined || sender === undefined) return limit
    sender.unchangedSinceMs ??= nowMs
    const isAtLimit = sender.messages >= limit.messages || sender.bytes >= limit.bytes
    sender.isExtended =
      isAtLimit && (sender.isExtended || nowMs - sender.unchangedSinceMs >= FLOW_LIMITS.pollMs)
    if (!sender.isExtended) return limit
    this.isExtended = true
    const extended = (unit: keyof Amount) => {
      // The margin of `limit` covers the loop's current message, and the headers that only the sender counts.
      const free = loopBuffer[unit] + limit[unit] - this[unit]
      return Math.max(limit[unit], sender[unit] + Math.ceil(free / senders.size))
    }
    return { messages: extended('messages'), bytes: extended('bytes') }
  }

  /** One sender's part of what the consumer finishes in a period. A group's window can be small, for balance. */
  window(nowMs: number, isPooled: boolean): number {
    const periods = (nowMs - this.periodAtMs) / FLOW_LIMITS.windowMs
    if (periods >= 1) {
      this.finishedBefore = this.finished / periods
      this.finished = 0
      this.periodAtMs = nowMs
    }
    const measured = Math.ceil(Math.max(this.finished, this.finishedBefore) / Math.max(1, this.senders.size))
    const least = isPooled ? FLOW_LIMITS.windowMin : FLOW_LIMITS.ungroupedWindowMin
    return Math.min(this.limit.messages, Math.max(least, 2 * this.concurrency, measured))
  }

  private inWindows(messages: number, bytes: number): number {
    const { limit } = this
    return Math.max(messages / Math.min(limit.messages, FLOW_LIMITS.ungroupedWindowMin), bytes / limit.bytes)
  }

  private wake(sender: SenderLoad, levels: Map<string, Amount>): void {
    for (const [key, { messages, bytes }] of levels) {
      if (sender.messages > messages || sender.bytes > bytes) continue
      levels.delete(key)
      this.notify(sender.uid, key)
    }
    if (levels.size === 0) sender.wakeAt = undefined
  }
}
