/** What a client cannot send yet, in its order: a service may be starting, restarting or blocked for a moment. */
import { SkeinError } from '../../errors.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'

export class SendQueue {
  #waiting: { readonly send: () => void; readonly sinceMs: number }[] = []
  #next = 0
  #timer: NodeJS.Timeout | undefined
  #waitMs: number
  readonly #hasInstance: () => boolean
  readonly #hasRoom: () => boolean

  /** While `hasRoom` says no, all wait until `advance` is called. */
  constructor(hasInstance: () => boolean, waitMs: number, hasRoom = () => true) {
    this.#hasRoom = hasRoom
    this.#hasInstance = hasInstance
    this.#waitMs = waitMs
  }

  /** Where no instance comes in time `send` is called all the same, and the router says why there is none. Throws `ERR_SKEIN_OUTBOX_FULL`. */
  add(send: () => void): void {
    const count = this.#waiting.length - this.#next
    if (count === 0 && this.#hasRoom() && this.#hasInstance()) return send()
    if (count >= LIMITS.waitingMax) {
      const why = `${count} calls or events wait in this client; this one was not sent. Await some before more are made`
      throw new SkeinError('ERR_SKEIN_OUTBOX_FULL', why, { retryable: true })
    }
    this.#waiting.push({ send, sinceMs: performance.now() })
    if (count === 0) this.advance()
  }

  /** Instances or room may have come. */
  advance(): void {
    if (this.#waiting.length === 0) return
    clearTimeout(this.#timer)
    while (this.#next < this.#waiting.length) {
      const { send, sinceMs } = this.#waiting[this.#next]!
      if (!this.#hasRoom()) break
      const leftMs = sinceMs + this.#waitMs - performance.now()
      if (leftMs > 0 && !this.#hasInstance()) {
        this.#timer = setTimeout(() => this.advance(), Math.ceil(leftMs))
        break
      }
      this.#next += 1
      send()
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
