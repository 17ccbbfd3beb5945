/**
 * Load-balances messages and requests over the members with a role. A failed request is retried if that is
 * safe and its timeout and the retry budget allow it.
 *
 * The router reads the cluster state for each choice. It has no timer: each attempt carries its own timeout.
 */

import type { Member } from '../../core/model/model.js'
import { isSkeinError, SkeinError } from '../../errors.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { bytesFor, type Payload } from '../bytes.js'
import type { TypedStream } from '../codecs/codec-messaging.js'
import { type Fixed, type MessageType, readAnswer, type Sendable, typeOf } from '../codecs/message-type.js'
import { payloadOf } from '../codecs/shape.js'
import { openStream, type StreamSource } from '../codecs/typed-stream.js'
import { about } from '../failures.js'
import type {
  ByteMessaging,
  MessageStream,
  RequestOptions,
  SendOptions,
  StreamOptions,
} from '../messaging.js'
import type { AnyTopic } from '../messenger.js'
import type { Reach } from '../peers/local-reachability.js'
import { type Attempt, requestFailed } from './attempts.js'
import { OwnZoneFirst } from './own-zone.js'
import { RetryBudget } from './retry-budget.js'
import { retryRule } from './retry-rules.js'
import type { Routee, RoutingStrategy } from './routee.js'
import { type RoutedState, Routees } from './routees.js'
import {
  ANY_ROLE,
  checkRouterRequest,
  checkRouterSend,
  checkRouterStream,
  type ResolvedRouterOptions,
  type RouterRequestOptions,
  type RouterSendOptions,
  type RouterStreamOptions,
  timeoutCheck,
} from './router-options.js'
import { routingStrategy } from './strategy.js'

/** Monotonic counters of one router. */
export interface RouterCounters {
  readonly requests: number
  readonly sends: number
  /** Attempts of requests after the first. Sends and streams are not counted. */
  readonly retries: number
  /** Retries skipped because the retry budget was exhausted. */
  readonly retriesOverBudget: number
  /** Requests, sends and streams that found no eligible member. */
  readonly withoutMember: number
}

export interface Router {
  /** Empty for a router over all members. */
  readonly role: string
  /** Sends a value of a `message()` type to a member of the role. */
  send<Given>(type: Sendable<Given>, value: Fixed<Given>, options?: RouterSendOptions): boolean
  /**
   * Sends to a member with the role; see `Messaging.send`. If its outbox is full, the router tries another
   * member, except with `rendezvous`. Throws `ERR_SKEIN_UNREACHABLE`, with the reasons, if no member is
   * eligible.
   */
  send(topic: string, bytes: Payload, options?: RouterSendOptions): boolean
  /** Sends a typed request to a member with the role. Retries like the overload for bytes. */
  request<Given, Out>(
    type: Sendable<Given, Out>,
    value: Fixed<Given>,
    options?: RouterRequestOptions,
  ): Promise<Out>
  /** Sends a typed request whose input is `void`. */
  request<Out>(type: Sendable<void, Out>): Promise<Out>
  /**
   * Sends a request to a member with the role; see `Messaging.request`. The router retries:
   * - any request that was never sent, or failed with `ERR_SKEIN_OUTBOX_FULL`, `_BUSY`, `_NO_HANDLER` or
   *   `_NOT_MEMBER`;
   * - an `idempotent` request also after `_UNREACHABLE`, `_QUARANTINED`, `_CLOSED` or an attempt's
   *   `_TIMEOUT`.
   *
   * Retries read `bytes` again, so do not modify them until the promise has settled.
   */
  request(topic: string, bytes: Payload, options?: RouterRequestOptions): Promise<Uint8Array>
  /** Opens a stream of values to a member with the role. Fails like the overload for bytes. */
  stream<Given, Out>(
    type: Sendable<Given, Out>,
    source?: StreamSource<Fixed<Given>>,
    options?: RouterStreamOptions,
  ): TypedStream<Out>
  /**
   * Opens a stream to a member with the role; see `Messaging.stream`. The router chooses as for `send`. It
   * does not retry a stream that fails once it is open, because `source` cannot be read again.
   */
  stream(topic: string, source?: AsyncIterable<Payload>, options?: RouterStreamOptions): MessageStream
  /** Returns the members that the router currently chooses from, ordered by address. */
  members(): readonly Member[]
  counters(): RouterCounters
  /**
   * Refuses further calls with `ERR_SKEIN_CLOSED`. Pending requests finish their current attempt. Idempotent.
   */
  close(): void
}

