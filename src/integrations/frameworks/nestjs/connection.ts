/**
 * Routes the calls and events of a connected NestJS client to the instances of its service. They wait in
 * queues while there is no instance or no room to send. An event is a request that the server answers on
 * arrival.
 */
import type { Uid } from '../../../base/address.js'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { bindContext, inCleanContext } from '../../../base/platform/async-context.js'
import { type Router, requestForFramework } from '../../../messaging/routing/router.js'
import type { Cluster } from '../../../node/skein-node.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { drained, isCongested, isOutboxFull } from '../paced-send.js'
import { canAnswer } from '../presence.js'
import { type OpenCall, receiveValues } from './calls.js'
import type { readClientOptions } from './options.js'
import {
  callsTopic,
  decodeFrame,
  type EndFrame,
  encodeFrame,
  eventsTopic,
  failuresTopic,
  NO_HANDLER,
} from './protocol.js'

type Settings = ReturnType<typeof readClientOptions>

/**
 * By default NestJS calls have no timeout: streams can be long-lived. Calls still fail if their instance is gone.
 */
const NO_TIMEOUT = { timeoutMs: LIMITS.timeoutMsMax }

/** Tells the router about an error in a response. The caller gets the response itself. */
class FailedCall extends SkeinError {
  constructor(
    readonly end: EndFrame,
    lacksHandler: boolean,
  ) {
    super(
      lacksHandler ? 'ERR_SKEIN_NO_HANDLER' : 'ERR_SKEIN_REMOTE_ERROR',
      'the service responded with an error',
    )
  }
}

function readEnd(response: Uint8Array): EndFrame {
  const end = decodeFrame<EndFrame>(response)
  const { err, status } = (end[1] ?? {}) as { err?: unknown; status?: unknown }
  // Only the server sets `status`. A handler that passes on another service's refusal has run.
  if (err) throw new FailedCall(end, err === NO_HANDLER && status === 'error')
  return end
}

class UnhandledEvent extends SkeinError {}

function readArrival(response: Uint8Array): void {
  if (response.length > 0)
    throw new UnhandledEvent('ERR_SKEIN_NO_HANDLER', 'the instance has no handler for the event')
}

export class ServiceConnection {
  readonly #cluster: Cluster
  readonly #toAll: boolean
  readonly #timeoutMs: number
  readonly #callsTopic: string
  readonly #eventsTopic: string
  readonly #failuresTopic: string
  /** By server, the numbers of the failed calls that `#reportFailure` is about to send. */
  readonly #unreportedFailures = new Map<Uid, number[]>()
  readonly #onError: (error: unknown) => void
  readonly #router: Router
  // Separate queues, so that unconfirmed events to a blocked instance do not delay calls.
  readonly #calls: SendQueue
  readonly #events: SendQueue
  readonly #cleanups: readonly (() => void)[]
  /** Instances whose outbox is above its high-water mark. */
  readonly #draining = new Set<Uid>()
  #eventsInFlight = 0
  #bytesInFlight = 0

