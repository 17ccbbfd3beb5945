/**
 * Running totals over all observers' rows. They are maintained incrementally, because every message reads
 * them while members are suspected.
 */
import type { Uid } from '../model/address.js'
import type { RowsEntry } from '../model/model.js'

export class RowTally {
  /** The total number of rows. */
  count = 0
  /** For each suspected member, the number of observers that report it unreachable. */
  readonly silent = new Map<Uid, number>()
  /** Incremented on every change other than one more suspicion of an already suspected member. */
  turns = 0

  /** Updates the totals when an observer's entry is replaced. */
  replace(before: RowsEntry | undefined, after: RowsEntry | undefined): void {
    if (after !== undefined) this.add(after, 1)
    if (before === undefined) return
    this.add(before, -1)
    const kept = new Set(after?.rows.map(({ subject }) => subject))
    if (before.rows.some(({ subject }) => !kept.has(subject))) this.turns++
  }

  private add({ rows }: RowsEntry, sign: 1 | -1): void {
    this.count += sign * rows.length
    for (let i = 0; i < rows.length; i++) {
      const { subject, status, quarantine } = rows[i]!
      if (status !== 'unreachable' || quarantine !== 'none' || !this.silent.has(subject)) this.turns++
      if (status !== 'unreachable') continue
      const accusers = (this.silent.get(subject) ?? 0) + sign
      if (accusers === 0) this.silent.delete(subject)
      else this.silent.set(subject, accusers)
    }
  }
}