/** The dependencies of a router. */
export interface RouterPorts {
  /** Must return the same object until the state changes. */
  state(): RoutedState
  /** Monotonic milliseconds. */
  nowMs(): number
  /** In [0, 1). */
  random(): number
  readonly messaging: Pick<ByteMessaging<Member>, 'send' | 'request'> & {
    stream(
      to: Member,
      topic: string,
      source: AsyncIterable<Payload> | undefined,
      options: StreamOptions,
    ): MessageStream
  }
  /** A faster path for typed requests, which avoids intermediate byte arrays; see `PeerLink.requestValue`. */
  readonly requestValue?: (
    to: Member,
    type: MessageType,
    payload: Payload,
    options: RequestOptions,
  ) => Promise<unknown>
  readonly reach?: Reach | undefined
  /** The timeout of requests without `timeoutMs`. */
  readonly requestTimeoutMs: number
}

export function createRouter(options: ResolvedRouterOptions, ports: RouterPorts): Router {
  return new RoleRouter(options, ports)
}

function strategyOf(options: ResolvedRouterOptions, ports: RouterPorts): RoutingStrategy {
  const make = () => routingStrategy(options.strategy, () => ports.random())
  const plain = make()
  if (!options.preferZone || plain.keyed) return plain
  const { zone, dataCenter } = ports.state().self
  // A zone in another data center is remote, even if it has the same name.
  return zone === undefined || (options.dataCenter ?? dataCenter) !== dataCenter
    ? plain
    : new OwnZoneFirst(make, zone, options.zoneInFlightMax)
}

class RoleRouter implements Router {
  readonly role: string
  readonly #options: ResolvedRouterOptions
  readonly #ports: RouterPorts
  readonly #strategy: RoutingStrategy
  readonly #routees: Routees
  readonly #budget: RetryBudget
  readonly #counters = { requests: 0, sends: 0, retries: 0, retriesOverBudget: 0, withoutMember: 0 }
  readonly #nowMs = (): number => this.#ports.nowMs()
  #closed = false

  constructor(options: ResolvedRouterOptions, ports: RouterPorts) {
    this.role = options.role
    this.#options = options
    this.#ports = ports
    this.#strategy = strategyOf(options, ports)
    this.#routees = new Routees(options.role, options.includeSelf, ports.reach)
    this.#budget = new RetryBudget(options)
  }

  send(topic: AnyTopic, value: unknown, options: RouterSendOptions = {}): boolean {
    if (typeof topic === 'string') return this.#send(topic, bytesFor(topic, value), options)
    const type = typeOf(topic)
    return this.#send(type.topic, type.input.encode(value), options)
  }

  request<Out>(topic: AnyTopic, value?: unknown, options: RouterRequestOptions = {}): Promise<Out> {
    return this.#request(topic, value, options) as Promise<Out>
  }