  constructor(cluster: Cluster, settings: Settings, onError: (error: unknown) => void) {
    const { service, strategy, emitTo, waitMs } = settings
    const { registry } = cluster
    this.#cluster = cluster
    this.#timeoutMs = settings.timeoutMs
    this.#toAll = emitTo === 'all'
    this.#callsTopic = callsTopic(service)
    this.#eventsTopic = eventsTopic(service)
    this.#failuresTopic = failuresTopic(service)
    this.#onError = onError
    // Allow a retry for every request: a closing instance refuses all calls in flight. Handled calls are
    // never retried.
    this.#router = registry.router(this.#callsTopic, { strategy, includeSelf: true, retryRatio: 1 })
    const hasInstance = () => this.#router.members().length > 0
    this.#calls = new SendQueue(hasInstance, waitMs, () => this.#hasRoomForCall())
    this.#events = new SendQueue(hasInstance, waitMs, () => this.#hasRoomForEvent())
    this.#cleanups = [
      receiveValues(cluster, onError),
      registry.subscribe(this.#callsTopic, () => {
        this.#events.advance()
        this.#calls.advance()
      }),
      cluster.on('closed', () => this.#stopWaiting(), {}),
    ]
  }

  /** Throws `ERR_SKEIN_OUTBOX_FULL`. */
  call(call: OpenCall, pattern: string, frame: string): void {
    let retriesLeft = LIMITS.queuedMsMax / LIMITS.callRetryMs
    const attempt = () => {
      if (!call.isOpen) return
      const options = { timeoutMs: this.#timeoutMs, signal: call.signal }
      requestForFramework(this.#router, this.#callsTopic, frame, options, { type: pattern, read: readEnd })
        .then((end) => call.takeEnd(end))
        .catch((error) => {
          // After several attempts, the router wraps the last error.
          const failed = [error, error?.cause].find((one) => one instanceof FailedCall)
          if (failed !== undefined) return call.takeEnd(failed.end)
          // The outbox can also fill with unacknowledged data, for which there is no drain signal.
          if (isOutboxFull(error) && retriesLeft-- > 0) return void setTimeout(attempt, LIMITS.callRetryMs)
          if (call.isOpen) this.#reportFailure(call, error)
          call.fail(error)
        })
    }
    this.#calls.add(attempt)
  }

  /** Sends an event and resolves when it has arrived. */
  emit(pattern: string, bytes: Uint8Array): Promise<void> {
    return new Promise((resolve) => this.#events.add(() => resolve(this.#emitNow(pattern, bytes))))
  }

  close(): void {
    this.#router.close()
    this.#stopWaiting()
    for (const end of this.#cleanups) end()
  }

  #stopWaiting(): void {
    this.#events.end()
    this.#calls.end()
  }

  /** False while the outboxes to all instances are congested. The queue then resumes when one has drained. */
  #hasRoomForCall(): boolean {
    const members = this.#router.members()
    if (members.length === 0 || members.some(({ uid }) => !isCongested(this.#cluster, uid))) return true
    for (const { uid } of members) {
      if (this.#draining.has(uid)) continue
      this.#draining.add(uid)
      void drained(this.#cluster, uid).then(() => {
        this.#draining.delete(uid)
        this.#calls.advance()
      })
    }
    return false
  }

  #hasRoomForEvent(): boolean {
    return (
      this.#eventsInFlight < LIMITS.eventsInFlightMax && this.#bytesInFlight < LIMITS.eventsInFlightBytesMax
    )
  }

  /**
   * Reports failed calls to their server in one batch. After a brief outage, it would otherwise keep
   * streaming.
   */
  #reportFailure({ number }: OpenCall, error: unknown): void {
    if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_UNREACHABLE' || !error.maybeHandled) return
    if (error.peer === undefined) return
    const { uid } = error.peer
    const known = this.#unreportedFailures.get(uid)
    if (known !== undefined) return void known.push(number)
    const numbers = [number]
    this.#unreportedFailures.set(uid, numbers)
    setImmediate(() => {
      this.#unreportedFailures.delete(uid)
      try {
        inCleanContext(() => this.#cluster.send(uid, this.#failuresTopic, encodeFrame(numbers)))
      } catch (error) {
        // If either node is no longer a member, the server has already ended these calls.
        if (!isSkeinError(error) || error.code === 'ERR_SKEIN_OUTBOX_FULL') this.#onError(error)
      }
    })
  }

  async #emitNow(pattern: string, bytes: Uint8Array): Promise<void> {
    this.#eventsInFlight += 1
    this.#bytesInFlight += bytes.length
    try {
      await (this.#toAll ? this.#emitToAll(bytes) : this.#emitToOne(pattern, bytes))
    } finally {
      this.#eventsInFlight -= 1
      this.#bytesInFlight -= bytes.length
      // Defer this, or a series of immediate failures would recurse.
      queueMicrotask(() => this.#events.advance())
    }
  }

  #emitToOne(pattern: string, bytes: Uint8Array): Promise<void> {
    const call = { type: `event ${pattern}`, read: readArrival }
    return requestForFramework(this.#router, this.#eventsTopic, bytes, NO_TIMEOUT, call).catch((error) => {
      // As with other transports, an event that nobody handles is logged by the service, and does not fail.
      if (![error, error?.cause].some((one) => one instanceof UnhandledEvent)) throw error
    })
  }

  async #emitToAll(bytes: Uint8Array): Promise<unknown> {
    // Let the router produce the error that explains why no instance is available.
    if (this.#router.members().length === 0) return this.#router.request(this.#eventsTopic, bytes)
    const offers = this.#cluster.registry.find(this.#callsTopic).filter(({ member }) => canAnswer(member))
    let refusals = 0
    const requests = offers.map(({ member }) =>
      this.#cluster.request(member, this.#eventsTopic, bytes, NO_TIMEOUT).catch((error) => {
        if (!isSkeinError(error) || error.code !== 'ERR_SKEIN_NO_HANDLER') throw error
        // Ignore an instance that has just closed, unless all of them have.
        refusals += 1
        if (refusals === offers.length) throw error
      }),
    )
    return Promise.all(requests)
  }
}

/**
 * Queues a NestJS client's calls or events, in order, while no instance is available or there is no room to
 * send.
 */
class SendQueue {
  private waiting: { readonly send: () => void; readonly sinceMs: number }[] = []
  private next = 0
  private timer: NodeJS.Timeout | undefined

  /** While `hasRoom` returns false, the queue waits for the next call to `advance`. */
  constructor(
    private readonly hasInstance: () => boolean,
    private waitMs: number,
    private readonly hasRoom: () => boolean = () => true,
  ) {}

  /**
   * Runs `send` once there is room and an instance. After `waitMs` it runs without an instance, and so fails.
   * Throws `ERR_SKEIN_OUTBOX_FULL` if the queue is full.
   */
  add(send: () => void): void {
    const count = this.waiting.length - this.next
    if (count === 0 && this.hasRoom() && this.hasInstance()) return send()
    if (count >= LIMITS.waitingMax) {
      const why = `${count} calls or events wait in this client; this one was not sent. Reduce the concurrency`
      throw new SkeinError('ERR_SKEIN_OUTBOX_FULL', why, { retryable: true })
    }
    this.waiting.push({ send: bindContext(send), sinceMs: performance.now() })
    if (count === 0) this.advance()
  }

  /** Sends what can be sent. Call it when an instance or capacity may have become available. */
  advance(): void {
    if (this.waiting.length === 0) return
    clearTimeout(this.timer)
    while (this.next < this.waiting.length) {
      const { send, sinceMs } = this.waiting[this.next]!
      if (!this.hasRoom()) break
      const leftMs = sinceMs + this.waitMs - performance.now()
      if (leftMs > 0 && !this.hasInstance()) {
        this.timer = setTimeout(() => this.advance(), Math.ceil(leftMs))
        break
      }
      this.next += 1
      send()
    }
    if (2 * this.next < this.waiting.length) return
    this.waiting = this.waiting.slice(this.next)
    this.next = 0
  }

  /** Stops waiting for an instance. */
  end(): void {
    this.waitMs = 0
    this.advance()
  }
}
