/**
 * Sends messages to units on any node, for members and clients. It performs the I/O that `MessageBuffer`
 * decides on. As an optimisation, a message that need not wait is sent *direct*, bypassing the buffer. The
 * buffer adopts all direct messages once a message must wait or be retried, or an owner may have changed.
 */

import { AsyncResource } from 'node:async_hooks'
import type { Uid } from '../../../base/address.js'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { flag, text } from '../../../base/options/checks.js'
import { namesOf, Reader } from '../../../base/options/reader.js'
import { forgetAbort, whenAborted } from '../../../base/options/signals.js'
import { contextNeutral } from '../../../base/platform/async-context.js'
import { OneTimer } from '../../../base/time/clock.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { ClusterState } from '../../../membership/model/model.js'
import { bytesOfText, isBytes, type Payload } from '../../../messaging/bytes.js'
import { checkCallValues, type InternalRequestOptions, IS_ONE_WAY } from '../../../messaging/call-options.js'
import {
  type AnyMessageType,
  type Fixed,
  type MessageType,
  readAnswer,
  type Sendable,
  typeOf,
} from '../../../messaging/codecs/message-type.js'
import { payloadOf } from '../../../messaging/codecs/shape.js'
import { lossLogger } from '../../../messaging/dead-letter-warnings.js'
import { about, UnsentError } from '../../../messaging/failures.js'
import { checkHeaders, type MessageHeaders, stringifyHeaders } from '../../../messaging/headers.js'
import { MESSAGING_LIMITS } from '../../../messaging/limits.js'
import type { DeadLetter, ParentContext, Sender } from '../../../messaging/messaging.js'
import { CALL_TRACERS } from '../../../messaging/metering/outgoing-call.js'
import { resolveCall } from '../../../messaging/requests/parent.js'
import { retryRule } from '../../../messaging/routing/retry-rules.js'
import { holdingTurn, requestingTurn, runningTurn, TURNS } from '../../../messaging/turns/running-turn.js'
import type { Directory } from '../../directory/directory.js'
import type { AwaitedKeys } from '../../directory/lookups.js'
import { requestInTurn, sendInTurn } from '../turns/unit-calls.js'
import { type Addressee, pathOf, textOfAddressee, topicOf } from '../unit-names.js'
import { measuredType, unitLabel } from './call-labels.js'
import { DirectMessages } from './direct-messages.js'
import {
  aborted,
  broken,
  bufferFull,
  closed,
  expired,
  failedStepOf,
  type Hindrance,
  named,
  ownerChanged,
  refusalOf,
  verdictOf,
} from './errors.js'
import { failureOf } from './failures.js'
import { DELIVERY_LIMITS } from './limits.js'
import { locate, ownerOf, UNIT_PREFIX } from './locate.js'
import { type BufferEffect, type BufferInput, MessageBuffer } from './message-buffer.js'
import { PendingMessage, Recipient } from './pending-message.js'
import { encodeType, join, UNIT_TOPIC, undelivered } from './protocol.js'
import { Route } from './route.js'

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
  /** The context of the handler that makes this request. The request inherits its deadline and its cancellation. */
  readonly parent?: ParentContext | undefined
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
   * - `_UNREACHABLE` or `_QUARANTINED` if the connection or owner fails in flight, unless it is `idempotent`;
   * - `_REMOTE_ERROR` if the handler throws, or the owner cannot start the recipient or save its state;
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

const unitName = text(DELIVERY_LIMITS.nameBytesMax)

const SEND_OPTIONS = { timeoutMs: true, idempotent: true, headers: true } as const
const SEND_NAMES = namesOf<UnitSendOptions>(SEND_OPTIONS)
const REQUEST_NAMES = namesOf<UnitRequestOptions>({ ...SEND_OPTIONS, signal: true, parent: true })

const NO_OPTIONS: UnitRequestOptions = {}
const DEFAULTS = {
  timeoutMs: DELIVERY_LIMITS.unitTimeoutMs,
  idempotent: false,
  signal: undefined,
  headers: undefined,
}

/** A one-way message outlives its sender's handler, so it inherits nothing. */
function readOptions(
  options: UnitRequestOptions,
  type: MessageType | undefined,
  to: Addressee,
  isOneWay: boolean,
) {
  if (options === NO_OPTIONS && type?.timeoutMs === undefined && type?.idempotent === undefined)
    return DEFAULTS
  const reader = new Reader(options, '', isOneWay ? SEND_NAMES : REQUEST_NAMES)
  checkCallValues(options)
  const { timeoutMs, signal } = resolveCall(options, type ?? topicOf(to))
  return {
    timeoutMs: timeoutMs ?? DELIVERY_LIMITS.unitTimeoutMs,
    idempotent: reader.optional('idempotent', flag, type?.idempotent ?? false),
    signal: isOneWay ? undefined : (signal ?? undefined),
    // Copy the headers, because they may be sent later.
    headers: reader.optional('headers', (given) => ({ ...checkHeaders(given) }), undefined),
  }
}

