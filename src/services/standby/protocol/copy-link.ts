/**
 * What the coordinator has yet to send to one standby. Changes of one key are merged while they wait.
 * `Primary` numbers the changes of its table with rising *positions*, and has one link for each standby. A
 * new link starts with all keys unsent, and so copies the whole table, page by page.
 */
import type { Uid } from '../../../base/address.js'
import { type Change, STANDBY_LIMITS, type TermId, type Update, type Value } from './messages.js'

export class CopyLink {
  /** The copy has all changes up to this position. It is -1 until the copy has the whole table. */
  acknowledged = -1
  /** The copy may have missed an update, so it gets no further one. */
  hasFailed = false
  /** The update in flight, and the position that it completes. */
  inFlight: { readonly update: Update; readonly position: number } | undefined
  #isStarted = false
  /** The unsent keys in order, each with the position of its first unsent change. */
  readonly #unsent: Map<string, number>

  constructor(
    readonly uid: Uid,
    private readonly entries: ReadonlyMap<string, Value>,
  ) {
    this.#unsent = new Map([...entries.keys()].map((key) => [key, 0]))
  }

  changed(key: string, position: number): void {
    if (!this.hasFailed && !this.#unsent.has(key)) this.#unsent.set(key, position)
  }

  /** Starts the update `number`. `position` is that of the table's last change. */
  take({ history, term }: TermId, number: number, position: number): Update {
    const changes: Change[] = []
    let completed = position
    for (const [key, since] of this.#unsent) {
      if (changes.length === STANDBY_LIMITS.pageEntries) {
        // The page is full, so it completes only the positions before the oldest change that is left.
        completed = since - 1
        break
      }
      changes.push([key, this.entries.get(key) ?? null])
      this.#unsent.delete(key)
    }
    const update = { type: 'update', history, term, number, isFirst: !this.#isStarted, changes } as const
    this.#isStarted = true
    this.inFlight = { update, position: completed }
    return update
  }
}
