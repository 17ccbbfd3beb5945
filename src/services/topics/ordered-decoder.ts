/** Decodes the messages of one subscriber, and preserves their order if the schema is asynchronous. */
import { SkeinError } from '../../base/errors.js'
import type { Coding, Refuse } from '../../messaging/codecs/shape.js'
import { StartOrder } from '../../messaging/codecs/start-order.js'
import { refusedInput } from '../../messaging/invalid-message.js'
import { SERVICE_LIMITS } from './limits.js'

export class OrderedDecoder {
  readonly #topic: string
  readonly #coding: Coding<unknown>
  readonly #refuse: Refuse
  readonly #order = new StartOrder()

  constructor(topic: string, coding: Coding<unknown>) {
    this.#topic = topic
    this.#coding = coding
    this.#refuse = (issues, cause) => refusedInput(topic, issues, cause)
  }

  /**
   * Calls `deliver` with the decoded value, and returns its result. Throws or rejects for an invalid value.
   */
  read(bytes: Uint8Array, deliver: (value: unknown) => unknown): unknown {
    if (this.#order.waiting > 0) this.#refuseIfFull(bytes.length)
    const value = this.#coding.read(bytes, this.#refuse)
    if (this.#order.waiting === 0 && !(value instanceof Promise)) return deliver(value)
    return this.#order.add(value, bytes.length, deliver)
  }

  #refuseIfFull(bytes: number): void {
    const { unreadMax, unreadBytesMax } = SERVICE_LIMITS
    if (this.#order.waiting < unreadMax && this.#order.waitingBytes + bytes <= unreadBytesMax) return
    throw new SkeinError(
      'ERR_SKEIN_BUSY',
      `${this.#order.waiting} messages of topic ${JSON.stringify(this.#topic)} wait for its asynchronous schema; this one was not handed to the subscriber. Make the schema faster, or publish less`,
    )
  }
}
