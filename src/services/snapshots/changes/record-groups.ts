/** Combines records into bounded groups, each for one write or one message, and with one completion. */
import type { EventLoop } from '../../../base/time/clock.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import { turnEnds } from './slices.js'

interface Group<Item, Result> {
  readonly items: Item[]
  bytes: number
  readonly result: Promise<Result>
}

export class RecordGroups<Item, Result> {
  #open: Group<Item, Result> | undefined
  #committing: Promise<unknown> | undefined

  /**
   * A group is committed in a microtask. If another commit is running, the group stays open until the end of the
   * event loop turn in which that commit ends.
   */
  constructor(
    private readonly loop: EventLoop | undefined,
    private readonly commit: (items: readonly Item[]) => Promise<Result>,
  ) {}

  /** Returns the same promise for all items of a group. */
  add(item: Item, bytes: number): Promise<Result> {
    const { groupBytesMax, groupRecordsMax } = SNAPSHOT_LIMITS
    const open = this.#open
    const fits = open && open.bytes + bytes <= groupBytesMax && open.items.length < groupRecordsMax
    const group = fits ? open : this.#openGroup()
    group.items.push(item)
    group.bytes += bytes
    return group.result
  }

  #openGroup(): Group<Item, Result> {
    const items: Item[] = []
    const nextTurn = () => turnEnds(this.loop)
    const result = (this.#committing?.then(nextTurn, nextTurn) ?? Promise.resolve()).then(async () => {
      if (this.#open?.items === items) this.#open = undefined
      this.#committing = result
      try {
        return await this.commit(items)
      } finally {
        if (this.#committing === result) this.#committing = undefined
      }
    })
    this.#open = { items, bytes: 0, result }
    return this.#open
  }
}
