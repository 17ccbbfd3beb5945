/** Sends messages to units on any node. It performs the I/O that `MessageBuffer` decides on. */

import { AsyncResource } from 'node:async_hooks'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import type { Uid } from '../../../core/model/address.js'
import type { ClusterState } from '../../../core/model/model.js'
import { isSkeinError } from '../../../errors.js'
import { bytesOfText, isBytes, type Payload } from '../../../messaging/bytes.js'
import {
  type AnyMessageType,
  askTyped,
  type Fixed,
  type Sendable,
  typeOf,
} from '../../../messaging/codecs/message-type.js'
import { about } from '../../../messaging/failures.js'
import { checkHeaders, encodeHeaders, type MessageHeaders } from '../../../messaging/headers.js'
import type { DeadLetter, RequestOptions, Sender } from '../../../messaging/messaging.js'
import { retryRule } from '../../../messaging/routing/retry-rules.js'
import { timeoutCheck } from '../../../messaging/routing/router-options.js'
import { abortSignal, flag, text } from '../../../options/checks.js'
import { namesOf, Reader } from '../../../options/reader.js'
import { forgetAbort, whenAborted } from '../../../options/signals.js'
import { OneTimer } from '../../../time/clock.js'
import type { Directory } from '../../directory/directory.js'
import { framed } from '../../topics/framed.js'
import { SERVICE_LIMITS } from '../../topics/limits.js'
import { type Addressee, pathOf, textOfAddressee, topicOf } from '../unit-names.js'
import { aborted, broken, bufferFull, closed, expired, named, refusalOf, verdictOf } from './errors.js'
import { failureOf } from './failures.js'
import { locate, ownerOf, UNIT_PREFIX } from './locate.js'
import { type BufferEffect, type BufferInput, MessageBuffer } from './message-buffer.js'
import { entityHead, typeHead, UNIT_TOPIC, undelivered, unitHead } from './protocol.js'

export interface UnitSendOptions {
  /** The time until the response, including buffering, in milliseconds. Default: 60,000. */
  readonly timeoutMs?: number | undefined
  /** Allows a resend after a failure in which the message may have been handled. Default: false. */
  readonly idempotent?: boolean | undefined
  /** String headers for `context.headers` and interceptors, at most 8 KiB. */
  readonly headers?: MessageHeaders | undefined
}

export interface UnitRequestOptions extends UnitSendOptions {
  /** Cancels the request with `ERR_SKEIN_ABORTED`. */
  readonly signal?: AbortSignal | undefined
}

/**
 * A proxy for a named unit. It buffers messages while the unit is unavailable, and follows it when it moves.
 */
export interface Unit {
  readonly name: string
  /**
   * Sends a typed request to a unit that uses `dispatch`, and resolves with the decoded response. Rejects
   * like the overload for bytes, or with `ERR_SKEIN_INVALID_MESSAGE`.
   */
  request<Given, Out>(
    type: Sendable<Given, Out>,
    value: Fixed<Given>,
    options?: UnitRequestOptions,
  ): Promise<Out>
  /** Sends a typed request whose input is `void`. */
  request<Out>(type: Sendable<void, Out>): Promise<Out>
  /**
   * Sends a request and resolves with the response. `error.maybeHandled` says whether a failed request may
   * have been handled. Rejects with:
   * - `ERR_SKEIN_OUTBOX_FULL` at once, if the buffer is full;
   * - `_UNREACHABLE` at the deadline if it was not handled, or `_TIMEOUT` if it may have been;
   * - `_UNREACHABLE` or `_QUARANTINED` if the connection fails in flight, unless it is `idempotent`;
   * - `_REMOTE_ERROR` if the handler throws, or the unit keeps failing until the deadline;
   * - `_BUSY`, `_FRAME_TOO_LARGE`, `_ABORTED` or `_CLOSED`.
   */
  request(bytes: Payload, options?: UnitRequestOptions): Promise<Uint8Array>
  /**
   * Sends a typed one-way message. Throws like the overload for bytes. An invalid one becomes a dead letter.
   */
  send<Given>(type: Sendable<Given>, value: Fixed<Given>, options?: UnitSendOptions): void
  /** Sends a typed one-way message whose input is `void`. */
  send(type: Sendable<void>): void
  /**
   * Sends a one-way message. A `deadLetter` event reports a failed delivery. Throws `ERR_SKEIN_OUTBOX_FULL`
   * or `_CLOSED` if the message is not accepted.
   */
  send(bytes: Payload, options?: UnitSendOptions): void
}

