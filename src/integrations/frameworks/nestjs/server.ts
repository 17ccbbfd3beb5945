/** The NestJS server, which runs one instance of a service. */

import {
  type CustomTransportStrategy,
  type IncomingRequest,
  type ReadPacket,
  Server,
} from '@nestjs/microservices'
import type { Uid } from '../../../base/address.js'
import { SkeinError } from '../../../base/errors.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { LinkedList } from '../../../base/platform/linked-list.js'
import type { EventOf, ShellEventType } from '../../../cluster/events/events.js'
import type { DeadLetter, MessageContext } from '../../../messaging/messaging.js'
import type { Cluster } from '../../../node/skein-node.js'
import { checkFramework } from '../versions.js'
import { type ClusterEvents, NodeBinding, type TransportStatus, withinGrace } from './binding.js'
import { SkeinContext } from './context.js'
import { type NestServerOptions, readServerOptions } from './options.js'
import {
  type CallFrame,
  callsTopic,
  decodeFrame,
  EVENT_UNHANDLED,
  eventsTopic,
  failuresTopic,
  NO_HANDLER,
  VALUES_TOPIC,
  withId,
} from './protocol.js'
import { CallReply } from './reply.js'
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
