/** The NestJS server, which runs one instance of a service. */
import {
  type CustomTransportStrategy,
  type IncomingRequest,
  type ReadPacket,
  Server,
  type WritePacket,
} from '@nestjs/microservices'
import type { Uid } from '../../../base/address.js'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { bindContext } from '../../../base/platform/async-context.js'
import { LinkedList } from '../../../base/platform/linked-list.js'
import { inMicrotask } from '../../../base/time/microtasks.js'
import type { EventOf, ShellEventType } from '../../../cluster/events/events.js'
import type { DeadLetter, MessageContext } from '../../../messaging/messaging.js'
import type { Cluster } from '../../../node/skein-node.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { sendPacket } from '../packets.js'
import { checkFramework } from '../versions.js'
import { type ClusterEvents, NodeBinding, type TransportStatus, withinGrace } from './binding.js'
import { SkeinContext } from './context.js'
import { type NestServerOptions, readServerOptions } from './options.js'
import {
  type CallFrame,
  callsTopic,
  decodeFrame,
  type EndFrame,
  EVENT_UNHANDLED,
  encodeFrame,
  eventsTopic,
  failuresTopic,
  frameWithJson,
  NO_HANDLER,
  VALUES_TOPIC,
  type ValueFrame,
  withId,
} from './protocol.js'
import { WildcardPatterns } from './wildcards.js'

/**
 * Restricts a handler in a hybrid application to this transport: `@MessagePattern('sum', SKEIN_TRANSPORT)`.
 */
export const SKEIN_TRANSPORT: symbol = Symbol.for('skein.nestjs')

/**
 * The `strategy` of a microservice. Throws `ERR_SKEIN_INVALID_OPTION`.
 *
 * ```ts
 * await NestFactory.createMicroservice(AppModule, { strategy: new SkeinServer({ cluster, service: 'math' }) })
 * ```
 */
export class SkeinServer extends Server<ClusterEvents, TransportStatus> implements CustomTransportStrategy {
  override transportId = SKEIN_TRANSPORT
  readonly #service: string
  readonly #gracePeriodMs: number
  readonly #concurrency: number | undefined
  readonly #binding: NodeBinding
  readonly #wildcards: WildcardPatterns
  readonly #replies = new LinkedList<CallReply>()
  readonly #events = new Set<Promise<unknown>>()

  constructor(options: NestServerOptions) {
    super()
    checkFramework('@nestjs/microservices', typeof this.onProcessingStartHook === 'function')
    const { cluster, service, gracePeriodMs, concurrency, coding, wildcards } = readServerOptions(options)
    this.#service = service
    this.#concurrency = concurrency
    this.#wildcards = new WildcardPatterns(wildcards)
    this.#gracePeriodMs = gracePeriodMs
    this.#binding = new NodeBinding(cluster, (status) => this._status$.next(status))
    this.initializeSerializer(coding)
    this.initializeDeserializer(coding)
  }

  override addHandler(...given: Parameters<Server['addHandler']>): void {
    super.addHandler(...given)
    if (typeof given[0] === 'string') this.#wildcards.add(given[0])
  }

  listen(callback: (error?: unknown) => void): void {
    this.#binding.open((cluster) => this.#offer(cluster)).then(() => callback(), callback)
  }

