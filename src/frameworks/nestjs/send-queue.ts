/** What a client cannot send yet, in its order: a service may be starting, restarting or blocked for a moment. */
import { SkeinError } from '../../errors.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'

export interface Turn {
  /** Sends. Where no instance has come in time this is called all the same, and the router says why there is none. */
  go(): void
  /** False holds it and all behind it back, until `advance` is called. */
  hasRoom(): boolean
}

export class SendQueue {
  #waiting: { readonly turn: Turn; readonly sinceMs: number }[] = []
  #next = 0
  #timer: NodeJS.Timeout | undefined
  #waitMs: number
  readonly #hasInstance: () => boolean

  constructor(hasInstance: () => boolean, waitMs: number) {
    this.#hasInstance = hasInstance
    this.#waitMs = waitMs
  }

  /** Throws `ERR_SKEIN_OUTBOX_FULL`. */
  add(turn: Turn): void {
    const count = this.#waiting.length - this.#next
    if (count === 0 && turn.hasRoom() && this.#hasInstance()) return turn.go()
    if (count >= LIMITS.waitingMax) {
      const why = `${count} calls and events wait in this client; this one was not sent. Await some before more are made`
      throw new SkeinError('ERR_SKEIN_OUTBOX_FULL', why, { retryable: true })
    }
    this.#waiting.push({ turn, sinceMs: performance.now() })
    if (count === 0) this.advance()
  }

  /** Instances or room may have come. */
  advance(): void {
    if (this.#waiting.length === 0) return
    clearTimeout(this.#timer)
    while (this.#next < this.#waiting.length) {
      const { turn, sinceMs } = this.#waiting[this.#next]!
      if (!turn.hasRoom()) break
      const leftMs = sinceMs + this.#waitMs - performance.now()
      if (leftMs > 0 && !this.#hasInstance()) {
        this.#timer = setTimeout(() => this.advance(), Math.ceil(leftMs))
        break
      }
      this.#next += 1
      turn.go()
    }
    if (2 * this.#next < this.#waiting.length) return
    this.#waiting = this.#waiting.slice(this.#next)
    this.#next = 0
  }

  /** No instance is waited for any more. */
  end(): void {
    this.#waitMs = 0
    this.advance()
  }
}
