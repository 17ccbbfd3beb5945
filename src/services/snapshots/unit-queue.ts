/** Runs the tasks of each unit one at a time, in order. */
export class UnitQueue {
  /** The tail of each non-empty queue. */
  readonly #last = new Map<string, Promise<unknown>>()

  async take<T>(unit: string, task: () => Promise<T>): Promise<T> {
    const before = this.#last.get(unit)
    const turn = (async () => {
      await before?.catch(() => {})
      return task()
    })()
    this.#last.set(unit, turn)
    try {
      return await turn
    } finally {
      if (this.#last.get(unit) === turn) this.#last.delete(unit)
    }
  }

  /** Resolves when all queued tasks have settled. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#last.values())
  }
}
