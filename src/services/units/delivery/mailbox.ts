/** What has its turn with one unit or entity, one after another: messages, up to a bound, and what is done between them. */
import { NotTaken } from '../../../messaging/failures.js'
import { WORK_LIMITS } from '../limits.js'
import type { RefuseLate } from '../unit.js'

interface Waiting {
  /** Of a message; undefined for anything else. */
  readonly bytes: number | undefined
  readonly refuseLate: RefuseLate
  readonly begin: () => void
  readonly refuse: (error: unknown) => void
}

const neverLate: RefuseLate = () => {}

export class Mailbox {
  #waiting: Waiting[] | undefined
  #isBusy = false
  /** Of the messages that wait. */
  #messages = 0
  #bytes = 0
  readonly #rested: () => void

  /** `rested`: called whenever all have had their turn. */
  constructor(rested: () => void = () => {}) {
    this.#rested = rested
  }

  /** Nothing has its turn, and nothing waits. */
  get isIdle(): boolean {
    return !this.#isBusy
  }

  /** Rejects with `NotTaken` when there is no room: its sender keeps it, and comes again. */
  async message<T>(bytes: number, refuseLate: RefuseLate, handle: () => T | Promise<T>): Promise<T> {
    if (this.#isBusy) {
      if (this.#isFull(bytes)) this.#dropLate()
      if (this.#isFull(bytes)) throw new NotTaken('its mailbox is full')
      this.#messages += 1
      this.#bytes += bytes
      await this.#wait(bytes, refuseLate, false)
    } else this.#isBusy = true
    try {
      refuseLate()
      return await handle()
    } finally {
      this.#pass()
    }
  }

  /** `isNext`: before all that wait. */
  async turn<T>(task: () => T | Promise<T>, isNext = false): Promise<T> {
    if (this.#isBusy) await this.#wait(undefined, neverLate, isNext)
    else this.#isBusy = true
    try {
      return await task()
    } finally {
      this.#pass()
    }
  }

  /** The current turn hangs. The waiting messages go back to their senders, for the next owner. */
  refuseWaiting(): void {
    this.#waiting = this.#waiting?.filter((waiting) => {
      if (waiting.bytes === undefined) return true
      this.#giveBack(waiting)
      waiting.refuse(new NotTaken())
      return false
    })
  }

  #isFull(bytes: number): boolean {
    const { mailboxMessagesMax, mailboxBytesMax } = WORK_LIMITS
    if (this.#messages === 0) return false
    return this.#messages >= mailboxMessagesMax || this.#bytes + bytes > mailboxBytesMax
  }

  /** Resolves when it has its turn. */
  #wait(bytes: number | undefined, refuseLate: RefuseLate, isNext: boolean): Promise<void> {
    return new Promise((begin, refuse) => {
      this.#waiting ??= []
      const waiting = { bytes, refuseLate, begin, refuse }
      if (isNext) this.#waiting.unshift(waiting)
      else this.#waiting.push(waiting)
    })
  }

  #pass(): void {
    const next = this.#waiting?.shift()
    if (next === undefined) {
      this.#waiting = undefined
      this.#isBusy = false
      this.#rested()
      return
    }
    this.#giveBack(next)
    next.begin()
  }

  /** Those that nobody waits for any more make room for others. */
  #dropLate(): void {
    this.#waiting = this.#waiting?.filter((waiting) => {
      try {
        waiting.refuseLate()
        return true
      } catch (error) {
        this.#giveBack(waiting)
        waiting.refuse(error)
        return false
      }
    })
  }

  #giveBack({ bytes }: Waiting): void {
    if (bytes === undefined) return
    this.#messages -= 1
    this.#bytes -= bytes
  }
}
