/**
 * Running totals over all observers' rows. They are maintained incrementally, because every message reads
 * them while members are suspected.
 *
 * A *row* is one observer's report that a member is unreachable or stalled. `ReplicatedState` updates the
 * totals.
 */
import type { Uid } from '../../base/address.js'
import type { RowsEntry } from '../model/model.js'

export class SuspicionCounts {
  /** The total number of rows. */
  count = 0
  /** For each suspected member, the number of observers that report it unreachable. */
  readonly bySuspect = new Map<Uid, number>()

  /** Updates the totals when an observer's entry is replaced. */
  replace(before: RowsEntry | undefined, after: RowsEntry | undefined): void {
    if (after !== undefined) this.add(after, 1)
    if (before !== undefined) this.add(before, -1)
  }

  private add({ rows }: RowsEntry, sign: 1 | -1): void {
    this.count += sign * rows.length
    for (let i = 0; i < rows.length; i++) {
      const { subject, status } = rows[i]!
      if (status !== 'unreachable') continue
      const observers = (this.bySuspect.get(subject) ?? 0) + sign
      if (observers === 0) this.bySuspect.delete(subject)
      else this.bySuspect.set(subject, observers)
    }
  }
}
