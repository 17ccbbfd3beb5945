/** The attempts of one routed request, from the choice of its first member to its outcome. */

import { currentContext, type SavedContext } from '../../base/platform/async-context.js'
import type { Handled } from '../../membership/model/handled.js'
import type { Member } from '../../membership/model/model.js'
import type { Payload } from '../bytes.js'
import { checkAnswer, type MessageType } from '../codecs/message-type.js'
import { parseAnswer, parseValue } from '../codecs/value.js'
import { WRITTEN } from '../requests/outbound-requests.js'
import type { RequestObserver } from '../requests/request-table.js'
import { requestChannel } from '../requests/request-tracing.js'
import type { RequestOptions } from '../types.js'
import { type Attempt, requestFailed } from './attempts.js'
import type { Tally } from './outliers.js'
import {
  failWithoutMember,
  mayRetry,
  newerList,
  nextForRequest,
  type Routing,
  recordFailure,
  startsOver,
} from './retries.js'
import type { Routee, StraightLink } from './routee.js'
import type { RouterRequestOptions } from './router-options.js'
import { type Outcome, outcomeOf, type TypeHealth } from './type-health.js'

/** A call of a framework that sends all its message types on one topic, and reports errors in its responses. */
export interface FrameworkCall<Out> {
  /** The name under which the router learns. */
  readonly type: string
  /** Decodes a response. Throws the `SkeinError` that corresponds to an error in it. */
  read(response: Uint8Array): Out
}

export class RoutedRequest implements RequestObserver {
  // Speed: initializers of fields would run as a further function.
  declare private readonly routing: Routing
  declare private readonly topic: string
  declare private readonly type: MessageType | undefined
  declare private readonly payload: Payload
  declare private readonly options: RouterRequestOptions
  declare private readonly endMs: number
  /** `start` sets the fields from here on. */
  declare private key: string | undefined
  declare private health: TypeHealth
  /** The caller's async context, if no `await` preserves it. */
  declare private context: SavedContext | undefined
  /** The current attempt. */
  declare private routee: Routee
  declare private member: Member
  declare private sentMs: number
  declare private attemptMs: number
  declare private tally: Tally | undefined

  constructor(
    routing: Routing,
    topic: string,
    type: MessageType | undefined,
    payload: Payload,
    options: RouterRequestOptions,
    endMs: number,
  ) {
    this.routing = routing
    this.topic = topic
    this.type = type
    this.payload = payload
    this.options = options
    this.endMs = endMs
  }

  /** Chooses the first member and sends the request. Throws if no member is eligible. */
  start(key: string | undefined, call: FrameworkCall<unknown> | undefined, nowMs: number): Promise<unknown> {
    const { routing, topic, options } = this
    const { pool, chooser, warm } = routing
    const health = pool.requests.use(call?.type ?? topic, nowMs)
    health.advance(nowMs)
    let routee = chooser.first(key, health, nowMs) ?? failWithoutMember(routing, topic)
    if (warm !== undefined && pool.routees.size > warm.perPool && key === undefined)
      routee = chooser.connectedOr(routee, health, warm)
    const { attemptTimeoutMs } = options
    const remainingMs = Math.max(1, Math.round(this.endMs - nowMs))
    const attemptMs = attemptTimeoutMs === undefined ? remainingMs : Math.min(attemptTimeoutMs, remainingMs)
    const link = call === undefined ? straightLinkOf(routing, routee, this.type) : undefined
    const isWritten = link?.requests.tryWriteStraight(topic, this.payload, options, attemptMs) === true
    routing.budget.deposit(nowMs)
    this.key = key
    this.health = health
    this.context = undefined
    this.routee = routee
    this.member = routee.member
    this.sentMs = nowMs
    this.attemptMs = attemptMs
    this.tally = undefined
    if (link !== undefined) return this.completeStraight(link, isWritten)
    return this.run(call && ((bytes) => call.read(bytes)))
  }

  /**
   * Completes the first attempt on the straight path, and returns the caller's promise. If nothing else must see the
   * response, that is the promise of the link's request. Only a failure or an async schema starts the loop of attempts.
   */
  completeStraight({ requests }: StraightLink, isWritten: boolean): Promise<unknown> {
    const { topic, type, options, attemptMs } = this
    const bytes = isWritten ? WRITTEN : this.payload
    const isPlain = type === undefined || type.output.isPlainJson === true
    const observer = isPlain ? this : undefined
    if (observer !== undefined) this.context = currentContext()
    const parse = type && (isPlain ? parseValue : parseAnswer)
    this.begin()
    const response = requests.register(topic, bytes, options, attemptMs, parse, observer)
    if (observer !== undefined) return response
    // A schema must run in the caller's async context.
    return response.then(
      (value) => this.accept(value),
      () => this.run(undefined, response),
    )
  }

  private accept(response: unknown): unknown {
    try {
      const value = this.type === undefined ? response : checkAnswer(this.type, response)
      if (value instanceof Promise) return this.run(undefined, value)
      this.end('success')
      return value
    } catch (error) {
      return this.run(undefined, Promise.reject(error))
    }
  }

  onSuccess(nowMs: number | undefined): void {
    this.end('success', nowMs)
  }

