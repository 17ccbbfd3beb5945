/** Runs the tasks of each unit one at a time, in order. */

const RESOLVED = Promise.resolve()

export class UnitQueue {
  /** The tail of each non-empty queue. It never rejects. */
  readonly #tails = new Map<string, Promise<void>>()
  #lastHold: { readonly task: unknown; readonly units: string[]; readonly ended: Promise<void> } | undefined

  /** Runs `task` once the unit's earlier tasks have settled, even if they have failed. */
  take<T>(unit: string, task: () => Promise<T>): Promise<T> {
    const result = (this.#tails.get(unit) ?? RESOLVED).then(task)
    this.hold(unit, result)
    return result
  }

  isIdle(unit: string): boolean {
    return !this.#tails.has(unit)
  }

  /** Makes the later tasks of an idle unit wait for `task`. Several units can share one. */
  hold(unit: string, task: Promise<unknown>): void {
    if (this.#lastHold?.task !== task) {
      const units: string[] = []
      const end = () => {
        if (this.#lastHold?.task === task) this.#lastHold = undefined
        for (const one of units) if (this.#tails.get(one) === ended) this.#tails.delete(one)
      }
      const ended = task.then(end, end)
      this.#lastHold = { task, units, ended }
    }
    this.#lastHold.units.push(unit)
    this.#tails.set(unit, this.#lastHold.ended)
  }

  /** Resolves when all queued tasks have settled. */
  async settled(): Promise<void> {
    await Promise.allSettled(this.#tails.values())
  }
}
