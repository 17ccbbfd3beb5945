/**
 * The NestJS client, which calls the instances of one service. It adapts NestJS's packets and serializers.
 * `connection.ts` chooses the instance, and `calls.ts` collects the values of each call.
 */

import { Logger } from '@nestjs/common'
import { ClientProxy, type ReadPacket, type WritePacket } from '@nestjs/microservices'
import { SkeinError } from '../../../base/errors.js'
import { logLine } from '../../../base/options/log-boundary.js'
import { bindContext } from '../../../base/platform/async-context.js'
import { LinkedList } from '../../../base/platform/linked-list.js'
import type { EventOf, ShellEventType } from '../../../cluster/events/events.js'
import { isThenable } from '../../../messaging/bytes.js'
import type { Cluster } from '../../../node/skein-node.js'
import { FRAMEWORK_LIMITS as LIMITS } from '../limits.js'
import { checkFramework } from '../versions.js'
import { type ClusterEvents, NodeBinding, withinGrace } from './binding.js'
import { OpenCall } from './calls.js'
import { ServiceConnection } from './connection.js'
import { type NestClientOptions, readClientOptions } from './options.js'
import { type CallFrame, encodeFrame, withId } from './protocol.js'

/**
 * A `ClientProxy`, and a `customClass` for `ClientsModule`. Throws `ERR_SKEIN_INVALID_OPTION`.
 *
 * ```ts
 * ClientsModule.register([{ name: 'MATH', customClass: SkeinClient, options: { cluster, service: 'math' } }])
 * ```
 */
export class SkeinClient extends ClientProxy<ClusterEvents> {
  readonly #logger = new Logger('SkeinClient')
  readonly #settings: ReturnType<typeof readClientOptions>
  readonly #binding: NodeBinding
  readonly #calls = new LinkedList<OpenCall>()
  readonly #eventsInFlight = new Set<Promise<unknown>>()
  #connection: ServiceConnection | undefined
  #loggedAtMs = Number.NEGATIVE_INFINITY

  constructor(options: NestClientOptions) {
    super()
    checkFramework('@nestjs/microservices', this._status$ !== undefined)
    this.#settings = readClientOptions(options)
    this.#binding = new NodeBinding(this.#settings.cluster, (status) => this._status$.next(status))
    this.initializeSerializer(this.#settings.coding)
    this.initializeDeserializer(this.#settings.coding)
  }

  /**
   * Resolves when the node has joined, even if the service has no instance. `send` and `emit` call it
   * implicitly.
   */
  connect(): Promise<Cluster> {
    return this.#binding.open((cluster) => {
      const connection = new ServiceConnection(cluster, this.#settings, (error) => this.#logger.error(error))
      this.#connection = connection
      return [() => connection.close()]
    })
  }

  /** Waits up to 10 s for emitted events to arrive, then fails the open calls. The node keeps running. */
  async close(): Promise<void> {
    // An event emitted just before this call is still waiting for `connect`.
    await new Promise(setImmediate)
    await withinGrace(Promise.allSettled(this.#eventsInFlight), LIMITS.gracePeriodMs)
    for (const call of this.#calls.toArray()) call.fail(this.#closedError())
    this.#connection = undefined
    this.#binding.close()
  }

  /** Adds a listener for a cluster event. It is active while this client is connected. */
  override on<T extends ShellEventType>(type: T, listener: (event: EventOf<T>) => void): void
  override on(type: ShellEventType, listener: (event: never) => void): void {
    this.#binding.on(type, listener)
  }

  /** Returns the underlying `Cluster`. */
  unwrap<T = Cluster>(): T {
    return this.#binding.cluster as T
  }

  protected publish(packet: ReadPacket, callback: (packet: WritePacket) => void): () => void {
    // Chain the packets, so that an async deserializer cannot reorder them.
    let delivered: Promise<unknown> = Promise.resolve()
    // Values arrive through a handler that all calls share, so restore this caller's async context.
    const deliver = bindContext((read: () => WritePacket | Promise<WritePacket>) => {
      delivered = delivered.then(read).then(callback, (err) => callback({ err }))
    })
    const call = new OpenCall({
      onPacket: (given, isLast) =>
        deliver(() => {
          const read = this.deserializer.deserialize(given)
          const complete = ({ err, response }: WritePacket) => ({ err, response, isDisposed: isLast })
          return isThenable(read) ? read.then(complete) : complete(read)
        }),
      onError: (err) => deliver(() => ({ err })),
    })
    this.#calls.add(call)
    try {
      const serialized = this.serializer.serialize(withId(packet, String(call.number)))
      this.#requireConnection().call(
        call,
        this.normalizePattern(packet.pattern),
        JSON.stringify([call.number, serialized] satisfies CallFrame),
      )
    } catch (error) {
      call.fail(error)
    }
    return () => {
      this.#calls.delete(call)
      call.cancel()
    }
  }

  protected async dispatchEvent<T>(packet: ReadPacket): Promise<T> {
    const pattern = this.normalizePattern(packet.pattern)
    let arrived: Promise<void> | undefined
    try {
      arrived = this.#requireConnection().emit(
        pattern,
        encodeFrame(this.serializer.serialize({ ...packet, pattern })),
      )
      this.#eventsInFlight.add(arrived)
      return (await arrived) as T
    } catch (error) {
      this.#logLoss(pattern, error)
      throw error
    } finally {
      if (arrived !== undefined) this.#eventsInFlight.delete(arrived)
    }
  }

  /** Logs a failed event, because applications rarely subscribe to the result of `emit`. */
  #logLoss(pattern: string, error: unknown): void {
    if (performance.now() - this.#loggedAtMs < LIMITS.warningMs) return
    this.#loggedAtMs = performance.now()
    this.#logger.error(
      logLine(`The event ${pattern} may not have been delivered (logged at most once per second): ${error}`),
    )
  }

  #requireConnection(): ServiceConnection {
    if (this.#connection === undefined) throw this.#closedError()
    return this.#connection
  }

  #closedError(): SkeinError {
    const why = `the client of ${JSON.stringify(this.#settings.service)} was closed; what it had sent may have been handled`
    return new SkeinError('ERR_SKEIN_CLOSED', why)
  }
}
