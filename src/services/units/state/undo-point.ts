/**
 * The capture to which the undo of a message returns. A `save()` captures the state before it writes, but only a
 * successful one moves this point.
 */
export class UndoPoint<Capture extends { readonly sequence: number }> {
  #pending: Set<Promise<void>> | undefined

  constructor(public capture: Capture) {}

  /** `saving` resolves with the capture that it has stored. */
  follow(saving: Promise<{ readonly capture: Capture }>): void {
    this.#pending ??= new Set()
    const pending = this.#pending
    const settled: Promise<void> = saving.then(
      ({ capture }) => {
        pending.delete(settled)
        if (capture.sequence >= this.capture.sequence) this.capture = capture
      },
      () => void pending.delete(settled),
    )
    pending.add(settled)
  }

  /** Resolves once the point has reached the capture `sequence`, or no save can move it. */
  async settled(sequence = Number.POSITIVE_INFINITY): Promise<void> {
    while (this.capture.sequence < sequence && this.#pending?.size) await Promise.race(this.#pending)
  }
}
