/**
 * The capture to which an undo returns, while a handler runs that has called `save()`. A save captures the state
 * before it writes, but only a successful one moves this point.
 */
export class UndoPoint<Capture extends { readonly sequence: number }> {
  #capture: Capture
  readonly #pending = new Set<Promise<void>>()

  constructor(capture: Capture) {
    this.#capture = capture
  }

  /** `saving` resolves with the capture that it has stored. */
  follow(saving: Promise<{ readonly capture: Capture }>): void {
    const settled: Promise<void> = saving.then(
      ({ capture }) => {
        this.#pending.delete(settled)
        if (capture.sequence > this.#capture.sequence) this.#capture = capture
      },
      () => void this.#pending.delete(settled),
    )
    this.#pending.add(settled)
  }

  /** Calls `rollBack` once it is certain that no save stores the capture `sequence` or a later one. */
  async unlessSaved(sequence: number, rollBack: (capture: Capture) => unknown): Promise<void> {
    while (this.#capture.sequence < sequence && this.#pending.size > 0) await Promise.race(this.#pending)
    if (this.#capture.sequence < sequence) await rollBack(this.#capture)
  }
}
