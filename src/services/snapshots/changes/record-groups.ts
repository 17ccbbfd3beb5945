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

  /** `commit` resolves with the result of each record. Its calls may overlap. */
  constructor(
    private readonly loop: EventLoop | undefined,
    private readonly commit: (records: readonly Uint8Array[]) => Promise<readonly Result[]>,
  ) {}

  add(record: Uint8Array): Promise<Result> {
    const { groupBytesMax, groupRecordsMax } = SNAPSHOT_LIMITS
    const open = this.#open
    const fits = open && open.bytes + record.length <= groupBytesMax && open.records.length < groupRecordsMax
    const group = fits ? open : this.#begin()
    const at = group.records.push(record) - 1
    group.bytes += record.length
    return group.results.then((results) => results[at]!)
  }

  #begin(): Group<Result> {
    const records: Uint8Array[] = []
    const results = turnEnds(this.loop).then(() => {
      if (this.#open?.records === records) this.#open = undefined
      return this.commit(records)
    })
    this.#open = { records, bytes: 0, results }
    return this.#open
  }
}
