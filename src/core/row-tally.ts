/** What all observers' rows add up to, kept as they come and go: it is asked for with each message while members are missed. */
import type { Uid } from './address.js'
import type { RowsEntry } from './model.js'

export class RowTally {
  /** Rows of all observers together. */
  count = 0
  /** Members of whom anybody says that they are unreachable, with the number of those who do. */
  readonly silent = new Map<Uid, number>()

  /** One observer's entry takes the place of its last. */
  replace(before: RowsEntry | undefined, after: RowsEntry | undefined): void {
    if (after !== undefined) this.add(after, 1)
    if (before !== undefined) this.add(before, -1)
  }

  private add({ rows }: RowsEntry, sign: 1 | -1): void {
    this.count += sign * rows.length
    for (let i = 0; i < rows.length; i++) {
      const { subject, status } = rows[i]!
      if (status !== 'unreachable') continue
      const accusers = (this.silent.get(subject) ?? 0) + sign
      if (accusers === 0) this.silent.delete(subject)
      else this.silent.set(subject, accusers)
    }
  }
}
