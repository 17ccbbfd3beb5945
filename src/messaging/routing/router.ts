/**
 * Requests and messages to a role instead of a member. The router chooses by its strategy among the members that can be
 * sent to now, and tries a request again elsewhere where that is safe, in time, and within a budget.
 *
 * It reads the cluster's state at each choice and owns no timer: attempts are bounded by the timeouts they are given.
 */

import type { Member } from '../../core/model/model.js'
import { isSkeinError, SkeinError } from '../../errors.js'
import { InvalidOptionError } from '../../options/invalid-option.js'
import { bytesFor, type Payload } from '../bytes.js'
import { askTyped, type Fixed, type Sendable, typeOf } from '../codecs/message-type.js'
import { about } from '../failures.js'
import type { ByteMessaging, RequestOptions, SendOptions } from '../messaging.js'
import type { AnyTopic } from '../messenger.js'
import type { Reach } from '../peers/local-reachability.js'
import { type Attempt, requestFailed } from './attempts.js'
import { OwnZoneFirst } from './own-zone.js'
import { RetryBudget } from './retry-budget.js'
import { retryRule } from './retry-rules.js'
import type { Routee, RoutingStrategy } from './routee.js'
import { type RoutedState, Routees } from './routees.js'
import {
  checkRouterRequest,
  checkRouterSend,
  type ResolvedRouterOptions,
  type RouterRequestOptions,
  type RouterSendOptions,
  timeoutCheck,
} from './router-options.js'
import { routingStrategy } from './strategy.js'

/** All monotonic. */
export interface RouterCounters {
  readonly requests: number
  readonly sends: number
  /** Attempts after the first. */
  readonly retries: number
  /** Retries that were not made for want of budget. */
  readonly retriesOverBudget: number
  /** Requests and sends that found nobody to go to. */
  readonly withoutMember: number
}

export interface Router {
  readonly role: string
  /** Sends a value of a `message()` type to a member of the role. */
  send<Given>(type: Sendable<Given>, value: Fixed<Given>, options?: RouterSendOptions): boolean
  /**
   * Sends to a member of the role, see `Messaging.send`. Unless a key decides, another member is taken where an outbox is full. Throws
   * `ERR_SKEIN_UNREACHABLE` when there is nobody to send to, with the reasons; then nothing was queued.
   */
  send(topic: string, bytes: Payload, options?: RouterSendOptions): boolean
  /** Asks a member of the role with a value of a `message()` type; tried again as for bytes. */
  request<Given, Out>(
    type: Sendable<Given, Out>,
    value: Fixed<Given>,
    options?: RouterRequestOptions,
  ): Promise<Out>
  /**
   * Asks a member of the role, see `Messaging.request`. Tried again elsewhere after `ERR_SKEIN_OUTBOX_FULL`, `_BUSY`, `_NO_HANDLER`,
   * `_NOT_MEMBER` and where nothing of it had left this node, and if it is `idempotent` after `_UNREACHABLE`, `_QUARANTINED`, `_TIMEOUT` of an attempt and `_CLOSED`.
   * Later attempts read `bytes` again: they must stay as they are until the promise has settled.
   */
  request(topic: string, bytes: Payload, options?: RouterRequestOptions): Promise<Uint8Array>
  /** Whom it would choose from now, ordered by address. */
  members(): readonly Member[]
  counters(): RouterCounters
  /** Takes nothing more: `ERR_SKEIN_CLOSED`. Requests under way end with the attempt they are at. Idempotent. */
  close(): void
}

/** The world as a router needs it. */
export interface RouterPorts {
  /** The same object until something changes. */
  state(): RoutedState
  /** Monotonic milliseconds. */
  nowMs(): number
  /** In [0, 1). */
  random(): number
  readonly messaging: Pick<ByteMessaging<Member>, 'send' | 'request'>
  readonly reach?: Reach | undefined
  /** Where a request says nothing. */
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
  // Zones of another centre are far away, whatever their names.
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

  request<Out>(topic: AnyTopic, value: unknown, options: RouterRequestOptions = {}): Promise<Out> {
    if (typeof topic === 'string') return this.#request(topic, value, options) as Promise<Out>
    return askTyped(topic, value, (name, bytes) => this.#request(name, bytes, options)) as Promise<Out>
  }

  #send(topic: string, bytes: Uint8Array, options: RouterSendOptions): boolean {
    this.#refuseIfClosed(topic)
    checkRouterSend(options, topic)
    this.#counters.sends += 1
    const { lane, headers } = options
    const sendOptions: SendOptions = { ...(lane && { lane }), ...(headers !== undefined && { headers }) }
    const failed: Attempt[] = []
    let routee = this.#choose(options.key, topic)
    for (;;) {
      const { member } = routee
      try {
        return this.#ports.messaging.send(member, topic, bytes, sendOptions)
      } catch (error) {
        const attempt = { routee, member, error }
        failed.push(attempt)
        this.#note(attempt)
        const next = this.#afterSend(failed)
        if (next === undefined) throw error
        routee = next
      }
    }
  }

