/** Runs the tasks of each unit one at a time, in order. */

const RESOLVED = Promise.resolve()

export class UnitQueue {
  /** The tail of each non-empty queue. It never rejects. */
  readonly #last = new Map<string, Promise<void>>()

  take<T>(unit: string, task: () => Promise<T>): Promise<T> {
    const turn = (this.#last.get(unit) ?? RESOLVED).then(task)
    const end = () => {
      if (this.#last.get(unit) === ended) this.#last.delete(unit)
    }
    const ended = turn.then(end, end)
    this.#last.set(unit, ended)
    return turn
  }

  /** Resolves when all queued tasks have settled. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#last.values())
  }
}
