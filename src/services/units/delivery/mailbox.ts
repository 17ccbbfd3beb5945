/** Serializes the messages and maintenance tasks of one unit or entity. The message queue is bounded. */
import type { Turns } from '../../../messaging/dispatch/backlog.js'
import { RequestDeclined } from '../../../messaging/failures.js'
import { type NowOrLater, whenDone } from '../../../platform/now-or-later.js'
import { UNIT_LIMITS } from '../limits.js'
import type { RefuseLate } from '../unit.js'

interface QueueEntry {
  /** The size of a message. Undefined for a task. */
  readonly bytes: number | undefined
  readonly refuseLate: RefuseLate
  readonly begin: () => void
  readonly refuse: (error: unknown) => void
}

const neverLate: RefuseLate = () => {}

export class Mailbox {
  #waiting: QueueEntry[] | undefined
  #isBusy = false
  /** The number and total size of the queued messages. */
  #messages = 0
  #bytes = 0
  readonly #onIdle: () => void
  readonly #turns: Turns | undefined

  /** `onIdle` is called each time the mailbox becomes idle. With `turns`, a long queue lets timers run. */
  constructor(onIdle: () => void = () => {}, turns?: Turns) {
    this.#turns = turns
    this.#onIdle = onIdle
  }

  /** True if nothing is running or queued. */
  get isIdle(): boolean {
    return !this.#isBusy
  }

  /**
   * Handles a message at once if the mailbox is idle, and otherwise queues it. Rejects with `RequestDeclined` if the
   * mailbox is full; the sender then retries.
   */
  message<T>(bytes: number, refuseLate: RefuseLate, handle: () => NowOrLater<T>): NowOrLater<T> {
    if (this.#isBusy) return this.#queue(bytes, refuseLate, handle)
    this.#isBusy = true
    return whenDone(
      () => {
        refuseLate()
        return handle()
      },
      (answer) => {
        this.#startNext()
        return answer
      },
      (error) => {
        this.#startNext()
        throw error
      },
    )
  }

  async #queue<T>(bytes: number, refuseLate: RefuseLate, handle: () => NowOrLater<T>): Promise<T> {
    if (this.#isFull(bytes)) this.#dropLate()
    if (this.#isFull(bytes)) throw new RequestDeclined('its mailbox is full')
    this.#messages += 1
    this.#bytes += bytes
    await this.#waitForTurn(bytes, refuseLate, false)
    const turns = this.#turns
    if (turns?.mayContinue() === false) await new Promise<void>((resolve) => turns.continueLater(resolve))
    try {
      refuseLate()
      // Awaiting keeps the responses in order, even if the next handler throws at once.
      return await handle()
    } finally {
      this.#startNext()
    }
  }

  /** Keeps the next message behind the promises that the current handler has settled, even if it is synchronous. */
  deferNext(): void {
    if (this.#isBusy) void this.turn(() => {}, true)
  }

  /** Queues a task. `isNext` puts it at the front. */
  async turn<T>(task: () => T | Promise<T>, isNext = false): Promise<T> {
    if (this.#isBusy) await this.#waitForTurn(undefined, neverLate, isNext)
    else this.#isBusy = true
    try {
      return await task()
    } finally {
      this.#startNext()
    }
  }

  /** The current turn hangs. The waiting messages go back to their senders, for the next owner. */
  refuseWaiting(): void {
    this.#waiting = this.#waiting?.filter((waiting) => {
      if (waiting.bytes === undefined) return true
      this.#releaseCapacity(waiting)
      waiting.refuse(new RequestDeclined())
      return false
    })
  }

  #isFull(bytes: number): boolean {
    const { mailboxMessagesMax, mailboxBytesMax } = UNIT_LIMITS
    // An empty queue accepts a message of any size.
    if (this.#messages === 0) return false
    return this.#messages >= mailboxMessagesMax || this.#bytes + bytes > mailboxBytesMax
  }

  /** Resolves when the entry reaches the front of the queue. */
  #waitForTurn(bytes: number | undefined, refuseLate: RefuseLate, isNext: boolean): Promise<void> {
    return new Promise((begin, refuse) => {
      this.#waiting ??= []
      const waiting = { bytes, refuseLate, begin, refuse }
      if (isNext) this.#waiting.unshift(waiting)
      else this.#waiting.push(waiting)
    })
  }

  #startNext(): void {
    const next = this.#waiting?.shift()
    if (next === undefined) {
      this.#waiting = undefined
      this.#isBusy = false
      this.#onIdle()
      return
    }
    this.#releaseCapacity(next)
    next.begin()
  }

  /** Frees capacity by rejecting messages whose callers no longer wait. */
  #dropLate(): void {
    this.#waiting = this.#waiting?.filter((waiting) => {
      try {
        waiting.refuseLate()
        return true
      } catch (error) {
        this.#releaseCapacity(waiting)
        waiting.refuse(error)
        return false
      }
    })
  }

  #releaseCapacity({ bytes }: QueueEntry): void {
    if (bytes === undefined) return
    this.#messages -= 1
    this.#bytes -= bytes
  }
}
