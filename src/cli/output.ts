/**
 * Writes log lines without letting a full disk or closed pipe stop the node. Lost lines are counted, and
 * reported with the next successful write.
 */

/** Writes synchronously, or throws a system error such as `ENOSPC` or `EPIPE`. */
export type Sink = (text: string) => void

export class Output {
  readonly #sink: Sink
  readonly #lostLine: (lines: number) => string
  #lost = 0

  /** `lostLine` makes the line that reports lost ones. */
  constructor(sink: Sink, lostLine: (lines: number) => string) {
    this.#sink = sink
    this.#lostLine = lostLine
  }

  /** Lines lost and not yet reported. */
  get lost(): number {
    return this.#lost
  }

  /** `line` must include its newline. Never throws. */
  write(line: string): void {
    try {
      this.#sink(this.#lost > 0 ? this.#lostLine(this.#lost) + line : line)
      this.#lost = 0
    } catch {
      this.#lost++
    }
  }

  /** A write that had been accepted failed later. */
  failed(): void {
    this.#lost++
  }
}
