/**
 * Writes log lines without letting a full disk or closed pipe stop the node. Lost lines are counted, and
 * reported with the next successful write.
 */

/** Writes synchronously, or throws a system error such as `ENOSPC` or `EPIPE`. */
export type Sink = (text: string) => void

export class Output {
  /** Lines lost and not yet reported. */
  lost = 0

  /** `lostLine` makes the line that reports lost ones. */
  constructor(
    private readonly sink: Sink,
    private readonly lostLine: (lines: number) => string,
  ) {}

  /** `line` must include its newline. Never throws. */
  write(line: string): void {
    try {
      this.sink(this.lost > 0 ? this.lostLine(this.lost) + line : line)
      this.lost = 0
    } catch {
      this.lost++
    }
  }

  /** A write that had been accepted failed later. */
  failed(): void {
    this.lost++
  }
}
