/**
 * One run of a unit's handler, for a message or an alarm. Nothing that the handler sends through skein leaves before
 * the state that it may show is saved:
 *
 * - A one-way message waits until the handler has ended and its changes are saved. An undo drops it.
 * - A request first saves the changes so far, because the handler awaits it.
 * - A message leaves earlier with a `save()`, before a request to its recipient, or if nothing has changed.
 *   The `drain()` of a full batch counts as such a request.
 */

import { NO_UID } from '../../../base/address.js'
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { forgetAbort, whenAborted } from '../../../base/options/signals.js'
import { bindContext } from '../../../base/platform/async-context.js'
import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { TIMER_DELAY_MAX_MS } from '../../../base/time/clock.js'
import type { ServiceRuntime } from '../../../cluster/service-runtime.js'
import { isThenable } from '../../../messaging/bytes.js'
import { about } from '../../../messaging/failures.js'
import { type MessageHeaders, NO_HEADERS } from '../../../messaging/headers.js'
import { reasonOf } from '../../../messaging/routing/held-calls.js'
import {
  enterTurn,
  followAwaits,
  type HeldAmount,
  inTurnNow,
  type RunningTurn,
  TURNS,
  type TurnMessage,
  type TurnRequest,
} from '../../../messaging/turns/running-turn.js'
import { turnEnds } from '../../snapshots/changes/slices.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import { UNIT_LIMITS } from '../limits.js'
import type { Drain } from '../sharding/handoff-drain.js'
import type { RefuseLate, UnitContext } from '../unit.js'
import type { Addressee } from '../unit-names.js'
import { CHAIN_HEADER, cycleOf, extendChain, includesAny, linkOf, withoutChain } from './call-chain.js'
import type { Output } from './unsaved-turns.js'

/** What a turn needs of the state that its handler works on. */
export interface TurnState {
  /** Whether an undo would take anything back now. */
  isChanged(): NowOrLater<boolean>
  /** Records the changes so far for the next write. An undo still takes them back. */
  captureSoFar(): NowOrLater<void>
  /** Releases `output` once the recorded state is saved. Returns undefined if it has done so at once. */
  whenSaved(output?: Output): Promise<unknown> | undefined
}

/** What the turns of one incarnation of a unit share. */
export class TurnHost {
  /** The link of each running turn that has an unanswered request to a unit, by entity. */
  readonly links = new Map<string | undefined, string>()
  linkCount = 0

  constructor(
    readonly context: Pick<UnitContext, 'name' | 'fence'>,
    readonly runtime: Pick<ServiceRuntime, 'clock' | 'publish'>,
    readonly drain: Pick<Drain, 'requestStarted'>,
  ) {}

  /** Whether a running turn is among the callers of the request that has these headers. */
  awaits(headers: MessageHeaders): boolean {
    const callers = headers[CHAIN_HEADER]
    return callers !== undefined && includesAny(callers, this.links.values())
  }
}

export class Turn implements RunningTurn {
  isOver = false
  isCalling = false
  #entity: string | undefined
  /** The signal in the entity's context. */
  #signal: AbortSignal | undefined
  #state: TurnState | undefined
  /** Speed: most turns make no call. */
  #calls: Calls | undefined
  /** The headers that the handler sees. */
  readonly headers: MessageHeaders
  /** The chain that waits for this turn. */
  readonly #callers: string | undefined
  /** Defined if the recipient's current turn is in that chain. */
  #cycle: { readonly link: string; readonly error: Error; isRefused: boolean } | undefined

  constructor(
    private readonly host: TurnHost,
    headers = NO_HEADERS,
  ) {
    this.#callers = headers === NO_HEADERS ? undefined : headers[CHAIN_HEADER]
    this.headers = this.#callers === undefined ? headers : withoutChain(headers)
  }

  get holdsMessages(): boolean {
    return this.#state !== undefined
  }

