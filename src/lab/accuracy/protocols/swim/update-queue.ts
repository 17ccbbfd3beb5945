/**
 * SWIM's queue of membership updates to piggyback (section 4.1 of the paper). It keeps the latest update per
 * member and sends it `ceil(retransmit * log10(n + 1))` times, least-sent first.
 */

export type Status = 'alive' | 'suspect' | 'dead'

export interface Update {
  readonly subject: number
  readonly status: Status
  readonly incarnation: number
  /** The originator. A suspicion from a second originator is a confirmation. */
  readonly from: number
}

export const NO_UPDATES: readonly Update[] = []
const NOT_QUEUED = -1

export class UpdateQueue {
  /** Indexed by transmission count, then by subject. */
  private readonly bySendCount: readonly Map<number, Update>[]
  /** The transmission count of each subject's update. */
  private readonly sendCounts: Int8Array
  private count = 0

  constructor(
    retransmit: number,
    members: number,
    private readonly updatesMax: number,
  ) {
    this.bySendCount = Array.from(
      { length: Math.ceil(retransmit * Math.log10(members + 1)) },
      () => new Map(),
    )
    this.sendCounts = new Int8Array(members).fill(NOT_QUEUED)
  }

  get isEmpty(): boolean {
    return this.count === 0
  }

  /** Replaces any queued update about the same member. */
  add(update: Update): void {
    this.remove(update.subject)
    this.put(update, 0)
  }

  /** Returns the updates for the next message and counts their transmission. */
  take(): readonly Update[] {
    if (this.count === 0) return NO_UPDATES
    const taken: Update[] = []
    for (const updates of this.bySendCount) {
      for (const update of updates.values()) {
        if (taken.length === this.updatesMax) break
        taken.push(update)
      }
    }
    for (const update of taken) {
      const sent = this.sendCounts[update.subject]! + 1
      this.remove(update.subject)
      if (sent < this.bySendCount.length) this.put(update, sent)
    }
    return taken
  }

  private put(update: Update, sent: number): void {
    this.bySendCount[sent]!.set(update.subject, update)
    this.sendCounts[update.subject] = sent
    this.count += 1
  }

  private remove(subject: number): void {
    const sent = this.sendCounts[subject]!
    if (sent === NOT_QUEUED) return
    this.bySendCount[sent]!.delete(subject)
    this.sendCounts[subject] = NOT_QUEUED
    this.count -= 1
  }
}
