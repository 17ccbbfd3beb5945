/**
 * Holds routed calls while no instance is available but one may soon be, as before a transport's first lookup, or
 * with `waitForReady`. Each call continues as a promise reaction, which preserves their order and async contexts. A
 * call whose time is up continues too, and the router then reports that no instance is available.
 */
import type { Address } from '../../base/address.js'
import { isSkeinError, SkeinError } from '../../base/errors.js'
import { forgetAbort, whenAborted } from '../../base/options/signals.js'
import { Deadline } from '../../base/time/deadlines.js'
import type { DataLane } from '../../transport/transport.js'
import type { Payload } from '../bytes.js'
import { checkTopic } from '../dispatch/topics.js'
import type { MessagingEndpoint } from '../endpoint.js'
import { about } from '../failures.js'
import { encodeHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { abortedError, HeldStream } from '../streams/held-stream.js'
import type { DeadLetterReason, MessageStream, SendOptions, StreamOptions } from '../types.js'

/** The memory that a call occupies. Large and small calls have separate bounds, as they have in the outboxes. */
interface Charge {
  readonly lane: DataLane
  readonly bytes: number
}

const NO_CHARGE: Charge = { lane: 'ordinary', bytes: 0 }
const BOUNDS = { ordinary: 'outboxBytesMax', large: 'largeOutboxBytesMax' } as const

export class HeldCalls {
  /** The functions that let the waiting calls continue, in the order of the calls. True for a one-way message. */
  readonly #waiting = new Map<() => void, boolean>()
  /** The listeners of pending `drain` calls. */
  readonly #drains = new Set<() => void>()
  /** The calls that wait, or have yet to continue. */
  #count = 0
  readonly #bytes = { ordinary: 0, large: 0 }
  #messages = 0

  /** `onChange` is called when the first call arrives, and when no call is left to continue. */
  constructor(
    private readonly endpoint: MessagingEndpoint,
    readonly address: Address,
    private readonly onChange: () => void,
  ) {}

  get isEmpty(): boolean {
    return this.#count === 0
  }

  get hasMessages(): boolean {
    return this.#messages > 0
  }

  get needsDrain(): boolean {
    return this.#bytes.ordinary + this.#bytes.large >= this.endpoint.options.highWaterBytes
  }

  /** While it waits, it keeps a listener in `watchers`. Call that when `isClosed` changes. */
  drain(watchers: Set<() => void>, isClosed: () => boolean): Promise<void> {
    return new Promise((resolve) => {
      const check = () => {
        if (this.needsDrain && !isClosed()) return
        watchers.delete(check)
        this.#drains.delete(check)
        resolve()
      }
      watchers.add(check)
      this.#drains.add(check)
    })
  }

  releaseAll(): void {
    for (const release of this.#waiting.keys()) release()
  }

  /** Releases the requests and streams. One-way messages stay, because no caller could repeat them. */
  releaseAwaited(): void {
    for (const [release, isMessage] of this.#waiting) if (!isMessage) release()
  }

  /** Resolves with the time at which the request continues. Rejects if its signal aborts. */
  request(topic: string, payload: Payload, endMs: number, signal: AbortSignal | undefined): Promise<number> {
    const charge = this.#admit(topic, payload, signal)
    return this.#hold(charge, endMs, signal, (resolve, reject) =>
      signal?.aborted === true ? reject(abortedError(topic)) : resolve(this.endpoint.plane.nowMs()),
    )
  }

  /** Like `request`, for a request whose attempt has failed. It never rejects: that failure is the result. */
  retry(endMs: number, signal: AbortSignal | undefined): Promise<number> {
    return this.#hold(NO_CHARGE, endMs, signal, (resolve) => resolve(this.endpoint.plane.nowMs()))
  }

  /** Copies a one-way message. If `send` fails later, the message is a dead letter. */
  send(
    topic: string,
    bytes: Uint8Array,
    options: SendOptions | undefined,
    send: (bytes: Uint8Array, options: SendOptions | undefined) => unknown,
  ): boolean {
    const charge = this.#admit(topic, bytes, undefined, options?.headers)
    const copy = new Uint8Array(bytes)
    const copied = options?.headers ? { ...options, headers: { ...options.headers } } : options
    this.#messages += 1
    void this.#hold(charge, this.#endMs(), undefined, (resolve) => resolve(0), true).then(() => {
      this.#messages -= 1
      try {
        send(copy, copied)
      } catch (error) {
        const peer = { uid: '', nodeId: '', address: this.address }
        const letter = { peer, topic, bytes: copy.length, count: 1, maybeDelivered: false }
        this.endpoint.deadLetter({ type: 'deadLetter', reason: reasonOf(error), ...letter })
      }
    })
    return !this.needsDrain
  }

  stream(
    topic: string,
    { headers, signal }: StreamOptions,
    open: () => MessageStream,
    endMs = this.#endMs(),
  ): MessageStream {
    const charge = this.#admit(topic, '', signal, headers)
    const canceled = new AbortController()
    const cancel = () => canceled.abort()
    whenAborted(signal ?? undefined, cancel)
    const opened = this.#hold(charge, endMs, canceled.signal, (resolve) => resolve(0)).then(() => {
      forgetAbort(signal ?? undefined, cancel)
      if (canceled.signal.aborted) throw abortedError(topic)
      return open()
    })
    return new HeldStream(opened, cancel)
  }

  #endMs(): number {
    return this.endpoint.plane.nowMs() + this.endpoint.options.unreachableTimeoutMs
  }

  /** Throws the errors that need no instance. */
  #admit(
    topic: string,
    payload: Payload,
    signal: AbortSignal | undefined,
    headers?: SendOptions['headers'],
  ): Charge {
    const { options } = this.endpoint
    try {
      checkTopic(topic)
      const length = Buffer.byteLength(payload)
      this.endpoint.checkLength(length)
      const bytes = length + (encodeHeaders(headers)?.length ?? 0) + MESSAGING_LIMITS.waitingFrameBytes
      if (signal?.aborted === true) throw abortedError(topic)
      const lane = length > options.largeMessageBytes ? 'large' : 'ordinary'
      const [heldBytes, bound] = [this.#bytes[lane], BOUNDS[lane]]
      if (heldBytes === 0 || heldBytes + bytes <= options[bound]) return { lane, bytes }
      this.endpoint.counters.outboxFull += 1
      const text = `calls of ${heldBytes} bytes wait for an instance, and ${bound} is ${options[bound]}; ${JSON.stringify(topic)} was not queued. Await drain(), or send less`
      throw new SkeinError('ERR_SKEIN_OUTBOX_FULL', text, { retryable: true })
    } catch (error) {
      throw about(error, undefined, topic, false)
    }
  }

  #hold(
    charge: Charge,
    endMs: number,
    signal: AbortSignal | undefined,
    settle: (resolve: (nowMs: number) => void, reject: (error: unknown) => void) => void,
    isMessage = false,
  ): Promise<number> {
    const { plane } = this.endpoint
    this.#count += 1
    this.endpoint.heldCalls.add(this)
    this.#bytes[charge.lane] += charge.bytes
    if (this.#waiting.size === 0) this.onChange()
    return new Promise((resolve, reject) => {
      const release = () => {
        this.#waiting.delete(release)
        plane.clear(timeout)
        forgetAbort(signal ?? undefined, release)
        settle(resolve, reject)
        // This runs after the call has continued, so that no new call overtakes it.
        void Promise.resolve().then(() => this.#onContinued(charge))
      }
      const timeout = new Deadline(release)
      this.#waiting.set(release, isMessage)
      plane.writes.onActivity?.()
      plane.set(timeout, endMs)
      whenAborted(signal ?? undefined, release)
    })
  }

  #onContinued({ lane, bytes }: Charge): void {
    this.#count -= 1
    if (this.isEmpty) this.endpoint.heldCalls.delete(this)
    this.#bytes[lane] -= bytes
    if (this.#count === this.#waiting.size) this.onChange()
    if (!this.needsDrain) for (const check of this.#drains) check()
  }
}

export function reasonOf(error: unknown): DeadLetterReason {
  if (isSkeinError(error, 'ERR_SKEIN_CLOSED')) return 'closed'
  if (isSkeinError(error, 'ERR_SKEIN_OUTBOX_FULL')) return 'outboxFull'
  return isSkeinError(error, 'ERR_SKEIN_UNREACHABLE') ? 'unreachable' : 'refused'
}