  /**
   * Unregisters this instance and waits up to `gracePeriodMs` for its running calls and events. The node
   * keeps running.
   */
  async close(): Promise<void> {
    this.#binding.close()
    const running = [this.#finishEvents(), ...this.#replies.toArray().map(({ answer }) => answer)]
    await withinGrace(Promise.all(running), this.#gracePeriodMs)
    const why = `an instance of ${JSON.stringify(this.#service)} has closed before a call had ended; call again`
    for (const reply of this.#replies.toArray()) reply.fail(new SkeinError('ERR_SKEIN_CLOSED', why))
  }

  /** Adds a listener for a cluster event. It is active while this server listens. */
  on<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): void
  on(type: ShellEventType, listener: (event: never) => void): void {
    this.#binding.on(type, listener)
  }

  /** Returns the underlying `Cluster`. */
  unwrap<T = Cluster>(): T {
    return this.#binding.cluster as T
  }

  #offer(cluster: Cluster): (() => void)[] {
    const key = callsTopic(this.#service)
    if (cluster.registry.find(key).some(({ member }) => member.uid === cluster.self.uid))
      throw new InvalidOptionError('service', this.#service, 'a service that this node does not serve yet')
    const concurrency = this.#concurrency
    return [
      cluster.registry.register(key),
      cluster.handle(key, (bytes, message) => this.#takeCall(cluster, decodeFrame(bytes), message), {
        concurrency,
      }),
      cluster.handle(
        eventsTopic(this.#service),
        (bytes, message) => this.#takeEvent(decodeFrame(bytes), message),
        { concurrency },
      ),
      cluster.handle(failuresTopic(this.#service), (bytes, { from }) => {
        this.#giveUp(from.uid, new Set(decodeFrame<number[]>(bytes)))
      }),
      // Events are answered on arrival, so a leaving node would not otherwise wait for their handlers.
      cluster.beforeExit(() => withinGrace(this.#finishEvents(), this.#gracePeriodMs)),
      // Without this, a stream to a crashed client would run until the client's node is downed.
      cluster.on('deadLetter', (letter) => isOfLostValues(letter) && this.#giveUp(letter.peer.uid), {}),
    ]
  }

  /**
   * Waits for event handlers. `handleEvent` does not await those behind an interceptor; NestJS 12 tracks them
   * separately.
   */
  async #finishEvents(): Promise<void> {
    const untilMs = performance.now() + this.#gracePeriodMs
    await Promise.all(this.#events)
    await this.waitForHandlersInFlight?.(Math.max(0, untilMs - performance.now()))
  }

  #giveUp(client: Uid, calls?: ReadonlySet<number>): void {
    for (const reply of this.#replies.toArray()) if (reply.isFor(client, calls)) reply.giveUp()
  }

  /** Responds once the event's handlers are known. With `concurrency`, it responds when they have finished. */
  #takeEvent(given: unknown, message: MessageContext): Promise<string> {
    return new Promise((respond) => {
      const onMatched = (isHandled: boolean) => {
        if (!isHandled) respond(EVENT_UNHANDLED)
        else if (this.#concurrency === undefined) respond('')
      }
      const handling: Promise<unknown> = this.#runEvent(given, message, onMatched)
        .catch((error) => this.logger.error(error))
        .then(() => {
          this.#events.delete(handling)
          respond('')
        })
      this.#events.add(handling)
    })
  }

  async #runEvent(
    given: unknown,
    message: MessageContext,
    onMatched: (isHandled: boolean) => void,
  ): Promise<void> {
    const packet = await this.deserializer.deserialize(given)
    const context = contextOf(packet, message)
    const subject = context.getPattern()
    const patterns = this.#wildcards
      .matching(subject)
      .filter((pattern) => this.getHandlerByPattern(pattern)?.isEventHandler)
    const hasExact = Boolean(this.getHandlerByPattern(subject))
    // A subclass may take any event, which must then not go to a second instance.
    onMatched(hasExact || patterns.length > 0 || this.handleEvent !== Server.prototype.handleEvent)
    // With no match at all, NestJS logs the missing handler.
    if (patterns.length === 0 || hasExact) patterns.unshift(subject)
    await Promise.all(
      patterns.map((pattern) =>
        this.handleEvent(pattern, packet, context).catch((error) => this.logger.error(error)),
      ),
    )
  }

  #handlerForCall(subject: string) {
    return (
      this.getHandlerByPattern(subject) ??
      this.#wildcards
        .matching(subject)
        .map((pattern) => this.getHandlerByPattern(pattern))
        .find((handler) => !handler?.isEventHandler)
    )
  }

  async #takeCall(cluster: Cluster, [call, given]: CallFrame, message: MessageContext): Promise<Uint8Array> {
    const packet = (await this.deserializer.deserialize(given)) as IncomingRequest
    const reply = new CallReply({
      cluster,
      call,
      message,
      serialize: (answer) => this.serializer.serialize(withId(answer, packet.id)),
      onError: (error) => this.logger.error(error),
    })
    const context = contextOf(packet, message)
    const handler = this.#handlerForCall(context.getPattern())
    if (!handler) {
      reply.end({ status: 'error', err: NO_HANDLER })
      return reply.answer
    }
    this.#replies.add(reply)
    try {
      const processed: unknown = this.onProcessingStartHook(this.transportId, context, async () => {
        try {
          reply.follow(this.transformToObservable(await handler(packet.data, context)))
        } catch (error) {
          reply.fail(error)
        }
        await reply.answer
        this.onProcessingEndHook?.(this.transportId, context)
      })
      // An application hook can fail, even after the call has been answered.
      Promise.resolve(processed).catch((error) => {
        this.logger.error(error)
        reply.giveUp()
      })
      return await reply.answer
    } finally {
      this.#replies.delete(reply)
    }
  }
}

function isOfLostValues({ reason, topic }: DeadLetter): boolean {
  return reason === 'unreachable' && topic === VALUES_TOPIC
}

function contextOf(packet: ReadPacket, message: MessageContext): SkeinContext {
  const { pattern, metadata } = packet
  return new SkeinContext([
    message,
    typeof pattern === 'string' ? pattern : JSON.stringify(pattern),
    metadata,
  ])
}

/** The subset of an RxJS Observable that is used here. */
interface Values {
  subscribe(observer: { next(value: unknown): void; error(error: unknown): void; complete(): void }): {
    unsubscribe(): void
  }
}

interface ReplyPorts {
  readonly cluster: Cluster
  readonly call: number
  readonly message: MessageContext
  serialize(packet: WritePacket): unknown
  onError(error: unknown): void
}

/** The error that NestJS sends in place of one that clients must not see. */
const INTERNAL_ERROR = { status: 'error', message: 'Internal server error' }

/** Sends the result of one NestJS call: the handler's values, with back-pressure, then the final response. */
class CallReply {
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