  stream<Stream>(given: AnyTopic, source?: unknown, options: RouterStreamOptions = {}): Stream {
    return openStream(given, source, (topic, chunks) => {
      this.#refuseIfClosed(topic)
      checkRouterStream(options, topic)
      const { key, headers, signal } = options
      return this.#withOneMember(key, topic, (to) =>
        this.#ports.messaging.stream(to, topic, chunks, { headers, signal }),
      )
    })
  }

  #send(topic: string, bytes: Uint8Array, options: RouterSendOptions): boolean {
    this.#refuseIfClosed(topic)
    checkRouterSend(options, topic)
    this.#counters.sends += 1
    const { lane, headers } = options
    const sendOptions: SendOptions = { ...(lane && { lane }), ...(headers !== undefined && { headers }) }
    return this.#withOneMember(options.key, topic, (to) =>
      this.#ports.messaging.send(to, topic, bytes, sendOptions),
    )
  }

  /** Calls `send` with one member, and with another if it throws and `#nextForSend` allows a retry. */
  #withOneMember<T>(key: string | undefined, topic: string, send: (to: Member) => T): T {
    const failed: Attempt[] = []
    let routee = this.#choose(key, topic)
    for (;;) {
      const { member } = routee
      try {
        return send(member)
      } catch (error) {
        const attempt = { routee, member, error }
        failed.push(attempt)
        this.#recordFailure(attempt)
        const next = this.#nextForSend(failed)
        if (next === undefined) throw error
        routee = next
      }
    }
  }

  async #request(given: AnyTopic, value: unknown, options: RouterRequestOptions): Promise<unknown> {
    const type = typeof given === 'string' ? undefined : typeOf(given)
    const topic = type?.topic ?? (given as string)
    this.#refuseIfClosed(topic)
    checkRouterRequest(options, topic)
    const payload = type === undefined ? bytesFor(topic, value) : payloadOf(type.input, value)
    const { timeoutMs = this.#ports.requestTimeoutMs, attemptTimeoutMs } = options
    timeoutCheck(timeoutMs, 'timeoutMs')
    if (attemptTimeoutMs !== undefined) timeoutCheck(attemptTimeoutMs, 'attemptTimeoutMs')
    const startedMs = this.#ports.nowMs()
    this.#counters.requests += 1
    let routee = this.#choose(options.key, topic)
    this.#budget.deposit(startedMs)
    const failed: Attempt[] = []
    let remainingMs = timeoutMs
    for (;;) {
      const { member } = routee
      const attemptMs = attemptTimeoutMs === undefined ? remainingMs : Math.min(attemptTimeoutMs, remainingMs)
      routee.inFlight += 1
      try {
        return await this.#attempt(member, type ?? topic, payload, attemptOptions(options, attemptMs))
      } catch (error) {
        const attempt = { routee, member, error }
        failed.push(attempt)
        this.#recordFailure(attempt)
      } finally {
        routee.inFlight -= 1
      }
      remainingMs = Math.floor(startedMs + timeoutMs - this.#ports.nowMs())
      const next = remainingMs < 1 ? undefined : this.#nextForRequest(failed, options)
      if (next === undefined) throw requestFailed(topic, this.role, failed)
      routee = next
    }
  }

  #attempt(
    member: Member,
    topic: string | MessageType,
    payload: Payload,
    options: RequestOptions,
  ): Promise<unknown> {
    const { messaging, requestValue } = this.#ports
    if (typeof topic === 'string') return messaging.request(member, topic, payload as Uint8Array, options)
    if (requestValue !== undefined) return requestValue(member, topic, payload, options)
    return messaging
      .request(member, topic.topic, bytesFor(topic.topic, payload), options)
      .then((bytes) => readAnswer(topic, bytes))
  }

  members(): readonly Member[] {
    return this.#closed ? [] : this.#pool().map(({ member }) => member)
  }

  counters(): RouterCounters {
    return { ...this.#counters }
  }

  close(): void {
    this.#closed = true
  }

  /**
   * Keyed strategies ignore this router's own failures, so that all routers agree while any route to a member
   * exists.
   */
  #pool(): readonly Routee[] {
    const state = this.#ports.state()
    return this.#strategy.keyed ? this.#routees.inReach(state) : this.#routees.preferred(state, this.#nowMs)
  }

  #choose(key: string | undefined, topic: string): Routee {
    if (this.#strategy.keyed && typeof key !== 'string') {
      throw new InvalidOptionError(
        'key',
        key,
        `a string, which the ${this.#options.strategy} strategy requires`,
      )
    }
    const pool = this.#pool()
    if (pool.length > 0) return this.#strategy.choose(pool, key ?? '')
    this.#counters.withoutMember += 1
    const { dataCenter } = this.#options
    const where = dataCenter === undefined ? '' : ` in data centre ${dataCenter}`
    const which = this.role === ANY_ROLE ? '' : ` with the role ${JSON.stringify(this.role)}`
    const why = this.#routees.why(this.#ports.state())
    const error = new SkeinError(
      'ERR_SKEIN_UNREACHABLE',
      `${JSON.stringify(topic)}: no member${which}${where} is available: ${why}. Nothing was sent; try again when one is up and reachable`,
      { retryable: true },
    )
    throw about(error, undefined, topic, false)
  }

  /**
   * Excludes a quarantined member. Sets a member aside if it is unreachable or its outbox is full, unless its
   * state has changed since the attempt began. Other errors have no effect.
   */
  #recordFailure({ routee, member, error }: Attempt): void {
    const code = isSkeinError(error) ? error.code : undefined
    if (code === 'ERR_SKEIN_QUARANTINED') {
      this.#routees.lose(routee)
    } else if (code === 'ERR_SKEIN_UNREACHABLE' || code === 'ERR_SKEIN_OUTBOX_FULL') {
      if (routee.member !== member) return
      this.#routees.setAside(routee, this.#ports.nowMs() + this.#options.setAsideMs)
    }
  }

  /**
   * Chooses the next member for a one-way message. Failed sends queued nothing, so this cannot duplicate it.
   */
  #nextForSend(failed: readonly Attempt[]): Routee | undefined {
    const rule = retryRule(failed.at(-1)!.error)
    if (rule === undefined || rule.maybeHandled || this.#strategy.keyed) return undefined
    if (failed.length >= this.#options.attemptsMax) return undefined
    return this.#chooseForRetry(failed, '')
  }

  /**
   * Chooses the member for a retry, or returns undefined. The budget is checked last, because the check
   * spends it.
   */
  #nextForRequest(failed: readonly Attempt[], options: RouterRequestOptions): Routee | undefined {
    const rule = retryRule(failed.at(-1)!.error)
    if (rule === undefined || (rule.maybeHandled && options.idempotent !== true)) return undefined
    if (this.#closed || options.signal?.aborted === true || failed.length >= this.#options.attemptsMax) {
      return undefined
    }
    const next = this.#chooseForRetry(failed, options.key ?? '')
    if (next === undefined) return undefined
    if (!this.#budget.withdraw(this.#ports.nowMs())) {
      this.#counters.retriesOverBudget += 1
      return undefined
    }
    this.#counters.retries += 1
    return next
  }

  /**
   * Prefers untried members, then members whose failure may be transient, and last the member that has just
   * failed.
   */
  #chooseForRetry(failed: readonly Attempt[], key: string): Routee | undefined {
    const pool = this.#pool()
    const isUntried = (routee: Routee) => failed.every((attempt) => attempt.routee !== routee)
    const near = pool.filter(isUntried)
    const untried = near.length > 0 ? near : this.#routees.distant(this.#ports.state()).filter(isUntried)
    if (untried.length > 0) return this.#strategy.choose(untried, key)
    const retryable = pool.filter((routee) =>
      failed.every((attempt) => attempt.routee !== routee || retryRule(attempt.error)?.sameMember === true),
    )
    const last = failed.at(-1)!.routee
    const others = retryable.filter((routee) => routee !== last)
    const rest = others.length > 0 ? others : retryable
    return rest.length > 0 ? this.#strategy.choose(rest, key) : undefined
  }

  #refuseIfClosed(topic: string): void {
    if (!this.#closed) return
    const which = this.role === ANY_ROLE ? 'all members' : `role ${JSON.stringify(this.role)}`
    const why = `the router of ${which} is closed; nothing was sent`
    throw about(new SkeinError('ERR_SKEIN_CLOSED', why), undefined, topic, false)
  }
}

/** Strips the options that only the router understands. */
function attemptOptions({ lane, signal, headers }: RouterRequestOptions, timeoutMs: number): RequestOptions {
  if (lane === undefined && signal === undefined && headers === undefined) return { timeoutMs }
  return {
    timeoutMs,
    ...(lane === undefined ? undefined : { lane }),
    ...(signal === undefined ? undefined : { signal }),
    ...(headers === undefined ? undefined : { headers }),
  }
}