  /** Names the entity that the message is for, if any. Returns the `refuseLate` for its mailbox. */
  admit(entity: string | undefined, refuseLate: RefuseLate, signal?: AbortSignal): RefuseLate {
    this.#entity = entity
    this.#signal = signal
    const link = this.#callers && this.host.links.get(entity)
    const error = link && cycleOf(this.#callers!, link, this.#addressee)
    return error ? this.#suspect(link, error, refuseLate) : refuseLate
  }

  #suspect(link: string, error: Error, refuseLate: RefuseLate): RefuseLate {
    const cycle = { link, error, isRefused: false }
    this.#cycle = cycle
    const refuse = () => {
      if (cycle.isRefused) throw error
      refuseLate()
    }
    return Object.assign(refuse, refuseLate)
  }

  /** `queued` is the result of the mailbox. It fails if the turn ahead keeps waiting for this one. */
  unlessCycle<T>(queued: NowOrLater<T>): NowOrLater<T> {
    return this.#cycle === undefined ? queued : this.#afterGrace(queued)
  }

  #afterGrace<T>(queued: NowOrLater<T>): Promise<T> {
    const [cycle, { links, runtime }] = [this.#cycle!, this.host]
    return new Promise((resolve, reject) => {
      const timer = runtime.clock.schedule(UNIT_LIMITS.cycleGraceMs, () => {
        cycle.isRefused = links.get(this.#entity) === cycle.link
        if (cycle.isRefused) reject(cycle.error)
      })
      void Promise.resolve(queued)
        .then(resolve, reject)
        .then(() => timer.cancel())
    })
  }

  /** Runs a handler whose unit has no state to save. */
  run<T>(handler: () => NowOrLater<T>): NowOrLater<T> {
    let result: NowOrLater<T>
    try {
      result = this.begin(handler, undefined)
    } catch (error) {
      this.end()
      throw error
    }
    if (!isThenable(result)) {
      this.end()
      return result
    }
    const [promise, end] = [Promise.resolve(result), () => this.end()]
    promise.then(end, end)
    return promise
  }

  /** Calls the handler. Call `end` when it has finished. */
  begin<T>(handler: () => T, state: TurnState | undefined): T {
    this.#state = state
    TURNS.count += 1
    if (TURNS.storage !== undefined) return enterTurn(this, handler)
    const result = inTurnNow(this, handler)
    // The later calls of this turn cannot be seen.
    if (isThenable(result) && followAwaits()) this.awaitsUntilEnd()
    return result
  }

  end(): void {
    this.isOver = true
    TURNS.count -= 1
    if (this.#calls === undefined) return
    this.#calls.onEnd?.()
    this.#unlink(this.#calls)
  }

  /** The turn no longer waits for the requests that it has made so far. */
  #unlink(calls: Calls): void {
    if (this.host.links.get(this.#entity) === calls.link) this.host.links.delete(this.#entity)
    calls.link = undefined
  }

  /**
   * Call it when the handler has thrown, and end the turn afterwards. It fails the unanswered requests, such as the
   * rest of a `Promise.all`. Safety: the code that awaits them would otherwise change the state after the undo.
   */
  abandonRequests(): NowOrLater<void> {
    const calls = this.#calls
    if (calls === undefined || calls.open.size === 0) return undefined
    calls.hasFailed = true
    this.failRequests()
    for (const abandon of calls.open) abandon()
    return turnEnds(this.host.runtime.clock.loop)
  }

  /** The messages so far, to release after a save. They stay held if it fails. */
  messagesSoFar(): Output | undefined {
    const calls = this.#calls
    if (calls === undefined || calls.held.length === 0) return undefined
    const { count } = calls
    return { release: () => this.#send(calls.take(({ number }) => number <= count)) }
  }

  /** Fails the requests that wait for a save, because an undo begins. */
  failRequests(): void {
    for (const fail of this.#calls?.waiting ?? []) fail('its handler has failed')
  }

  /** Call it after an undo, when no `save()` can release messages any more. */
  dropMessages(): void {
    this.#calls?.take(() => true)
  }

  hold(message: TurnMessage): void {
    const calls = this.#ownCalls
    const { heldMessagesMax, heldBytesMax } = DELIVERY_LIMITS
    if (calls.held.length >= heldMessagesMax || calls.bytes > heldBytesMax) {
      const text = `a handler may hold ${heldMessagesMax} messages or ${heldBytesMax} bytes until its save; nothing was queued. Await context.save(), which sends them`
      throw about(new SkeinError('ERR_SKEIN_OUTBOX_FULL', text), undefined, message.topic, false)
    }
    calls.add(message)
    if (calls.isCheckDue) return
    calls.isCheckDue = true
    // A synchronous handler ends before this microtask.
    void Promise.resolve()
      .then(() => this.#releaseIfUnchanged(calls))
      // The end of the handler reports a state that cannot be saved.
      .catch(() => {})
  }

  heldFor(to: unknown): HeldAmount | undefined {
    return this.#calls?.amounts?.get(to)
  }

  /** Liveness: the handler may wait for the effect of its message. */
  async #releaseIfUnchanged(calls: Calls): Promise<void> {
    if (!this.isOver) await turnEnds(this.host.runtime.clock.loop)
    calls.isCheckDue = false
    const isRunning = () => !this.isOver && !calls.hasFailed
    if (!isRunning()) return
    const messages = this.messagesSoFar()
    if (!(await this.#state!.isChanged()) && isRunning()) await this.#state!.whenSaved(messages)
  }

  request<T>(request: TurnRequest<T>): Promise<T> {
    const response =
      this.#state === undefined ? this.#call(request.start) : this.#afterSave(request, this.#state)
    // With that signal, the handler has chosen that its request fails in a handover.
    const onSettled =
      request.signal !== undefined && request.signal === this.#signal
        ? undefined
        : this.host.drain.requestStarted()
    const calls = this.#ownCalls
    const { topic } = request
    const result = new Promise<T>((resolve, reject) => {
      const abandon = () => {
        const text = `${JSON.stringify(topic)} was abandoned, because the handler that sent it has failed`
        // The handler may have meant to ignore the response.
        result.catch(() => {})
        // A request that has never left fails first, with its own error.
        void Promise.resolve().then(() =>
          reject(about(new SkeinError('ERR_SKEIN_ABORTED', text), undefined, topic, true)),
        )
      }
      const settling =
        <Value>(settle: (value: Value) => void) =>
        (value: Value) => {
          calls.open.delete(abandon)
          if (calls.open.size === 0) this.#unlink(calls)
          onSettled?.()
          settle(value)
        }
      calls.open.add(abandon)
      response.then(settling(resolve), settling(reject))
    })
    return result
  }

  #afterSave<T>(request: TurnRequest<T>, state: TurnState): Promise<T> {
    const { clock } = this.host.runtime
    const calls = this.#ownCalls
    const { count } = calls
    const { to, topic } = request
    return new Promise((resolve, reject) => {
      let wait: { endMs: number; cancel(): void } | undefined
      let { start } = request
      const settle = () => {
        wait?.cancel()
        return calls.waiting.delete(fail)
      }
      const refuse = (error: unknown) => {
        if (settle()) reject(unsent(error, topic))
      }
      const fail = (why: string, code: SkeinError['code'] = 'ERR_SKEIN_ABORTED') =>
        refuse(new SkeinError(code, `${JSON.stringify(topic)} was not sent, because ${why}`))
      const release = () => {
        if (!settle()) return
        if (to !== undefined) this.#send(calls.take((one) => one.to === to && one.number <= count))
        const leftMs = wait && Math.max(1, Math.floor(wait.endMs - clock.nowMs()))
        whenDone(() => this.#call(() => start(leftMs)), resolve, reject)
      }
      calls.waiting.add(fail)
      try {
        const saved = andThen(state.captureSoFar(), () => state.whenSaved({ release })) as
          | Promise<unknown>
          | undefined
        if (saved === undefined) return
        saved.catch(refuse)
        start = bindContext(start)
        wait = this.#bound(request, fail)
      } catch (error) {
        refuse(error)
      }
    })
  }

  #bound(request: TurnRequest<unknown>, fail: (why: string, code?: SkeinError['code']) => void) {
    const { clock } = this.host.runtime
    const { timeoutMs, signal } = request.limits()
    const onAbort = () => fail('its signal aborted while it waited for a save')
    if (signal?.aborted === true) return void onAbort()
    const timer = clock.schedule(Math.min(timeoutMs, TIMER_DELAY_MAX_MS), () =>
      fail(`the changes of its handler were not saved within ${timeoutMs} ms`, 'ERR_SKEIN_TIMEOUT'),
    )
    whenAborted(signal, onAbort)
    const cancel = () => {
      timer.cancel()
      forgetAbort(signal, onAbort)
    }
    return { endMs: clock.nowMs() + timeoutMs, cancel }
  }

  awaitsUntilEnd(): void {
    this.#ownCalls.onEnd ??= this.host.drain.requestStarted()
  }

  chainHeader(): Readonly<Record<string, string>> {
    const [calls, { host }] = [this.#ownCalls, this]
    calls.link ??= linkOf(this.#addressee, host.context.fence, ++host.linkCount)
    host.links.set(this.#entity, calls.link)
    return { [CHAIN_HEADER]: extendChain(this.#callers, calls.link) }
  }

  get #addressee(): Addressee {
    return { unit: this.host.context.name, entity: this.#entity }
  }

  get #ownCalls(): Calls {
    this.#calls ??= new Calls()
    return this.#calls
  }

  #call<T>(call: (leftMs: undefined) => T): T {
    const { isCalling } = this
    this.isCalling = true
    try {
      return inTurnNow(this, () => call(undefined))
    } finally {
      this.isCalling = isCalling
    }
  }

  /** The handler can no longer get the error of a message, so that becomes a dead letter. */
  #send(messages: readonly TurnMessage[]): void {
    for (const { send, topic, bytes } of messages) {
      try {
        this.#call(send)
      } catch (error) {
        const peer = (isSkeinError(error) && error.peer) || NOBODY
        const letter = { peer, topic, bytes, count: 1, maybeDelivered: false }
        this.host.runtime.publish({ type: 'deadLetter', reason: reasonOf(error), ...letter })
      }
    }
  }
}

const NOBODY = { uid: NO_UID, nodeId: '', address: { host: '', port: 0 } }

type HeldMessage = TurnMessage & { readonly number: number }

class Calls {
  held: HeldMessage[] = []
  /** The number of the last message. */
  count = 0
  bytes = 0
  /** What `held` has for each recipient. */
  amounts: Map<unknown, HeldAmount> | undefined
  isCheckDue = false
  /** Each function fails a request that waits for a save. */
  readonly waiting = new Set<(why: string) => void>()
  /** Each function abandons a request that has no response yet. */
  readonly open = new Set<() => void>()
  /** True once its handler has thrown with such a request. */
  hasFailed = false
  link: string | undefined
  onEnd: (() => void) | undefined

  add(message: TurnMessage): void {
    this.held.push({ ...message, number: ++this.count, send: bindContext(message.send) })
    this.bytes += message.bytes
    this.amounts ??= new Map()
    const amount = this.amounts.get(message.to) ?? { messages: 0, bytes: 0 }
    amount.messages += 1
    amount.bytes += message.bytes
    this.amounts.set(message.to, amount)
  }

  take(isTaken: (message: HeldMessage) => boolean): HeldMessage[] {
    const [taken, kept]: [HeldMessage[], HeldMessage[]] = [[], []]
    for (const message of this.held) (isTaken(message) ? taken : kept).push(message)
    for (const { to, bytes } of taken) {
      const amount = this.amounts!.get(to)!
      this.bytes -= bytes
      amount.bytes -= bytes
      if (--amount.messages === 0) this.amounts!.delete(to)
    }
    this.held = kept
    return taken
  }
}

/** Several callers share the error of a save, so each request gets its own. */
function unsent(error: unknown, topic: string): unknown {
  if (!isSkeinError(error)) return error
  const { code, message, cause, retryable } = error
  return about(new SkeinError(code, message, { cause, retryable }), undefined, topic, false)
}