/** Selects the overload. Any other value is validated as a payload. */
function isType(first: unknown): first is AnyMessageType {
  return typeof first === 'object' && first !== null && 'topic' in first
}

/** The frame does not refer to the caller's memory, so it can be sent later. */
function frameOf(to: Recipient, type: MessageType | undefined, payload: unknown): Payload {
  if (type !== undefined) return join(join(to.head, encodeType(type)), payload as Payload)
  // Speed: a valid payload does not build the text for the error below.
  if (typeof payload === 'string') return join(to.head, Buffer.from(payload))
  return join(
    to.head,
    isBytes(payload) ? payload : bytesOfText(payload, `the message to ${textOfAddressee(to)}`),
  )
}

const SCOPE = 'skein.unit'

/** Events that can change whether an owner is available. */
const AVAILABILITY_EVENTS = [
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
export interface ProxyRuntime extends Pick<ServiceRuntime, 'clock' | 'logger' | 'meter'> {
  /** A client has no shutdown sequence. */
  readonly shutdown?: ServiceRuntime['shutdown']
  readonly cluster: {
    readonly state: Pick<ClusterState, 'members'>
    request(
      to: { readonly uid: Uid },
      topic: string,
      bytes: Payload,
      options: InternalRequestOptions,
    ): Promise<Uint8Array>
    on(type: (typeof AVAILABILITY_EVENTS)[number] | 'closed', listener: () => void): unknown
  }
  publish(letter: DeadLetter): void
}

export interface OwnerDirectory extends Pick<Directory, 'get' | 'onChange'> {
  /** Called while messages wait for the owner of their unit. The local records may be out of date. */
  lookUp?(keys: AwaitedKeys): void
}

export class UnitMessages {
  readonly #runtime: ProxyRuntime
  readonly #directory: OwnerDirectory
  /** One-way messages that are not settled yet. A leaving node waits for them. */
  #unsettledSends = 0
  #onSendsSettled: (() => void) | undefined
  readonly #buffer = new MessageBuffer()
  readonly #timer: OneTimer
  /** The messages that the buffer knows, by id. */
  readonly #pending = new Map<number, PendingMessage>()
  readonly #direct = new DirectMessages<PendingMessage>()
  #lastId = 0
  #isClosed = false

  constructor(
    runtime: ProxyRuntime,
    directory: OwnerDirectory,
    private readonly hindrance?: () => Hindrance,
    /** A message has waited for this unit until its deadline. */
    private readonly onExpired?: (unit: string) => void,
  ) {
    this.#runtime = runtime
    this.#directory = directory
    this.#timer = new OneTimer(runtime.clock, () => this.#stepBuffer([]))
    directory.onChange(
      contextNeutral(({ key }) => {
        if (key.startsWith(UNIT_PREFIX)) this.#refreshLocations([key.slice(UNIT_PREFIX.length)])
      }),
    )
    const moveAll = () => this.#refreshLocations([...this.#buffer.units()])
    for (const type of AVAILABILITY_EVENTS) runtime.cluster.on(type, moveAll)
    // Use the event: the `closed` promise waits for units, which may be waiting for a response.
    runtime.cluster.on('closed', () => this.#end())
    runtime.shutdown?.add('finishLocalWork', () => this.#sendsSettled())
  }

  /** Some messages are buffered here, or in flight to an owner that may be replaced. */
  get hasWaiting(): boolean {
    return !this.#isClosed && this.#buffer.awaitsOwner
  }

  /** D4: fails the messages that wait for an owner, with the error that later ones get. */
  refuseWaiting(why: string): void {
    for (const pending of [...this.#pending.values()]) {
      if (this.#locationOf(pending.to.unit).isOpen) continue
      this.#fail(pending, () => new SkeinError('ERR_SKEIN_INVALID_OPTION', why))
      this.#stepBuffer([{ type: 'givenUp', id: pending.id }])
    }
  }

  #sendsSettled(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#unsettledSends === 0) resolve()
      else this.#onSendsSettled = resolve
    })
  }

  unit(name: string): Unit {
    unitName(name, 'name')
    const route = new Route(name)
    return this.#createProxy(name, new Recipient(name, undefined, route))
  }

  /** Returns a function that creates the proxies for the entities of a shard. */
  shard(unit: string): (id: string) => Unit {
    const route = new Route(unit)
    return (id) => this.#createProxy(id, new Recipient(unit, id, route))
  }

  #createProxy(name: string, to: Recipient): Unit {
    const request = (first: unknown, second?: unknown, options?: UnitRequestOptions) => {
      const { meter } = this.#runtime
      const isMeasured = meter !== undefined && (meter.isOn || CALL_TRACERS.size > 0)
      const type = isMeasured ? measuredType(to, isType(first) ? first.topic : undefined) : undefined
      if (type === undefined) return this.#request(to, first, second, options)
      return meter!.request(type, this.#request.bind(this, to, first, second, options), unitLabel(to.unit))
    }
    const send = (first: unknown, second?: unknown, options?: UnitSendOptions): void => {
      const turn = TURNS.count > 0 ? holdingTurn() : undefined
      if (turn !== undefined) {
        const given = (isType(first) ? options : second) as UnitSendOptions | undefined
        readOptions(given ?? NO_OPTIONS, undefined, to, true)
        return sendInTurn(turn, to, send, isType(first), first, second, options)
      }
      if (!isType(first)) return this.#send(to, undefined, first, second as UnitSendOptions | undefined)
      const type = typeOf(first)
      this.#send(to, type, payloadOf(type.input, second), options)
    }
    return { name, request: request as Unit['request'], send }
  }

  /** After bytes instead of a message type, `value` has the options. */
  #request(to: Recipient, given: unknown, value: unknown, options?: UnitRequestOptions): Promise<unknown> {
    const turn = TURNS.count > 0 ? requestingTurn() : undefined
    if (turn !== undefined)
      return requestInTurn(turn, to, this.#request.bind(this, to), isType(given), given, value, options)
    return new Promise((resolve, reject) => {
      if (!isType(given)) {
        const pending = new PendingMessage(to, undefined, resolve, reject, false)
        return this.#submit(pending, given, value as UnitRequestOptions | undefined)
      }
      const type = typeOf(given)
      const decode = (answer: Uint8Array) => {
        try {
          resolve(readAnswer(type, answer))
        } catch (error) {
          reject(error)
        }
      }
      this.#submit(new PendingMessage(to, type, decode, reject, false), payloadOf(type.input, value), options)
    })
  }

  /** Throws synchronous failures, and reports later ones as dead letters. */
  #send(to: Recipient, type: MessageType | undefined, payload: unknown, options?: UnitSendOptions): void {
    const bytes = isBytes(payload) || typeof payload === 'string' ? Buffer.byteLength(payload) : 0
    let isAccepted = false
    let refusal: { readonly error: unknown } | undefined
    const onSettled = () => {
      if (--this.#unsettledSends === 0) this.#onSendsSettled?.()
    }
    const onFailed = (error: unknown, maybeHandled: boolean) => {
      refusal = { error }
      if (!isAccepted) return
      onSettled()
      this.#reportDeadLetter(to, bytes, error, maybeHandled)
    }
    this.#submit(new PendingMessage(to, type, onSettled, onFailed, true), payload, options)
    if (refusal !== undefined) throw refusal.error
    isAccepted = true
    this.#unsettledSends += 1
  }

  #submit(pending: PendingMessage, payload: unknown, options = NO_OPTIONS): void {
    const { to, type, isOneWay } = pending
    try {
      const { clock, cluster } = this.#runtime
      const place = to.route.locate(this.#directory, cluster.state)
      const frame = frameOf(to, type, payload)
      let checked = readOptions(options ?? NO_OPTIONS, type, to, isOneWay)
      const chain = isOneWay || TURNS.count === 0 ? undefined : runningTurn()?.chainHeader()
      if (chain !== undefined) checked = { ...checked, headers: { ...checked.headers, ...chain } }
      const { timeoutMs, signal, headers } = checked
      const headersJson = headers && stringifyHeaders(headers)
      if (this.#isClosed) throw closed(to, false)
      if (signal?.aborted === true) throw aborted(to, false)
      const bytes =
        Buffer.byteLength(frame) + (headersJson === undefined ? 0 : Buffer.byteLength(headersJson))
      const hindrance = place.isOpen ? undefined : this.hindrance?.()
      if (hindrance?.refusal !== undefined)
        throw new SkeinError('ERR_SKEIN_INVALID_OPTION', hindrance.refusal)
      const deadlineMs = clock.nowMs() + timeoutMs + (hindrance?.extraMs ?? 0)
      pending.prepare(++this.#lastId, place, frame, bytes, deadlineMs, checked)
      // A change of owner can resend the message at any time.
      if (pending.idempotent) pending.scope = new AsyncResource(SCOPE)
      if (signal !== undefined) this.#watchSignal(pending)
      this.#sendOrBuffer(pending, timeoutMs)
    } catch (error) {
      throw about(error, undefined, type?.topic ?? topicOf(to), false)
    }
  }

  #watchSignal(pending: PendingMessage): void {
    pending.giveUp = () => {
      this.#fail(pending, (to, { maybeHandled }) => aborted(to, maybeHandled))
      this.#stepBuffer([{ type: 'givenUp', id: pending.id }])
    }
    whenAborted(pending.signal, pending.giveUp)
  }

  #sendOrBuffer(pending: PendingMessage, timeoutMs: number): void {
    const { id, place } = pending
    if (this.#buffer.allowsDirect(pending, place, this.#direct)) {
      this.#direct.add(pending)
      return this.#transmit(pending, place.uid!, place.tenure, timeoutMs)
    }
    this.#pending.set(id, pending)
    this.#stepBuffer([...this.#adoptDirect(), { type: 'handedOver', message: pending, place }])
    if (pending.sentTo === undefined) pending.scope ??= new AsyncResource(SCOPE)
  }

  /** Returns the inputs that pass all direct messages to the buffer. */
  #adoptDirect(): BufferInput[] {
    const inputs: BufferInput[] = []
    for (let message = this.#direct.first; message !== undefined; message = this.#direct.first) {
      this.#direct.delete(message)
      this.#pending.set(message.id, message)
      const place = message.to.route.locate(this.#directory, this.#runtime.cluster.state)
      inputs.push({ type: 'adopted', message, sentTo: message.place, place })
    }
    return inputs
  }

  #locationOf(unit: string) {
    return locate(this.#directory.get(UNIT_PREFIX + unit), this.#runtime.cluster.state)
  }

  #ownerOf(unit: string) {
    return ownerOf(this.#directory.get(UNIT_PREFIX + unit))
  }

  #refreshLocations(units: readonly string[]): void {
    if (this.#buffer.size + this.#direct.messages === 0) return
    const moves = units.map((unit) => ({ type: 'moved', unit, place: this.#locationOf(unit) }) as const)
    this.#stepBuffer([...this.#adoptDirect(), ...moves])
    for (const uid of this.#buffer.formerOwners()) {
      // The connection to a removed member ends by itself, after its last responses.
      const member = memberByUid(this.#runtime.cluster.state.members, uid)
      if (member !== undefined && (member.reachability !== 'reachable' || member.status === 'down'))
        this.#stepBuffer([{ type: 'silent', uid }])
    }
  }

  #stepBuffer(inputs: readonly BufferInput[]): void {
    if (this.#isClosed) return
    for (const effect of this.#buffer.handle(inputs, this.#runtime.clock.nowMs())) this.#apply(effect)
    this.#timer.arm(this.#buffer.nextDeadline())
    if (this.hasWaiting) this.#directory.lookUp?.(this.#awaitedKeys)
  }

  readonly #awaitedKeys = () =>
    this.hasWaiting ? Array.from(this.#buffer.units(), (unit) => UNIT_PREFIX + unit) : []

  #apply(effect: BufferEffect): void {
    const pending = this.#pending.get(effect.id)
    if (pending === undefined) return
    switch (effect.type) {
      case 'send':
        if (pending.scope === undefined)
          return this.#transmit(
            pending,
            effect.uid,
            effect.tenure,
            Math.min(effect.timeoutMs, MESSAGING_LIMITS.timeoutMsMax),
          )
        return pending.scope.runInAsyncScope(
          this.#transmit,
          this,
          pending,
          effect.uid,
          effect.tenure,
          effect.timeoutMs,
        )
      case 'abandoned':
        pending.attempt += 1
        pending.lastError = ownerChanged()
        return
      case 'full':
        return this.#fail(pending, (to) => bufferFull(to, effect.of))
      case 'broken':
        return this.#fail(pending, (to, { lastError }) => broken(to, lastError))
      case 'expired':
        this.onExpired?.(pending.to.unit)
        return this.#fail(pending, (to, { lastError, maybeHandled }) => {
          const failure = failureOf(this.#directory, this.#runtime.cluster.state.members, to.unit)
          const owner = this.#ownerOf(to.unit)?.nodeId ?? ''
          // The connection may have been to an earlier owner, and must not hide why the unit fails now.
          const why = failure !== undefined && lastError instanceof UnsentError ? '' : refusalOf(lastError)
          return expired(
            to,
            { what: effect.obstacle, owner, why, failure, ...this.hindrance?.() },
            maybeHandled,
          )
        })
    }
  }

  #transmit(pending: PendingMessage, uid: Uid, tenure: number | undefined, timeoutMs: number): void {
    const { attempt, headers, signal, maybeHandled, isOneWay } = pending
    const frame = pending.frameFor(tenure)
    pending.sentTo = uid
    pending.maybeHandled = true
    this.#runtime.cluster
      .request({ uid }, UNIT_TOPIC, frame, { timeoutMs, signal, headers, [IS_ONE_WAY]: isOneWay })
      .then(
        (answer) => {
          if (attempt !== pending.attempt) return
          const from = this.#remove(pending)
          if (from !== undefined) pending.resolve(answer)
          if (from === 'buffer') this.#stepBuffer([{ type: 'answered', id: pending.id }])
        },
        (error) => {
          if (attempt === pending.attempt) this.#onError(pending, error, maybeHandled)
        },
      )
  }

  /** `wasMaybeHandled` covers the attempts before this one. */
  #onError(pending: PendingMessage, error: unknown, wasMaybeHandled: boolean): void {
    const { id } = pending
    const type = verdictOf(error)
    pending.lastError = error
    if (type === 'answered') {
      const reported = isSkeinError(error) ? failedStepOf(error) !== 'start' && error.maybeHandled : undefined
      pending.maybeHandled = wasMaybeHandled || (reported ?? retryRule(error)?.maybeHandled ?? true)
      this.#fail(pending, (to) => named(to, error))
      return this.#stepBuffer([{ type, id }])
    }
    if (type === 'refused') pending.maybeHandled = wasMaybeHandled
    pending.scope ??= new AsyncResource(SCOPE)
    this.#stepBuffer([...this.#adoptDirect(), { type, id }])
  }

  #fail(pending: PendingMessage, errorOf: (to: Addressee, pending: PendingMessage) => unknown): void {
    if (this.#remove(pending) === undefined) return
    const { to, type, maybeHandled } = pending
    const error = about(errorOf(to, pending), this.#peerOf(pending), type?.topic ?? topicOf(to), maybeHandled)
    const measured = pending.isOneWay ? undefined : measuredType(to, type?.topic)
    if (measured !== undefined) this.#runtime.meter?.suspect('out', measured, error, unitLabel(to.unit))
    pending.reject(error, maybeHandled)
  }

  /** The receiver of the last attempt, or else the known owner. */
  #peerOf({ to, sentTo, lastError }: PendingMessage): Sender | undefined {
    const uid = sentTo ?? this.#ownerOf(to.unit)?.uid
    const member = this.#runtime.cluster.state.members.find((one) => one.uid === uid)
    if (member === undefined) return isSkeinError(lastError) ? lastError.peer : undefined
    return { uid: member.uid, nodeId: member.nodeId, address: member.address }
  }

  /** Stops tracking a message, and returns where it was. Undefined means that it is already settled. */
  #remove(pending: PendingMessage): 'direct' | 'buffer' | undefined {
    if (pending.giveUp !== undefined) forgetAbort(pending.signal, pending.giveUp)
    if (this.#direct.delete(pending)) return 'direct'
    return this.#pending.delete(pending.id) ? 'buffer' : undefined
  }

  #reportDeadLetter(to: Addressee, bytes: number, error: unknown, maybeDelivered: boolean): void {
    const owner = this.#ownerOf(to.unit)
    const member = this.#runtime.cluster.state.members.find(({ uid }) => uid === owner?.uid)
    const letter = undelivered(to, bytes, error, maybeDelivered, member ?? owner)
    if (letter === undefined) return
    if (this.#isClosed)
      lossLogger(this.#runtime.logger, 'unit').warn(
        { unit: pathOf(to), err: error },
        'a message to a unit was not delivered',
      )
    else this.#runtime.publish(letter)
  }

  /** Fails all pending messages with `ERR_SKEIN_CLOSED`. */
  #end(): void {
    this.#isClosed = true
    this.#timer.arm(undefined)
    this.#adoptDirect()
    for (const pending of [...this.#pending.values()])
      this.#fail(pending, (to, { maybeHandled }) => closed(to, maybeHandled))
  }
}
