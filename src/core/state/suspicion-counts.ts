/** What all observers' rows add up to, kept as they come and go: it is asked for with each message while members are missed. */
import type { Uid } from '../model/address.js'
import type { RowsEntry } from '../model/model.js'

export class RowTally {
  /** Rows of all observers together. */
  count = 0
  /** Members of whom anybody says that they are unreachable, with the number of those who do. */
  readonly silent = new Map<Uid, number>()
  /** Rises with each change that is more than a further word against one of these. */
  turns = 0

  /** One observer's entry takes the place of its last. */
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