type Outcome = { readonly answer: Uint8Array } | { readonly error: unknown; readonly maybeHandled: boolean }

/** A unit or entity, with the encoded prefix of its messages. */
interface Recipient extends Addressee {
  readonly head: Uint8Array
  /** The topic of a `message()` type. `head` ends with it. */
  readonly topic?: string
}

/** A message that is not settled yet. */
interface PendingMessage {
  readonly to: Recipient
  readonly frame: Uint8Array
  readonly headers: MessageHeaders | undefined
  readonly signal: AbortSignal | undefined
  readonly giveUp: () => void
  readonly settle: (outcome: Outcome) => void
  /** The receiver of the last attempt. */
  sentTo: Uid | undefined
  /** The caller's async context, captured if the message is buffered, so that interceptors see its trace. */
  scope: AsyncResource | undefined
  /** The error of the last attempt. */
  fault: unknown
  /** True once the message is sent, unless every attempt was declined. */
  maybeHandled: boolean
}

const unitName = text(SERVICE_LIMITS.nameBytesMax)

const KNOWN = namesOf<UnitRequestOptions>({ timeoutMs: true, idempotent: true, signal: true, headers: true })

const NO_OPTIONS: UnitRequestOptions = {}
const DEFAULTS = {
  timeoutMs: SERVICE_LIMITS.unitTimeoutMs,
  idempotent: false,
  signal: undefined,
  headers: undefined,
}

function readOptions(options: UnitRequestOptions) {
  if (options === NO_OPTIONS) return DEFAULTS
  const reader = new Reader(options, '', KNOWN, new Map())
  return {
    timeoutMs: reader.optional('timeoutMs', timeoutCheck, SERVICE_LIMITS.unitTimeoutMs),
    idempotent: reader.optional('idempotent', flag, false),
    signal: reader.optional('signal', abortSignal, undefined),
    // Copy the headers, because they may be sent later.
    headers: reader.optional('headers', (given) => ({ ...checkHeaders(given) }), undefined),
  }
}

/** Selects the overload. Any other value is validated as a payload. */
function isType(first: unknown): first is AnyMessageType {
  return typeof first === 'object' && first !== null && 'topic' in first
}

function typed(to: Recipient, topic: string): Recipient {
  return { ...to, topic, head: framed(to.head, typeHead(topic)) }
}

const SCOPE = 'skein.unit'

/** Events that can change whether an owner is available. */
const MOVES = [
  'memberJoined',
  'memberDowned',
  'memberRemoved',
  'unreachable',
  'reachable',
  'stalled',
  'recovered',
  'rejoining',
  'rejoined',
] as const

/** The part of a member that sending needs. A client supplies it too. */
export interface ProxyRuntime extends Pick<ServiceRuntime, 'clock' | 'logger'> {
  /** A client has no shutdown sequence. */
  readonly shutdown?: ServiceRuntime['shutdown']
  readonly cluster: {
    readonly state: Pick<ClusterState, 'members'>
    request(
      to: { readonly uid: Uid },
      topic: string,
      bytes: Uint8Array,
      options: RequestOptions,
    ): Promise<Uint8Array>
    on(type: (typeof MOVES)[number] | 'closed', listener: () => void): unknown
  }
  publish(letter: DeadLetter): void
  /** Called while messages wait for the owner of their unit. */
  onWaiting?(): void
}

export class UnitMessages {
  readonly #runtime: ProxyRuntime
  readonly #directory: Pick<Directory, 'get' | 'onChange'>
  /** One-way messages that are not settled yet. A leaving node waits for them. */
  #unsettledSends = 0
  #onSendsSettled: (() => void) | undefined
  readonly #buffer = new MessageBuffer()
  readonly #timer: OneTimer
  readonly #pending = new Map<number, PendingMessage>()
  #lastId = 0
  #isOver = false

