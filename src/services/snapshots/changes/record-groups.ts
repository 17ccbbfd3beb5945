/** Combines the records of one event loop turn into bounded groups, each for one write or one message. */
import type { EventLoop } from '../../../time/clock.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import { turnEnds } from './slices.js'

interface Group<Result> {
  readonly records: Uint8Array[]
  bytes: number
  readonly results: Promise<readonly Result[]>
}

export class RecordGroups<Result> {
  #open: Group<Result> | undefined
  #committing: Promise<unknown> | undefined

  /**
   * `commit` resolves with the result of each record. Its calls may overlap. If the target `isSerial`, as a
   * disk is, a group stays open until the running commit has ended.
   */
  constructor(
    private readonly loop: EventLoop | undefined,
    private readonly commit: (records: readonly Uint8Array[]) => Promise<readonly Result[]>,
    private readonly isSerial = false,
  ) {}

  add(record: Uint8Array): Promise<Result> {
    const { groupBytesMax, groupRecordsMax } = SNAPSHOT_LIMITS
    const open = this.#open
    const fits = open && open.bytes + record.length <= groupBytesMax && open.records.length < groupRecordsMax
    const group = fits ? open : this.#openGroup()
    const at = group.records.push(record) - 1
    group.bytes += record.length
    return group.results.then((results) => results[at]!)
  }

  #openGroup(): Group<Result> {
    const records: Uint8Array[] = []
    const nextTurn = () => turnEnds(this.loop)
    const results = (this.#committing?.then(nextTurn, nextTurn) ?? nextTurn()).then(() => {
      if (this.#open?.records === records) this.#open = undefined
      const commit = this.commit(records)
      if (this.isSerial) this.#committing = commit
      return commit
    })
    this.#open = { records, bytes: 0, results }
    return this.#open
  }
}
