/**
 * Delivers this node's messages to *units*: singletons, and the shards that contain entities. A unit runs on one member,
 * its *owner*, which a replicated `directory` names. Like Akka's singleton proxy, this file buffers messages while the
 * owner is unavailable, and follows the unit when it moves. Every message travels as a request, even a one-way message,
 * so that the owner can refuse it. A message is in one of three states:
 *
 * 1. *Direct*: it was sent at once to an available owner, and is in `#direct`. This usual case skips the buffer.
 * 2. *Buffered*: it is in `#buffered`, and waits or is in flight. `MessageBuffer`, a state machine without I/O, decides
 *    when to send, resend or fail it. This file gives it inputs, and performs its effects.
 * 3. *Settled*: it has a response or an error, and is in neither collection.
 *
 * The buffer keeps the messages of each *recipient*, a singleton or one entity, in order. So it adopts all direct
 * messages as soon as one message must wait or be resent, or an owner may have changed. It resends a message that may
 * have been handled only if that message is idempotent.
 */

import { AsyncResource } from 'node:async_hooks'
import type { Uid } from '../../../base/address.js'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { text } from '../../../base/options/checks.js'
import { forgetAbort, whenAborted } from '../../../base/options/signals.js'
import { contextNeutral } from '../../../base/platform/async-context.js'
import { OneTimer, type ShellClock } from '../../../base/time/clock.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { ClusterState } from '../../../membership/model/model.js'
import { isBytes, type Payload } from '../../../messaging/bytes.js'
import { type InternalRequestOptions, IS_ONE_WAY, STORED_CONTEXT } from '../../../messaging/call-options.js'
import type { MessageType } from '../../../messaging/codecs/message-type.js'
import { lossLogger } from '../../../messaging/dead-letter-warnings.js'
import { about, RequestDeclined } from '../../../messaging/failures.js'
import { type StoredContext, stringifyHeaders } from '../../../messaging/headers.js'
import { MESSAGING_LIMITS } from '../../../messaging/limits.js'
import type { DeadLetter, Sender } from '../../../messaging/messaging.js'
import { runningTurn, TURNS } from '../../../messaging/turns/running-turn.js'
import type { Directory } from '../../directory/directory.js'
import type { AwaitedKeys } from '../../directory/lookups.js'
import { type Addressee, pathOf, topicOf } from '../unit-names.js'
import { measuredType, unitLabel } from './call-labels.js'
import * as errors from './errors.js'
import { failureOf } from './failures.js'
import { DELIVERY_LIMITS } from './limits.js'
import { keepsReceiptsIn, locate, ownerOf, UNIT_PREFIX } from './locate.js'
import { type BufferEffect, type BufferInput, MessageBuffer, type Obstacle } from './message-buffer.js'
import { DirectMessages, PendingMessage, Recipient } from './pending-message.js'
import { UNIT_TOPIC, undelivered } from './protocol.js'
import { Route } from './route.js'
import { asReceived, stampText, verdictOf } from './stamp.js'
import { requestWithKey } from './stamped-calls.js'
import { createUnit, readOptions, type Unit, type UnitRequestOptions, type UnitSendOptions } from './unit.js'

const checkName = text(DELIVERY_LIMITS.nameBytesMax)
const ASYNC_TYPE = 'skein.unit'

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

/** The record of a unit has the key `UNIT_PREFIX` + its name. */
export interface OwnerDirectory extends Pick<Directory, 'get' | 'onChange'> {
  /** Called while messages wait for the owner of their unit. The local records may be out of date. */
  lookUp?(keys: AwaitedKeys): void
}

export class UnitMessages {
  readonly clock: ShellClock
  readonly #runtime: ProxyRuntime
  readonly #directory: OwnerDirectory
  readonly #direct = new DirectMessages()
  /** By id. */
  readonly #buffered = new Map<number, PendingMessage>()
  readonly #buffer = new MessageBuffer()
  /** Fires at the buffer's next deadline or retry. */
  readonly #timer: OneTimer
  /** One-way messages that are not settled yet. A leaving node waits for them. */
  #unsettledSends = 0
  #onSendsSettled: (() => void) | undefined
  /** Each ends a `pause`. */
  readonly #pauses = new Set<() => void>()
  #lastId = 0
  #isClosed = false

