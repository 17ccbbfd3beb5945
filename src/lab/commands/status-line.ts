/** A progress line on stderr, redrawn in place. It appears only on a terminal. */
import { isLive } from '../../cli/style.js'

const REDRAW_MS = 200
const CLEAR_LINE = '\r\x1b[K'

export class StatusLine {
  private readonly timer: NodeJS.Timeout | undefined
  private isShown = false

  /** `text` is called for each redraw. */
  constructor(private readonly text: () => string) {
    if (isLive(process.stderr)) this.timer = setInterval(() => this.draw(), REDRAW_MS)
  }

  clear(): void {
    if (this.isShown) process.stderr.write(CLEAR_LINE)
    this.isShown = false
  }

  close(): void {
    clearInterval(this.timer)
    this.clear()
  }

  private draw(): void {
    const line = this.text().slice(0, (process.stderr.columns ?? 80) - 1)
    process.stderr.write(CLEAR_LINE + line)
    this.isShown = true
  }
}
