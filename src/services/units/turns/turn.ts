/**
 * One run of a unit's handler, for a message or an alarm. It holds the handler's calls for `Commits`:
 *
 * - A one-way message leaves when its commit is written. An undo drops it. That of a read-only handler waits only for
 *   the commits of earlier messages.
 * - A request to a node or a router waits for those earlier commits, and saves nothing.
 * - A request to a unit first saves the changes so far, and releases the messages to that unit. So does a wait for
 *   held messages, such as `drain()`.
 *
 * `TurnMessages` also stores the messages to units that keep receipts, and limits the undo once they have left.
 */

import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { forgetAbort, whenAborted } from '../../../base/options/signals.js'
import { bindContext } from '../../../base/platform/async-context.js'
import { andThen, type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { TIMER_DELAY_MAX_MS } from '../../../base/time/clock.js'
import { isThenable } from '../../../messaging/bytes.js'
import { about, RequestDeclined } from '../../../messaging/failures.js'
import { type MessageHeaders, NO_HEADERS } from '../../../messaging/headers.js'
import {
  enterTurn,
  followAwaits,
  type HeldAmount,
  inTurnNow,
  outsideTurns,
  type RunningTurn,
  TURNS,
  type TurnMessage,
  type TurnRequest,
} from '../../../messaging/turns/running-turn.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import type { Attempt } from '../exactly-once/attempt.js'
import type { MessageTable } from '../exactly-once/message-table.js'
import type { Drain } from '../sharding/handoff-drain.js'
import type { UnitContext } from '../unit.js'
import type { Addressee } from '../unit-names.js'
import { CHAIN_HEADER, extendChain, includesAny, lastOf, linkOf, withoutChain } from './call-chain.js'
import { CommittedMessages, type TurnRuntime } from './committed-messages.js'
import { type CyclePorts, Cycles } from './cycles.js'
import { TurnMessages } from './turn-messages.js'

/** What waits for a write. */
export interface Output {
  release(): void
  /** The write has failed. */
  drop(): void
}

/** What a turn needs of the state that its handler works on. */
export interface TurnState {
  /** Records the changes so far for the next write, without a commit. Returns true if there are any. */
  captureSoFar(): NowOrLater<boolean>
  /** Releases `output` once the recorded state is saved. Returns undefined if it has done so at once. */
  whenSaved(output: Output): Promise<unknown> | undefined
}

/** What the turns of one incarnation of a unit share. */
export class TurnHost {
  linkCount = 0
  readonly messages: CommittedMessages
  readonly cycles: Cycles

  constructor(
    readonly context: Pick<UnitContext, 'name' | 'fence' | 'signal'>,
    readonly runtime: TurnRuntime,
    readonly drain: Pick<Drain, 'requestStarted'>,
    sendProbe: CyclePorts['send'] = () => {},
    /** Undefined unless the unit is persisted. */
    readonly table?: MessageTable,
  ) {
    const { clock, dateMs } = runtime
    this.messages = new CommittedMessages(runtime)
    this.cycles = new Cycles(context.name, { clock, dateMs, send: sendProbe })
  }

  /** Whether a running turn is among the callers of the request that has these headers. */
  awaits(headers: MessageHeaders): boolean {
    const callers = headers[CHAIN_HEADER]
    return callers !== undefined && includesAny(callers, this.cycles.awaiting.values())
  }
}

export class Turn implements RunningTurn, Output {
  isRunning = false
  isUndone = false
  isCalling = false
  #isReadOnly = false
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
  /** Undefined until the turn has an entry to store. */
  messages: TurnMessages | undefined
  /** Whether it has reached its handler, or was refused before that to end a cycle. */
  #admission: 'waiting' | 'admitted' | 'refused' = 'waiting'
  #endWait: (() => void) | undefined

  constructor(
    private readonly host: TurnHost,
    headers = NO_HEADERS,
    attempt?: Attempt,
  ) {
    this.#callers = headers === NO_HEADERS ? undefined : headers[CHAIN_HEADER]
    this.headers = this.#callers === undefined ? headers : withoutChain(headers)
    if (attempt !== undefined) this.messages = new TurnMessages(this, host.table!, attempt)
  }

  get holdsMessages(): boolean {
    return this.#state !== undefined
  }

  /** A singleton or job counts as one entity, whose id is its name. */
  get entityId(): string {
    return this.#entity ?? this.host.context.name
  }

  get isStopping(): boolean {
    return (this.#signal ?? this.host.context.signal).aborted
  }

  /** Names the entity that the message is for. */
  address(entity: string, signal: AbortSignal): void {
    this.#entity = entity
    this.#signal = signal
  }

  /** Call it just before the handler. Throws `RequestDeclined` if that must not run. */
  admit(isReadOnly: boolean): void {
    if (this.#admission === 'refused') throw new RequestDeclined()
    this.#admission = 'admitted'
    this.#endWait?.()
    this.messages?.attempt?.admit(isReadOnly)
  }

  /** `queued` is the result of the mailbox. It fails if the turn ahead keeps waiting for this one. */
  unlessCycle<T>(queued: NowOrLater<T>): NowOrLater<T> {
    const mayWait = this.#callers !== undefined && this.#admission === 'waiting' && queued instanceof Promise
    return mayWait ? this.#watchWait(queued) : queued
  }

  #watchWait<T>(queued: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const endWait = this.host.cycles.add(this.#entity, lastOf(this.#callers!), (error) => {
        this.#admission = 'refused'
        endWait()
        reject(error)
      })
      this.#endWait = endWait
      void queued.then(resolve, reject).then(endWait)
    })
  }

  /** Returns undefined if a message through `post` to this recipient is not stored. */
  messagesTo(post: unknown, to: Addressee): TurnMessages | undefined {
    const { table } = this.host
    const mayStore = this.isRunning && this.#state !== undefined && !this.#isReadOnly && table?.keepsReceipts
    if (!mayStore || post !== table.exchange.post || table.exchange.isMixed) return undefined
    // A message must not overtake those that were stored before their recipient's first start.
    const isStored =
      table.exchange.mayKeepReceipts(to) || table.outbox.hasMessageTo(to) || this.messages?.hasSentTo(to)
    if (!isStored) return undefined
    this.messages ??= new TurnMessages(this, table)
    return this.messages
  }

  /** Runs a handler whose unit has no state to save. */
  run<T>(handler: () => NowOrLater<T>): NowOrLater<T> {
    let result: NowOrLater<T>
    this.admit(false)
    try {
      result = this.begin(handler)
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

  /** Calls the handler. Call `end` when it has finished. Only with a `state` does the turn hold calls. */
  begin<T>(handler: () => T, state?: TurnState, isReadOnly = false): T {
    this.#state = state
    this.#isReadOnly = isReadOnly
    this.isRunning = true
    TURNS.count += 1
    if (state !== undefined) followAwaits()
    if (TURNS.storage !== undefined) return enterTurn(this, handler)
    const result = inTurnNow(this, handler)
    // The later calls of this turn cannot be seen.
    if (isThenable(result) && followAwaits()) this.awaitsUntilEnd()
    return result
  }

  end(): void {
    if (!this.isRunning) return
    this.isRunning = false
    TURNS.count -= 1
    if (this.#calls === undefined) return
    this.#calls.onEnd?.()
    this.#unlink(this.#calls)
  }

  /** The turn no longer waits for the requests that it has made so far. */
  #unlink(calls: Calls): void {
    const { awaiting } = this.host.cycles
    if (awaiting.get(this.#entity)?.link === calls.link) awaiting.delete(this.#entity)
    calls.link = undefined
  }

  /** Drops the messages that the handler's other branches and timers send from now on. */
  undo(): void {
    if (!this.isUndone) TURNS.count += 1
    this.isUndone = true
  }

  release(): void {
    this.#release(all)
    this.messages?.settle()
  }

  #release(isTaken: (message: HeldMessage) => boolean): void {
    if (this.#calls !== undefined)
      for (const message of this.#calls.take(isTaken)) this.host.messages.send(message)
  }

  drop(): void {
    this.undo()
    this.messages?.undo()
    this.messages?.settle()
    this.dropHeld()
  }

  dropHeld(): void {
    for (const message of this.#calls?.take(all) ?? []) this.host.messages.report(message, 'undone')
  }

  /** Returns a function that releases the messages so far, or only those to one recipient. */
  messagesSoFar(to?: unknown): () => void {
    const count = this.#calls?.count ?? 0
    return () => this.#release((one) => one.number <= count && (to === undefined || one.to === to))
  }

  hold(message: TurnMessage): void {
    if (this.isUndone) return this.host.messages.report(message, 'undone')
    this.host.messages.refuseIfFull(message.to)
    const calls = this.#ownCalls
    const { heldMessagesMax, heldBytesMax } = DELIVERY_LIMITS
    if (calls.held.length >= heldMessagesMax || calls.bytes > heldBytesMax) {
      const text = `a handler may hold ${heldMessagesMax} messages or ${heldBytesMax} bytes until its save; nothing was queued. Await context.save(), which sends them`
      throw about(new SkeinError('ERR_SKEIN_OUTBOX_FULL', text), undefined, message.topic, false)
    }
    calls.add(message)
    // The response reports a failed write.
    if (this.#isReadOnly) this.#state!.whenSaved(this)?.catch(() => {})
  }

  async captureSoFar(): Promise<void> {
    await this.#state?.captureSoFar()
  }

  heldFor(to: unknown): HeldAmount | undefined {
    return this.#calls?.amounts?.get(to)
  }

  request<T>(request: TurnRequest<T>): Promise<T> {
    const calls = this.#ownCalls
    const response =
      this.#state === undefined ? this.#call(request.start) : this.#afterSave(request, this.#state)
    // With that signal, the handler has chosen that its request fails in a handover.
    const onSettled =
      request.signal !== undefined && request.signal === this.#signal
        ? undefined
        : this.host.drain.requestStarted()
    calls.requests.add(request)
    const result = response.finally(() => {
      calls.requests.delete(request)
      if (calls.requests.size === 0) this.#unlink(calls)
      onSettled?.()
      // The handler may have thrown before it could await the response.
      if (this.isUndone) result.catch(() => {})
    })
    return result
  }

  #afterSave<T>(request: TurnRequest<T>, state: TurnState): Promise<T> {
    const { clock } = this.host.runtime
    const { to, topic } = request
    return new Promise((resolve, reject) => {
      const releaseMessages = to === undefined ? undefined : this.messagesSoFar(to)
      let wait: { endMs: number; cancel(): void } | undefined
      let { start } = request
      let isRefused = false
      const refuse = (error: unknown) => {
        wait?.cancel()
        isRefused = true
        reject(unsent(error, topic))
      }
      const fail = (why: string, code: SkeinError['code'] = 'ERR_SKEIN_ABORTED') =>
        refuse(new SkeinError(code, `${JSON.stringify(topic)} was not sent, because ${why}`))
      const release = (hasChanges: boolean) => {
        if (isRefused) return
        if (hasChanges && this.isUndone) return fail('the changes of its handler were undone')
        wait?.cancel()
        releaseMessages?.()
        const leftMs = wait && Math.max(1, Math.floor(wait.endMs - clock.nowMs()))
        whenDone(() => this.#call(() => start(leftMs)), resolve, reject)
      }
      try {
        const saved = andThen(to !== undefined && state.captureSoFar(), (hasChanges) =>
          state.whenSaved({ release: () => release(hasChanges), drop() {} }),
        ) as Promise<unknown> | undefined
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
      fail(`the state of its unit was not saved within ${timeoutMs} ms`, 'ERR_SKEIN_TIMEOUT'),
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
    if (calls.link === undefined) {
      calls.link = linkOf(this.#addressee, host.context.fence, ++host.linkCount)
      const caller = this.#callers && lastOf(this.#callers)
      host.cycles.awaiting.set(this.#entity, { link: calls.link, caller, requests: calls.requests })
    }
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
}

const all = () => true

type HeldMessage = TurnMessage & { readonly number: number }

class Calls {
  held: HeldMessage[] = []
  /** The number of the last message. */
  count = 0
  bytes = 0
  /** What `held` has for each recipient. */
  amounts: Map<unknown, HeldAmount> | undefined
  /** The requests that have no response yet. */
  readonly requests = new Set<TurnRequest<unknown>>()
  link: string | undefined
  onEnd: (() => void) | undefined

  add(message: TurnMessage): void {
    this.held.push({ ...message, number: ++this.count, send: bindContext(() => outsideTurns(message.send)) })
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
