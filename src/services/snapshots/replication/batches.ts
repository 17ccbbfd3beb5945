/** Combines concurrent calls into rounds, which run one at a time. */
import type { ShellClock } from '../../../time/clock.js'

export class Batches<Item, Result> {
  /** The round that has not started yet. */
  #next: { readonly items: Item[]; readonly result: Promise<Result> } | undefined
  #last: Promise<unknown> = Promise.resolve()

  /** `gatherMs`: how long a round waits for further items. */
  constructor(
    private readonly clock: ShellClock,
    private readonly gatherMs: () => number,
    private readonly run: (items: readonly Item[]) => Promise<Result>,
  ) {}

  /** Safety: resolves with the result of a round that starts after this call. */
  add(item: Item): Promise<Result> {
    if (this.#next === undefined) {
      const items: Item[] = []
      const result = this.#last.then(async () => {
        await new Promise<void>((resolve) => void this.clock.schedule(this.gatherMs(), resolve))
        this.#next = undefined
        return this.run(items)
      })
      this.#next = { items, result }
      this.#last = result.catch(() => {})
    }
    this.#next.items.push(item)
    return this.#next.result
  }
}