  constructor(
    runtime: ProxyRuntime,
    directory: OwnerDirectory,
    /** Says what delays or prevents units in general, such as a missing quorum. */
    private readonly hindrance?: () => errors.Hindrance,
    /** A message has waited for this unit until its deadline. */
    private readonly onExpired?: (unit: string) => void,
  ) {
    this.clock = runtime.clock
    this.#runtime = runtime
    this.#directory = directory
    this.#timer = new OneTimer(runtime.clock, () => this.#stepBuffer([]))
    directory.onChange(
      contextNeutral(({ key }) => {
        if (key.startsWith(UNIT_PREFIX)) this.#refreshLocations([key.slice(UNIT_PREFIX.length)])
      }),
    )
    const refreshAll = () => this.#refreshLocations([...this.#buffer.units()])
    for (const type of AVAILABILITY_EVENTS) runtime.cluster.on(type, refreshAll)
    // Use the event: the `closed` promise waits for units, which may be waiting for a response.
    runtime.cluster.on('closed', () => this.#close())
    runtime.shutdown?.add('finishLocalWork', () => this.#sendsSettled())
  }

  /** Returns the application's handle of a unit. Its methods call `submit` and `send`. */
  unit(name: string): Unit {
    checkName(name, 'name')
    return createUnit(new Recipient(name, undefined, new Route(name)), this, this.#runtime.meter)
  }

  /** Returns a function that creates the handles of a shard's entities. They share a `Route`, which caches its location. */
  shard(unit: string): (id: string) => Unit {
    const route = new Route(unit)
    return (id) => createUnit(new Recipient(unit, id, route), this, this.#runtime.meter)
  }

  recipient({ unit, entity }: Addressee): Recipient {
    return new Recipient(unit, entity, new Route(unit))
  }

  // ---- new messages

  /** Sends a request whose payload is encoded, and may have a key. */
  async request(
    to: Recipient,
    type: MessageType | undefined,
    payload: Payload,
    given?: UnitRequestOptions,
  ): Promise<Uint8Array> {
    const options = readOptions(given, type, to, false)
    const { key } = options
    if (key !== undefined)
      return requestWithKey(this, { to, type, payload, key, maybeHandled: false }, options)
    return new Promise((resolve, reject) =>
      this.submit(new PendingMessage(to, type, resolve, reject, false), payload, given),
    )
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  /** Waits between two attempts, but no longer than until the signal aborts or the node closes. */
  pause(ms: number, signal?: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      if (this.#isClosed || signal?.aborted) return resolve()
      const end = () => {
        timer.cancel()
        forgetAbort(signal, end)
        this.#pauses.delete(end)
        resolve()
      }
      const timer = this.clock.schedule(ms, end)
      whenAborted(signal, end)
      this.#pauses.add(end)
    })
  }

  /** Sends or buffers a message, or throws. Its `resolve` or `reject` gets the outcome. */
  submit(message: PendingMessage, payload: unknown, given?: UnitRequestOptions): void {
    const { to, type, isOneWay } = message
    try {
      const { clock, cluster } = this.#runtime
      const location = to.route.locate(this.#directory, cluster.state)
      const frame = to.frameOf(type, payload)
      let options = readOptions(given, type, to, isOneWay)
      // A request names the turns that wait for it.
      const chain = isOneWay || TURNS.count === 0 ? undefined : runningTurn()?.chainHeader()
      if (chain !== undefined) options = { ...options, headers: { ...options.headers, ...chain } }
      const { timeoutMs, signal, headers } = options
      const headersJson = headers && stringifyHeaders(headers)
      if (this.#isClosed) throw errors.closed(to, false)
      if (signal?.aborted === true) throw errors.aborted(to, false)
      // The cluster may refuse to run any unit. While it first starts, it may extend the timeout instead.
      const hindrance = location.isAvailable ? undefined : this.hindrance?.()
      if (hindrance?.refusal !== undefined)
        throw new SkeinError('ERR_SKEIN_INVALID_OPTION', hindrance.refusal)
      message.id = ++this.#lastId
      message.location = location
      message.frame = frame
      message.bytes =
        Buffer.byteLength(frame) + (headersJson === undefined ? 0 : Buffer.byteLength(headersJson))
      message.deadlineMs = clock.nowMs() + timeoutMs + (hindrance?.extraMs ?? 0)
      message.idempotent = options.idempotent
      message.headers = headers
      message.signal = signal
      // A change of owner can resend an idempotent message at any time.
      if (message.idempotent) message.asyncContext = new AsyncResource(ASYNC_TYPE)
      if (signal !== undefined) this.#watchSignal(message)
      this.#sendOrBuffer(message, timeoutMs)
    } catch (error) {
      // `about` adds the peer, the topic and `maybeHandled` to an error.
      throw about(error, undefined, type?.topic ?? topicOf(to), false)
    }
  }

  /** Submits a one-way message. It throws synchronous failures, and reports later ones as dead letters. */
  send(
    to: Recipient,
    type: MessageType | undefined,
    payload: unknown,
    options?: UnitSendOptions,
    stored?: StoredContext,
  ): void {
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
    this.submit(new PendingMessage(to, type, onSettled, onFailed, true, stored), payload, options)
    if (refusal !== undefined) throw refusal.error
    isAccepted = true
    this.#unsettledSends += 1
  }

  #sendOrBuffer(message: PendingMessage, timeoutMs: number): void {
    const { id, location } = message
    if (this.#buffer.allowsDirect(message, location, this.#direct)) {
      this.#direct.add(message)
      return this.#transmit(message, location.uid!, location.tenure, timeoutMs)
    }
    this.#buffered.set(id, message)
    this.#stepBuffer([...this.#adoptDirect(), { type: 'submitted', message, location }])
    if (message.sentTo === undefined) message.asyncContext ??= new AsyncResource(ASYNC_TYPE)
  }

  #watchSignal(message: PendingMessage): void {
    message.onAbort = () => this.#cancel(message, errors.aborted(message.to, message.maybeHandled))
    whenAborted(message.signal, message.onAbort)
  }

  // ---- attempts

  /**
   * Makes one attempt at the member `uid`. `tenure` is the epoch of its ownership, which changes each time the unit
   * returns to it. The frame names that epoch, so that a later one refuses the message.
   */
  #transmit(message: PendingMessage, uid: Uid, tenure: number | undefined, timeoutMs: number): void {
    const { attempt, headers, signal, maybeHandled, isOneWay, storedContext } = message
    const stamp = message.stamp?.(keepsReceiptsIn(this.#directory.get(UNIT_PREFIX + message.unit)))
    message.sentTo = uid
    message.maybeHandled = true
    // Speed: `request` checks its options again, unless they name only a timeout.
    const options =
      signal === undefined && headers === undefined && storedContext === undefined
        ? { timeoutMs, [IS_ONE_WAY]: isOneWay }
        : { timeoutMs, signal, headers, [IS_ONE_WAY]: isOneWay, [STORED_CONTEXT]: storedContext }
    const answered =
      stamp instanceof RequestDeclined
        ? Promise.reject(asReceived(stamp))
        : this.#runtime.cluster.request(
            { uid },
            UNIT_TOPIC,
            message.frameFor(tenure, stamp && stampText(stamp)),
            options,
          )
    answered.then(
      (response) => {
        // The outcome of an abandoned attempt is ignored.
        if (attempt !== message.attempt) return
        const state = this.#remove(message)
        if (state !== 'settled') message.resolve(response)
        if (state === 'buffered') this.#stepBuffer([{ type: 'answered', id: message.id }])
      },
      (error) => {
        if (attempt === message.attempt) this.#onAttemptFailed(message, error, maybeHandled)
      },
    )
  }

  /**
   * The message was `answered` with a final error, `refused` without being handled, or `interrupted` in flight.
   * The buffer decides whether to resend the last two. `wasMaybeHandled` covers the attempts before this one.
   */
  #onAttemptFailed(message: PendingMessage, error: unknown, wasMaybeHandled: boolean): void {
    const { id } = message
    const type = message.stamp !== undefined && verdictOf(error) ? 'answered' : errors.outcomeOf(error)
    message.lastError = error
    if (type === 'answered') {
      message.maybeHandled = wasMaybeHandled || errors.isMaybeHandled(error)
      this.#fail(message, errors.withUnitName(message.to, error))
      return this.#stepBuffer([{ type, id }])
    }
    if (type === 'refused') message.maybeHandled = wasMaybeHandled
    message.asyncContext ??= new AsyncResource(ASYNC_TYPE)
    this.#stepBuffer([...this.#adoptDirect(), { type, id }])
  }

  // ---- the buffer

  /** Some messages are buffered here, or in flight to an owner that may be replaced. */
  get hasWaiting(): boolean {
    return !this.#isClosed && this.#buffer.awaitsOwner
  }

  /** Makes all direct messages buffered, and returns the inputs that tell the buffer. */
  #adoptDirect(): BufferInput[] {
    const inputs: BufferInput[] = []
    for (let message = this.#direct.first; message !== undefined; message = this.#direct.first) {
      this.#direct.delete(message)
      this.#buffered.set(message.id, message)
      const location = message.to.route.locate(this.#directory, this.#runtime.cluster.state)
      inputs.push({ type: 'adopted', message, sentTo: message.location, location })
    }
    return inputs
  }

  #refreshLocations(units: readonly string[]): void {
    if (this.#buffer.size + this.#direct.messages === 0) return
    const moves = units.map((unit) => ({ type: 'moved', unit, location: this.#locationOf(unit) }) as const)
    this.#stepBuffer([...this.#adoptDirect(), ...moves])
    // The buffer waits for the responses of a former owner, unless that member can no longer send them.
    for (const uid of this.#buffer.formerOwners()) {
      // The connection to a removed member ends by itself, after its last responses.
      const member = memberByUid(this.#runtime.cluster.state.members, uid)
      if (member?.reachability === 'unreachable' || member?.status === 'down')
        this.#stepBuffer([{ type: 'formerOwnerLost', uid }])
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
    const message = this.#buffered.get(effect.id)
    if (message === undefined) return
    const { to, asyncContext } = message
    switch (effect.type) {
      case 'send': {
        const { uid, tenure } = effect
        const timeoutMs = Math.min(effect.timeoutMs, MESSAGING_LIMITS.timeoutMsMax)
        if (asyncContext === undefined) return this.#transmit(message, uid, tenure, timeoutMs)
        // A delayed attempt runs in its caller's async context, so that interceptors see the caller's trace.
        return asyncContext.runInAsyncScope(this.#transmit, this, message, uid, tenure, timeoutMs)
      }
      // The buffer no longer waits for the attempt at a former owner. It then resends or fails the message.
      case 'abandoned':
        message.attempt += 1
        message.lastError = errors.ownerChanged()
        return
      case 'full':
        return this.#fail(message, errors.bufferFull(to, effect.of))
      case 'interrupted':
        return this.#fail(message, errors.interrupted(to, message.lastError))
      case 'expired':
        return this.#expire(message, effect.obstacle)
    }
  }

  #locationOf(unit: string) {
    return locate(this.#directory.get(UNIT_PREFIX + unit), this.#runtime.cluster.state)
  }

  #ownerOf(unit: string) {
    return ownerOf(this.#directory.get(UNIT_PREFIX + unit))
  }

  // ---- failures

  /** Fails a message that has waited until its deadline, with all that is known about the cause. */
  #expire(message: PendingMessage, obstacle: Obstacle): void {
    const { to, lastError, maybeHandled } = message
    this.onExpired?.(to.unit)
    const failure = failureOf(this.#directory, this.#runtime.cluster.state.members, to.unit)
    const owner = this.#ownerOf(to.unit)?.nodeId ?? ''
    const cause = { obstacle, owner, lastError, failure, ...this.hindrance?.() }
    this.#fail(message, errors.expired(to, cause, maybeHandled))
  }

  /** The cluster refuses to run units. Fails the messages that wait for an owner, with the error that later ones get. */
  refuseWaiting(why: string): void {
    for (const message of [...this.#buffered.values()])
      if (!this.#locationOf(message.to.unit).isAvailable)
        this.#cancel(message, new SkeinError('ERR_SKEIN_INVALID_OPTION', why))
  }

  #cancel(message: PendingMessage, error: SkeinError): void {
    this.#fail(message, error)
    this.#stepBuffer([{ type: 'canceled', id: message.id }])
  }

  /** Rejects a message unless it is settled, and notes the failure of a request for the metrics. */
  #fail(message: PendingMessage, cause: unknown): void {
    if (this.#remove(message) === 'settled') return
    const { to, type, maybeHandled } = message
    const error = about(cause, this.#peerOf(message), type?.topic ?? topicOf(to), maybeHandled)
    const label = message.isOneWay || verdictOf(error) ? undefined : measuredType(to, type?.topic)
    if (label !== undefined) this.#runtime.meter?.noteFailure('out', label, error, unitLabel(to.unit))
    message.reject(error, maybeHandled)
  }

  /** The receiver of the last attempt, or else the known owner. */
  #peerOf({ to, sentTo, lastError }: PendingMessage): Sender | undefined {
    const uid = sentTo ?? this.#ownerOf(to.unit)?.uid
    const member = this.#runtime.cluster.state.members.find((one) => one.uid === uid)
    if (member === undefined) return isSkeinError(lastError) ? lastError.peer : undefined
    return { uid: member.uid, nodeId: member.nodeId, address: member.address }
  }

  /** Stops tracking a message, and returns the state that it was in. */
  #remove(message: PendingMessage): 'direct' | 'buffered' | 'settled' {
    if (message.onAbort !== undefined) forgetAbort(message.signal, message.onAbort)
    if (this.#direct.delete(message)) return 'direct'
    return this.#buffered.delete(message.id) ? 'buffered' : 'settled'
  }

  /** Reports a stored message that has failed when nobody waited for it. */
  reportLoss(to: Addressee, bytes: number, error: unknown): void {
    this.#reportDeadLetter(to, bytes, error, isSkeinError(error) && error.maybeHandled === true)
  }

  /** A closed node publishes no events, so it logs the loss instead. The owner reports a handler that throws. */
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

  // ---- shutdown

  #sendsSettled(): Promise<void> {
    return new Promise((resolve) => {
      if (this.#unsettledSends === 0) resolve()
      else this.#onSendsSettled = resolve
    })
  }

  #close(): void {
    this.#isClosed = true
    this.#timer.arm(undefined)
    for (const end of this.#pauses) end()
    this.#adoptDirect()
    for (const message of [...this.#buffered.values()])
      this.#fail(message, errors.closed(message.to, message.maybeHandled))
  }
}
