/** Runs the steps of an async iterator one after another, as a generator does with calls that overlap. */
export class StepQueue {
  /** The steps that run or wait. */
  size = 0
  #last: Promise<unknown> | undefined

  /** Starts `step` at once if no other is unfinished. It must call `finish` as its last action. */
  add<T>(step: () => Promise<T>): Promise<T> {
    const result = this.size++ === 0 ? step() : this.#last!.then(step, step)
    this.#last = this.size === 0 ? undefined : result
    return result
  }

  finish(): void {
    if (--this.size === 0) this.#last = undefined
  }
}