  constructor(
    runtime: ProxyRuntime,
    directory: Pick<Directory, 'get' | 'onChange'>,
    /** Why units wait for a quorum, if they do. */
    private readonly waitText?: () => string | undefined,
  ) {
    this.#runtime = runtime
    this.#directory = directory
    this.#timer = new OneTimer(runtime.clock, () => this.#run([]))
    directory.onChange(({ key }) => {
      if (this.#buffer.size > 0 && key.startsWith(UNIT_PREFIX)) this.#move([key.slice(UNIT_PREFIX.length)])
    })
    const moveAll = () => {
      if (this.#buffer.size > 0) this.#move([...this.#buffer.units()])
    }
    for (const type of MOVES) runtime.cluster.on(type, moveAll)
    // Use the event: the `closed` promise waits for units, which may be waiting for a response.
    runtime.cluster.on('closed', () => this.#end())
    runtime.shutdown?.add('finishLocalWork', () => this.#sendsSettled())
  }

  /** Some messages are buffered here, rather than in flight. */
  get hasWaiting(): boolean {
    return !this.#isOver && this.#buffer.nextDeadline() !== undefined
  }

  #sendsSettled(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#unsettledSends === 0) resolve()
      else this.#onSendsSettled = resolve
    })
  }

  unit(name: string): Unit {
    unitName(name, 'name')
    return this.#peer(name, { unit: name, head: unitHead(name) })
  }

  /** Returns the proxy for one entity of a shard. */
  entity(shard: string, id: string): Unit {
    const head = framed(unitHead(shard), entityHead(id))
    return this.#peer(id, { unit: shard, entity: id, head })
  }

  #peer(name: string, to: Recipient): Unit {
    const request = (first: unknown, second?: unknown, options?: UnitRequestOptions) =>
      isType(first)
        ? askTyped(first, second, (topic, bytes) => this.#request(typed(to, topic), bytes, options))
        : this.#request(to, first, second as UnitRequestOptions | undefined)
    const send = (first: unknown, second?: unknown, options?: UnitSendOptions) => {
      if (!isType(first)) return this.#send(to, first, second as UnitSendOptions | undefined)
      const { topic, input } = typeOf(first)
      this.#send(typed(to, topic), input.encode(second), options)
    }
    return { name, request: request as Unit['request'], send }
  }

  async #request(to: Recipient, payload: unknown, options = NO_OPTIONS): Promise<Uint8Array> {
    const outcome = await new Promise<Outcome>((settle) => this.#take(to, payload, options, settle))
    if ('answer' in outcome) return outcome.answer
    throw outcome.error
  }

  /** Throws synchronous failures, and reports later ones as dead letters. */
  #send(to: Recipient, payload: unknown, options: UnitSendOptions = NO_OPTIONS): void {
    let isTaken = false
    let refusal: Outcome | undefined
    const bytes = this.#take(to, payload, options, (outcome) => {
      if (isTaken && --this.#unsettledSends === 0) this.#onSendsSettled?.()
      if (!isTaken) refusal = outcome
      else if ('error' in outcome) this.#reportDeadLetter(to, bytes, outcome.error, outcome.maybeHandled)
    })
    isTaken = true
    if (refusal === undefined) this.#unsettledSends += 1
    if (refusal !== undefined && 'error' in refusal) throw refusal.error
  }

  /** Returns the length of the payload. */
  #take(
    to: Recipient,
    payload: unknown,
    options: UnitRequestOptions,
    settle: PendingMessage['settle'],
  ): number {
    try {
      const bytes = isBytes(payload) ? payload : bytesOfText(payload, `the message to ${textOfAddressee(to)}`)
      this.#handOver(to, bytes, options, settle)
      return bytes.length
    } catch (error) {
      throw about(error, undefined, to.topic ?? topicOf(to), false)
    }
  }

  #handOver(
    to: Recipient,
    bytes: Uint8Array,
    options: UnitRequestOptions,
    settle: PendingMessage['settle'],
  ): void {
    const { unit, entity, head } = to
    const { timeoutMs, idempotent, signal, headers } = readOptions(options)
    const headersBytes = encodeHeaders(headers)?.length ?? 0
    if (this.#isOver) throw closed(to, false)
    if (signal?.aborted === true) throw aborted(to, false)
    this.#lastId += 1
    const id = this.#lastId
    const giveUp = () => {
      this.#fail(id, (to, { maybeHandled }) => aborted(to, maybeHandled))
      this.#run([{ type: 'givenUp', id }])
    }
    whenAborted(signal, giveUp)
    const frame = framed(head, bytes)
    const pending: PendingMessage = {
      to,
      frame,
      headers,
      signal,
      giveUp,
      settle,
      sentTo: undefined,
      scope: undefined,
      fault: undefined,
      maybeHandled: false,
    }
    this.#pending.set(id, pending)
    const deadlineMs = this.#runtime.clock.nowMs() + timeoutMs
    const message = { id, unit, entity, bytes: frame.length + headersBytes, deadlineMs, idempotent }
    this.#run([{ type: 'handedOver', message, place: this.#placeOf(unit) }])
    if (pending.sentTo === undefined) pending.scope = new AsyncResource(SCOPE)
  }

  #placeOf(unit: string) {
    return locate(this.#directory.get(UNIT_PREFIX + unit), this.#runtime.cluster.state)
  }

  #ownerOf(unit: string) {
    return ownerOf(this.#directory.get(UNIT_PREFIX + unit))
  }

  #move(units: readonly string[]): void {
    this.#run(units.map((unit) => ({ type: 'moved', unit, place: this.#placeOf(unit) })))
  }

  #run(inputs: readonly BufferInput[]): void {
    if (this.#isOver) return
    for (const effect of this.#buffer.handle(inputs, this.#runtime.clock.nowMs())) this.#apply(effect)
    this.#timer.arm(this.#buffer.nextDeadline())
    if (this.hasWaiting) this.#runtime.onWaiting?.()
  }

  #apply(effect: BufferEffect): void {
    const { id } = effect
    switch (effect.type) {
      case 'send': {
        const scope = this.#pending.get(id)?.scope
        if (scope === undefined) void this.#transmit(id, effect.uid, effect.timeoutMs)
        else void scope.runInAsyncScope(this.#transmit, this, id, effect.uid, effect.timeoutMs)
        return
      }
      case 'full':
        return this.#fail(id, (to) => bufferFull(to, effect.of))
      case 'broken':
        return this.#fail(id, (to, { fault }) => broken(to, fault))
      case 'expired':
        return this.#fail(id, (to, { fault, maybeHandled }) => {
          const failure = failureOf(this.#directory, this.#runtime.cluster.state.members, to.unit)
          const owner = this.#ownerOf(to.unit)?.nodeId ?? ''
          return expired(
            to,
            { what: effect.obstacle, owner, why: refusalOf(fault), wait: this.waitText?.(), failure },
            maybeHandled,
          )
        })
    }
  }

  async #transmit(id: number, uid: Uid, timeoutMs: number): Promise<void> {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    const { frame, headers, signal, maybeHandled } = pending
    pending.sentTo = uid
    pending.maybeHandled = true
    try {
      const options = { timeoutMs, signal, headers }
      const answer = await this.#runtime.cluster.request({ uid }, UNIT_TOPIC, frame, options)
      this.#settle(id, { answer })
      this.#run([{ type: 'answered', id }])
    } catch (error) {
      pending.fault = error
      const type = verdictOf(error)
      if (type === 'refused') pending.maybeHandled = maybeHandled
      if (type === 'answered') {
        const said = isSkeinError(error) ? error.maybeHandled : undefined
        pending.maybeHandled = maybeHandled || (said ?? retryRule(error)?.maybeHandled ?? true)
        this.#fail(id, (to) => named(to, error))
      } else pending.scope ??= new AsyncResource(SCOPE)
      this.#run([{ type, id }])
    }
  }

  #fail(id: number, errorOf: (to: Addressee, pending: PendingMessage) => unknown): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    const { to, maybeHandled } = pending
    const error = about(errorOf(to, pending), this.#peerOf(pending), to.topic ?? topicOf(to), maybeHandled)
    this.#settle(id, { error, maybeHandled })
  }

  /** The receiver of the last attempt, or else the known owner. */
  #peerOf({ to, sentTo, fault }: PendingMessage): Sender | undefined {
    const uid = sentTo ?? this.#ownerOf(to.unit)?.uid
    const member = this.#runtime.cluster.state.members.find((one) => one.uid === uid)
    if (member === undefined) return isSkeinError(fault) ? fault.peer : undefined
    return { uid: member.uid, nodeId: member.nodeId, address: member.address }
  }

  /** Settles a message. Later outcomes are ignored. */
  #settle(id: number, outcome: Outcome): void {
    const pending = this.#pending.get(id)
    if (pending === undefined) return
    this.#pending.delete(id)
    forgetAbort(pending.signal, pending.giveUp)
    pending.settle(outcome)
  }

  #reportDeadLetter(to: Addressee, bytes: number, error: unknown, maybeDelivered: boolean): void {
    const owner = this.#ownerOf(to.unit)
    const member = this.#runtime.cluster.state.members.find(({ uid }) => uid === owner?.uid)
    const letter = undelivered(to, bytes, error, maybeDelivered, member ?? owner)
    if (letter === undefined) return
    if (this.#isOver)
      this.#runtime.logger.warn({ unit: pathOf(to), err: error }, 'a message to a unit was not delivered')
    else this.#runtime.publish(letter)
  }

  /** Fails all pending messages with `ERR_SKEIN_CLOSED`. */
  #end(): void {
    this.#isOver = true
    this.#timer.arm(undefined)
    for (const id of [...this.#pending.keys()])
      this.#fail(id, (to, { maybeHandled }) => closed(to, maybeHandled))
  }
}
