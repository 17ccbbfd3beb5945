/** Sends the result of one NestJS call: the handler's values, with back-pressure, then the final response. */
import type { WritePacket } from '@nestjs/microservices'
import type { Uid } from '../../core/model/address.js'
import { isSkeinError, SkeinError } from '../../errors.js'
import type { MessageContext } from '../../messaging/messaging.js'
import type { Cluster } from '../../node/skein-node.js'
import { sendInOrder } from '../in-order.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { type EndFrame, encodeFrame, VALUES_TOPIC, type ValueFrame } from './protocol.js'

/** The subset of an RxJS Observable that is used here. */
export interface Values {
  subscribe(observer: { next(value: unknown): void; error(error: unknown): void; complete(): void }): {
    unsubscribe(): void
  }
}

export interface ReplyPorts {
  readonly cluster: Cluster
  readonly call: number
  readonly message: MessageContext
  serialize(packet: WritePacket): unknown
  onError(error: unknown): void
}

/** The error that NestJS sends in place of one that clients must not see. */
export const INTERNAL_ERROR = { status: 'error', message: 'Internal server error' }

export class CallReply {
  /** Never rejects. */
  readonly answer: Promise<Uint8Array>
  readonly #ports: ReplyPorts
  #resolve!: (bytes: Uint8Array) => void
  #subscription: { unsubscribe(): void } | undefined
  /**
   * The first value is held for a microtask. Most handlers emit only one, which then travels in the response.
   */
  #first: WritePacket | undefined
  #count = 0
  #unsent: Uint8Array[] = []
  #unsentBytes = 0
  #isSending = false
  /** The final packet, held until the queued values have been sent. */
  #last: WritePacket | undefined
  #isOver = false

  constructor(ports: ReplyPorts) {
    this.#ports = ports
    this.answer = new Promise((resolve) => {
      this.#resolve = resolve
    })
  }

  isFor(client: Uid, calls?: ReadonlySet<number>): boolean {
    return this.#ports.message.from.uid === client && (calls?.has(this.#ports.call) ?? true)
  }

  /** Ends the call because the client no longer waits for it. */
  giveUp(): void {
    this.#finish({ err: INTERNAL_ERROR })
  }

  follow(values: Values): void {
    if (this.#isOver) return
    const subscription = values.subscribe({
      next: (response) => this.#add({ response }),
      error: (error) => this.end({ err: error || INTERNAL_ERROR }),
      complete: () => this.end({}),
    })
    if (this.#isOver) return subscription.unsubscribe()
    this.#subscription = subscription
    // Creating the signal is expensive, so skip it for calls that finish within this loop iteration.
    setImmediate(() => {
      if (this.#isOver) return
      const { signal } = this.#ports.message
      if (signal.aborted) this.giveUp()
      else signal.addEventListener('abort', () => this.giveUp())
    })
  }

  /** Ends the call after the queued values have been sent. */
  end(last: WritePacket): void {
    if (this.#isOver || this.#last !== undefined) return
    if (this.#first !== undefined && last.err === undefined) return this.#finish(this.#first)
    this.#last = last
    this.#queueFirst()
    void this.#send()
  }

  /** Ends the call with an error immediately, discarding unsent values. */
  fail(error: unknown): void {
    if (this.#isOver) return
    this.#ports.onError(error)
    const reported = isSkeinError(error)
      ? { status: 'error', code: error.code, message: error.message }
      : undefined
    this.#finish({ err: reported ?? INTERNAL_ERROR })
  }

  #add(packet: WritePacket): void {
    if (this.#isOver) return
    if (this.#first === undefined && this.#count === 0 && this.#unsent.length === 0) {
      this.#first = packet
      return queueMicrotask(() => {
        this.#queueFirst()
        void this.#send()
      })
    }
    this.#queueFirst()
    this.#queue(packet)
    void this.#send()
  }

  #queueFirst(): void {
    const first = this.#first
    this.#first = undefined
    if (first !== undefined) this.#queue(first)
  }

  #queue(packet: WritePacket): void {
    if (this.#isOver) return
    const { call, serialize } = this.#ports
    try {
      const index = this.#count + this.#unsent.length
      const bytes = encodeFrame([call, index, serialize(packet)] satisfies ValueFrame)
      this.#unsent.push(bytes)
      this.#unsentBytes += bytes.length
    } catch (error) {
      return this.fail(error)
    }
    if (this.#unsentBytes > LIMITS.unsentValuesBytesMax) this.fail(tooFast())
  }

  async #send(): Promise<void> {
    if (this.#isSending) return
    this.#isSending = true
    const { cluster, message } = this.#ports
    try {
      while (this.#unsent.length > 0 && !this.#sendSome()) await cluster.peer(message.from.uid).drain()
      if (this.#last !== undefined) this.#finish(this.#last)
    } catch (error) {
      this.fail(error)
    }
    this.#isSending = false
  }

  /** Sends queued values. Returns false if the outbox must drain first. */
  #sendSome(): boolean {
    const { cluster, message } = this.#ports
    if (cluster.peer(message.from.uid).writableNeedDrain) return false
    const before = this.#count
    for (const bytes of this.#unsent) {
      const hasRoom = sendInOrder(cluster, message.from.uid, VALUES_TOPIC, bytes)
      this.#count += 1
      this.#unsentBytes -= bytes.length
      if (!hasRoom) break
    }
    this.#unsent = this.#unsent.slice(this.#count - before)
    return this.#unsent.length === 0
  }

  #finish(last: WritePacket): void {
    if (this.#isOver) return
    this.#isOver = true
    this.#unsent = []
    this.#subscription?.unsubscribe()
    try {
      const packet = this.#ports.serialize({ ...last, isDisposed: true })
      this.#resolve(encodeFrame([this.#count, packet] satisfies EndFrame))
    } catch (error) {
      this.#ports.onError(error)
      this.#resolve(encodeFrame([this.#count, { err: INTERNAL_ERROR, isDisposed: true }] satisfies EndFrame))
    }
  }
}

function tooFast(): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_OUTBOX_FULL',
    `a handler is more than ${LIMITS.unsentValuesBytesMax} bytes ahead of its client; its stream was ended. Emit values more slowly, or in several calls`,
  )
}
