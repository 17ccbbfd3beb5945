/**
 * Queues a NestJS client's calls or events, in order, while no instance is available or there is no room to
 * send.
 */

import { SkeinError } from '../../../base/errors.js'
import { bindContext } from '../../../base/platform/async-context.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'

export class SendQueue {
  #waiting: { readonly send: () => void; readonly sinceMs: number }[] = []
  #next = 0
  #timer: NodeJS.Timeout | undefined
  #waitMs: number
  readonly #hasInstance: () => boolean
  readonly #hasRoom: () => boolean

  /** While `hasRoom` returns false, the queue waits for the next call to `advance`. */
  constructor(hasInstance: () => boolean, waitMs: number, hasRoom = () => true) {
    this.#hasRoom = hasRoom
    this.#hasInstance = hasInstance
    this.#waitMs = waitMs
  }

  /**
   * Runs `send` once there is room and an instance. After `waitMs` it runs without an instance, and so fails.
   * Throws `ERR_SKEIN_OUTBOX_FULL` if the queue is full.
   */
  add(send: () => void): void {
    const count = this.#waiting.length - this.#next
    if (count === 0 && this.#hasRoom() && this.#hasInstance()) return send()
    if (count >= LIMITS.waitingMax) {
      const why = `${count} calls or events wait in this client; this one was not sent. Reduce the concurrency`
      throw new SkeinError('ERR_SKEIN_OUTBOX_FULL', why, { retryable: true })
    }
    this.#waiting.push({ send: bindContext(send), sinceMs: performance.now() })
    if (count === 0) this.advance()
  }

  /** Sends what can be sent. Call it when an instance or capacity may have become available. */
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

  /** Stops waiting for an instance. */
  end(): void {
    this.#waitMs = 0
    this.advance()
  }
}