  async #request(topic: string, payload: unknown, options: RouterRequestOptions): Promise<Uint8Array> {
    this.#refuseIfClosed(topic)
    checkRouterRequest(options, topic)
    const bytes = bytesFor(topic, payload)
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
        return await this.#ports.messaging.request(member, topic, bytes, attemptOptions(options, attemptMs))
      } catch (error) {
        const attempt = { routee, member, error }
        failed.push(attempt)
        this.#note(attempt)
      } finally {
        routee.inFlight -= 1
      }
      remainingMs = Math.floor(startedMs + timeoutMs - this.#ports.nowMs())
      const next = remainingMs < 1 ? undefined : this.#afterRequest(failed, options)
      if (next === undefined) throw requestFailed(topic, this.role, failed)
      routee = next
    }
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

  /** What a key decides is not moved by what only this router has met with, for as long as there is any way to its member. */
  #pool(): readonly Routee[] {
    const state = this.#ports.state()
    return this.#strategy.keyed ? this.#routees.inReach(state) : this.#routees.preferred(state, this.#nowMs)
  }

  #choose(key: string | undefined, topic: string): Routee {
    if (this.#strategy.keyed && typeof key !== 'string') {
      throw new InvalidOptionError('key', key, `a text: the strategy ${this.#options.strategy} chooses by it`)
    }
    const pool = this.#pool()
    if (pool.length > 0) return this.#strategy.choose(pool, key ?? '')
    this.#counters.withoutMember += 1
    const { dataCenter } = this.#options
    const where = dataCenter === undefined ? '' : ` in data centre ${dataCenter}`
    const why = this.#routees.why(this.#ports.state())
    const error = new SkeinError(
      'ERR_SKEIN_UNREACHABLE',
      `${JSON.stringify(topic)}: nobody with the role ${JSON.stringify(this.role)}${where} can be sent to: ${why}. Nothing was sent; try again when one is up and reachable`,
      { retryable: true },
    )
    throw about(error, undefined, topic, false)
  }

  /**
   * Remembers that a member cannot be sent to, so that the next message does not run into the same wall. What it was asked before
   * the cluster's latest news of it says nothing any more.
   */
  #note({ routee, member, error }: Attempt): void {
    const code = isSkeinError(error) ? error.code : undefined
    if (code === 'ERR_SKEIN_QUARANTINED') {
      this.#routees.lose(routee)
    } else if (code === 'ERR_SKEIN_UNREACHABLE' || code === 'ERR_SKEIN_OUTBOX_FULL') {
      if (routee.member !== member) return
      this.#routees.setAside(routee, this.#ports.nowMs() + this.#options.setAsideMs)
    }
  }

  /** Whom a message goes to after failed attempts: nothing was queued anywhere, so this repeats nothing. */
  #afterSend(failed: readonly Attempt[]): Routee | undefined {
    const rule = retryRule(failed.at(-1)!.error)
    if (rule === undefined || rule.maybeHandled || this.#strategy.keyed) return undefined
    if (failed.length >= this.#options.attemptsMax) return undefined
    return this.#another(failed, '')
  }

  /** Whom a request goes to after failed attempts; undefined when it has failed for good. The budget is asked last: it is spent by asking. */
  #afterRequest(failed: readonly Attempt[], options: RouterRequestOptions): Routee | undefined {
    const rule = retryRule(failed.at(-1)!.error)
    if (rule === undefined || (rule.maybeHandled && options.idempotent !== true)) return undefined
    if (this.#closed || options.signal?.aborted === true || failed.length >= this.#options.attemptsMax) {
      return undefined
    }
    const next = this.#another(failed, options.key ?? '')
    if (next === undefined) return undefined
    if (!this.#budget.withdraw(this.#ports.nowMs())) {
      this.#counters.retriesOverBudget += 1
      return undefined
    }
    this.#counters.retries += 1
    return next
  }

  /** First those that have not failed, then those that may do better now, the last one that failed only when alone. */
  #another(failed: readonly Attempt[], key: string): Routee | undefined {
    const pool = this.#pool()
    const isUntried = (routee: Routee) => failed.every((attempt) => attempt.routee !== routee)
    const near = pool.filter(isUntried)
    const untried = near.length > 0 ? near : this.#routees.distant(this.#ports.state()).filter(isUntried)
    if (untried.length > 0) return this.#strategy.choose(untried, key)
    const again = pool.filter((routee) =>
      failed.every((attempt) => attempt.routee !== routee || retryRule(attempt.error)?.sameMember === true),
    )
    const last = failed.at(-1)!.routee
    const others = again.filter((routee) => routee !== last)
    const rest = others.length > 0 ? others : again
    return rest.length > 0 ? this.#strategy.choose(rest, key) : undefined
  }

  #refuseIfClosed(topic: string): void {
    if (!this.#closed) return
    const why = `the router of role ${JSON.stringify(this.role)} is closed; nothing was sent`
    throw about(new SkeinError('ERR_SKEIN_CLOSED', why), undefined, topic, false)
  }
}

/** Only what messaging knows. */
function attemptOptions({ lane, signal, headers }: RouterRequestOptions, timeoutMs: number): RequestOptions {
  if (lane === undefined && signal === undefined && headers === undefined) return { timeoutMs }
  return {
    timeoutMs,
    ...(lane === undefined ? undefined : { lane }),
    ...(signal === undefined ? undefined : { signal }),
    ...(headers === undefined ? undefined : { headers }),
  }
}
