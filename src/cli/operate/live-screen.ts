/** Draws a full-screen page, and restores the terminal afterwards. */

/** Switches to the alternate screen, hides the cursor and disables line wrapping. */
const ENTER = '\x1b[?1049h\x1b[?25l\x1b[?7l'
const LEAVE = '\x1b[?7h\x1b[?25h\x1b[?1049l'
const HOME = '\x1b[H'
const CLEAR_LINE = '\x1b[K'
const CLEAR_BELOW = '\x1b[J'

export class LiveScreen {
  readonly #stream: NodeJS.WriteStream
  /** Restores the terminal when the process exits, unless a signal kills it. */
  readonly #onExit = () => this.#stream.write(LEAVE)
  #entered = false

  constructor(stream: NodeJS.WriteStream) {
    this.#stream = stream
  }

  /** The lines must fit the terminal. Skips the frame under backpressure. */
  draw(lines: readonly string[]): void {
    if (this.#stream.writableNeedDrain) return
    if (!this.#entered) {
      this.#entered = true
      process.on('exit', this.#onExit)
      this.#stream.write(ENTER)
    }
    // One write, so that no half-drawn page is seen; no line feed after the last line, which would scroll.
    this.#stream.write(HOME + lines.map((line) => line + CLEAR_LINE).join('\r\n') + CLEAR_BELOW)
  }

  close(): void {
    if (!this.#entered) return
    this.#entered = false
    process.off('exit', this.#onExit)
    this.#stream.write(LEAVE)
  }
}
