/** Combines records into bounded groups, each for one write or one message, and with one completion. */
import type { NowOrLater } from '../../../base/platform/now-or-later.js'
import type { EventLoop } from '../../../base/time/clock.js'
import { SNAPSHOT_LIMITS } from '../limits.js'
import { turnEnds } from './slices.js'

const RESOLVED = Promise.resolve()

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
    private readonly commit: (items: readonly Item[]) => NowOrLater<Result>,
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
    const end = () => {
      if (this.#committing === result) this.#committing = undefined
    }
    const result: Promise<Result> = (this.#committing?.then(nextTurn, nextTurn) ?? RESOLVED).then(() => {
      if (this.#open?.items === items) this.#open = undefined
      const committed = this.commit(items)
      if (committed instanceof Promise) {
        this.#committing = result
        committed.then(end, end)
      }
      return committed
    })
    this.#open = { items, bytes: 0, result }
    return this.#open
  }
}