  onFailure(error: unknown): Promise<unknown> {
    // The failure arrives in the context of whatever caused it, for example another caller's `abort()`.
    return this.context!.runInAsyncScope(() => this.run(undefined, Promise.reject(error)))
  }

  /**
   * Makes attempts until one succeeds or no retry is allowed. `read` decodes each response. `sent` is a first
   * attempt that is under way.
   */
  async run(read: ((response: never) => unknown) | undefined, sent?: Promise<unknown>): Promise<unknown> {
    const { routing, options, health, endMs } = this
    const { gate } = routing
    const failed: Attempt[] = []
    for (;;) {
      let outcome: Outcome = 'success'
      let nowMs: number
      try {
        const response = await (sent === undefined || failed.length > 0 ? this.send() : sent)
        const value = read === undefined ? response : read(response as never)
        return value instanceof Promise ? await value : value
      } catch (error) {
        outcome = outcomeOf(error)
        failed.push({ routee: this.routee, member: this.member, error })
        recordFailure(routing, failed.at(-1)!)
      } finally {
        nowMs = this.end(outcome)
      }
      const listed = newerList(routing, failed, endMs, options.signal)
      if (listed !== undefined) nowMs = await listed.then(() => routing.ports.nowMs())
      const isNew = startsOver(routing, failed.at(-1)!.error)
      if (isNew || (gate?.isPending === true && mayRetry(routing, failed, options, health)))
        nowMs = await gate!.held.retry(endMs, options.signal)
      const remainingMs = Math.floor(endMs - nowMs)
      const next = remainingMs < 1 ? undefined : this.next(failed, isNew)
      if (next === undefined) throw requestFailed(this.topic, routing.options.role, failed)
      routing.counters.retries += 1
      this.aim(next, nowMs, remainingMs)
    }
  }

  private next(failed: readonly Attempt[], isNew: boolean): Routee | undefined {
    const { routing, options, key, health } = this
    if (!isNew) return nextForRequest(routing, failed, options, key, health)
    return options.signal?.aborted === true ? undefined : routing.chooser.first(key, health)
  }

  private aim(routee: Routee, nowMs: number, remainingMs: number): void {
    const { attemptTimeoutMs = remainingMs } = this.options
    this.routee = routee
    this.member = routee.member
    this.sentMs = nowMs
    this.attemptMs = Math.min(attemptTimeoutMs, remainingMs)
    this.tally = undefined
  }

  private send(): Promise<unknown> {
    const { topic, type, payload } = this
    this.begin()
    const link = this.routing.ports.linkTo(this.member, topic)
    if (link.requests !== undefined) this.routee.link = link as StraightLink
    const options = attemptOptions(this.options, this.attemptMs)
    return type === undefined
      ? link.request(topic, payload, options)
      : link.requestValue(type, payload, options)
  }

  private begin(): void {
    this.routee.inFlight += 1
    // The failures of a keyed call may be those of its key, so they do not count against the member.
    if (this.key === undefined) this.tally = this.health.begin(this.routee, this.sentMs)
  }

  /** Returns the time. After a success that nobody records, it does not read the clock. */
  private end(outcome: Outcome, givenMs?: number): number {
    const { routee, tally, health, sentMs } = this
    const { ports } = this.routing
    const link = ports.meter.isOn
      ? (routee.link ?? ports.endpoint().plane.get(this.member.uid)?.client)
      : undefined
    let nowMs = sentMs
    if (link !== undefined) {
      nowMs = link.endpoint.plane.writes.nowMs()
      link.measured ??= { calls: 0, errors: 0, totalMs: 0 }
      const { measured } = link
      measured.calls += 1
      measured.totalMs += nowMs - sentMs
      if (outcome !== 'success') measured.errors += 1
    } else if (tally !== undefined || outcome !== 'success') nowMs = givenMs ?? ports.nowMs()
    routee.inFlight -= 1
    if (tally !== undefined) health.end(tally, outcome, sentMs, this.attemptMs, nowMs)
    health.note(routee, outcome, sentMs, nowMs)
    return nowMs
  }
}

/** The router's guard of the straight path. Returns the member's link if the request can go to it as it is. */
function straightLinkOf(
  { ports }: Routing,
  { link }: Routee,
  type: MessageType | undefined,
): StraightLink | undefined {
  const lane = link?.association.ordinary
  if (
    lane?.socket === undefined ||
    !lane.isStraight ||
    (type !== undefined && type.output.check === undefined)
  )
    return undefined
  // Interceptors and tracers see the response as bytes.
  if (link!.endpoint.topics.interceptors.isOn || requestChannel.hasSubscribers) return undefined
  return ports.isSettled?.() === false ? undefined : link
}

/** Strips the options that only the router understands. */
function attemptOptions(
  { lane, signal, headers }: Handled<RequestOptions, 'lane' | 'signal' | 'headers' | 'timeoutMs' | 'parent'>,
  timeoutMs: number,
): RequestOptions {
  if (lane === undefined && signal === undefined && headers === undefined) return { timeoutMs }
  const options: { -readonly [Name in keyof RequestOptions]: RequestOptions[Name] } = { timeoutMs }
  if (lane !== undefined) options.lane = lane
  if (signal !== undefined) options.signal = signal
  if (headers !== undefined) options.headers = headers
  return options
}
