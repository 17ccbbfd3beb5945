/** Sends the result of one NestJS call: the handler's values, with back-pressure, then the final response. */

import type { WritePacket } from '@nestjs/microservices'
import type { Uid } from '../../../base/address.js'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { bindContext } from '../../../base/platform/async-context.js'
import { inMicrotask } from '../../../base/time/microtasks.js'
import type { MessageContext } from '../../../messaging/messaging.js'
import type { Cluster } from '../../../node/skein-node.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { sendPacket } from '../packets.js'
import { type EndFrame, encodeFrame, frameWithJson, VALUES_TOPIC, type ValueFrame } from './protocol.js'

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
  previous: CallReply | undefined
  next: CallReply | undefined
  /** Never rejects. */
  readonly answer: Promise<Uint8Array>
  readonly #ports: ReplyPorts
  #resolve!: (bytes: Uint8Array) => void
  #subscription: { unsubscribe(): void } | undefined
  /**
   * The first value is held for a microtask. Most handlers emit only one, which then travels in the response
   * if it is short.
   */
  #heldFirst: WritePacket | undefined
  #sentCount = 0
  readonly #unsent = new Set<Uint8Array>()
  #unsentBytes = 0
  #isSending = false
  /** The final packet, held until the queued values have been sent. */
  #finalPacket: WritePacket | undefined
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
    // Most Observables wrap a resolved promise, and so complete within a microtask.
    inMicrotask(() => this.#watchSignal())
  }

  #watchSignal(): void {
    if (this.#isOver) return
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
    if (this.#isOver || this.#finalPacket !== undefined) return
    if (this.#heldFirst !== undefined && last.err === undefined) return this.#finishWithValue(this.#heldFirst)
    this.#finalPacket = last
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
    if (this.#heldFirst === undefined && this.#sentCount === 0 && this.#unsent.size === 0) {
      this.#heldFirst = packet
      return inMicrotask(() => {
        if (this.#isOver) return
        this.#queueFirst()
        void this.#send()
      })
    }
    this.#queueFirst()
    this.#queue(packet)
    void this.#send()
  }

  #queueFirst(): void {
    const first = this.#heldFirst
    this.#heldFirst = undefined
    if (first !== undefined) this.#queue(first)
  }

  #queue(packet: WritePacket): void {
    if (this.#isOver) return
    const { call, serialize } = this.#ports
    try {
      const index = this.#sentCount + this.#unsent.size
      const bytes = encodeFrame([call, index, serialize(packet)] satisfies ValueFrame)
      this.#queueFrame(bytes)
    } catch (error) {
      return this.fail(error)
    }
    if (this.#unsentBytes > LIMITS.unsentValuesBytesMax) this.fail(overflowError())
  }

  /** Sends the queued values. It is bound to this call, because a shared Subject emits in its producer's context. */
  readonly #send = bindContext(async (): Promise<void> => {
    if (this.#isSending) return
    this.#isSending = true
    const { cluster, message } = this.#ports
    try {
      for (const bytes of this.#unsent) {
        const queued = sendPacket(cluster, message.from.uid, VALUES_TOPIC, bytes)
        if (queued !== undefined) await queued
        this.#unsent.delete(bytes)
        this.#sentCount += 1
        this.#unsentBytes -= bytes.length
      }
      if (this.#finalPacket !== undefined) this.#finish(this.#finalPacket)
    } catch (error) {
      this.fail(error)
    }
    this.#isSending = false
  })

  /** Ends a call with its only value. Responses have no back-pressure, so a long value is streamed instead. */
  #finishWithValue(value: WritePacket): void {
    this.#heldFirst = undefined
    try {
      const json = JSON.stringify(this.#ports.serialize({ response: value.response, isDisposed: true }))
      if (json.length <= LIMITS.inlineResultLengthMax) return this.#respond(frameWithJson([0], json))
      this.#queueFrame(frameWithJson([this.#ports.call, 0], json))
      this.end({})
    } catch (error) {
      this.fail(error)
    }
  }

  #queueFrame(bytes: Uint8Array): void {
    this.#unsent.add(bytes)
    this.#unsentBytes += bytes.length
  }

  #respond(frame: Uint8Array): void {
    this.#isOver = true
    this.#unsent.clear()
    this.#subscription?.unsubscribe()
    this.#resolve(frame)
  }

  #finish(last: WritePacket): void {
    if (this.#isOver) return
    try {
      const packet = this.#ports.serialize({ ...last, isDisposed: true })
      this.#respond(encodeFrame([this.#sentCount, packet] satisfies EndFrame))
    } catch (error) {
      this.#ports.onError(error)
      this.#respond(
        encodeFrame([this.#sentCount, { err: INTERNAL_ERROR, isDisposed: true }] satisfies EndFrame),
      )
    }
  }
}

function overflowError(): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_OUTBOX_FULL',
    `a handler is more than ${LIMITS.unsentValuesBytesMax} bytes ahead of its client; its stream was ended. Emit values more slowly, or in several calls`,
  )
}
