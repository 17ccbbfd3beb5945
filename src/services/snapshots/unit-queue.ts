/** Runs the tasks of each unit one at a time, in order. */

const RESOLVED = Promise.resolve()

export class UnitQueue {
  /** The tail of each non-empty queue. It never rejects. */
  readonly #tails = new Map<string, Promise<void>>()

  /** Runs `task` once the unit's earlier tasks have settled, even if they have failed. */
  take<T>(unit: string, task: () => Promise<T>): Promise<T> {
    const result = (this.#tails.get(unit) ?? RESOLVED).then(task)
    const end = () => {
      if (this.#tails.get(unit) === ended) this.#tails.delete(unit)
    }
    const ended = result.then(end, end)
    this.#tails.set(unit, ended)
    return result
  }

  isIdle(unit: string): boolean {
    return !this.#tails.has(unit)
  }

  /** Resolves when all queued tasks have settled. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#tails.values())
  }
}
