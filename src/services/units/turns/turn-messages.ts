/**
 * The entries that one turn adds to its unit's table: its outgoing messages, and the receipt of its own message. They
 * enter the table with a capture of the state, and an undo removes them together (E2).
 *
 * Each such capture is a *point*. An undo returns to the last point that another unit may have acted on, or that
 * `save()` has stored (E8). The result is what a crash at that point would have left.
 */
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { currentContext } from '../../../base/platform/async-context.js'
import { Deferred } from '../../../base/time/deferred.js'
import type { Payload } from '../../../messaging/bytes.js'
import type { MessageType } from '../../../messaging/codecs/message-type.js'
import { about } from '../../../messaging/failures.js'
import { outsideTurns, type TurnRequest } from '../../../messaging/turns/running-turn.js'
import { aborted } from '../delivery/errors.js'
import type { Recipient } from '../delivery/pending-message.js'
import type { ReadOptions } from '../delivery/unit.js'
import type { Attempt } from '../exactly-once/attempt.js'
import type { MessageTable } from '../exactly-once/message-table.js'
import { isAnswer, Outgoing, type RequestLimits, type Stage } from '../exactly-once/outbox.js'
import type { UnitAnswer } from '../unit.js'
import { type Addressee, topicOf } from '../unit-names.js'
import type { StateRecord } from './commits.js'
import type { Turn } from './turn.js'

interface Point {
  readonly record: StateRecord
  /** Releases the messages that the handler had sent by then. */
  readonly release: () => void
}

interface Item {
  readonly message: Outgoing
  /** The index of the point that has stored it. */
  storedAt: number
  /** That of the point that has deleted it, after its handler had seen it fail. */
  droppedAt: number
  /** For a request: it may change its recipient. */
  isWrite: boolean
  /** Its handler has stopped waiting before it was saved, so it leaves like a `send`. */
  isLate?: boolean
  /** Settles once that is known. */
  asked?: Promise<Uint8Array | undefined>
}

type Call = Pick<TurnRequest<unknown>, 'topic' | 'addressee' | 'signal'> & { limits(): RequestLimits }

const NEVER = Number.POSITIVE_INFINITY
const ACTED: readonly Stage[] = ['due', 'sent', 'awaited', 'done']

export class TurnMessages {
  readonly #items: Item[] = []
  /** The items before this index are past a point. */
  #passed = 0
  /** The failed requests that the next point deletes. */
  readonly #failed: Item[] = []
  readonly #points: (Point | undefined)[] = []
  /** The index of the last point that must stay, as far as that is certain. */
  #kept = -1
  #sentTo: Set<string> | undefined
  #lastRequests: Map<string, Item> | undefined
  /** Resolves when the last write of the turn has succeeded or failed. */
  #settled: Deferred<void> | undefined
  /** Defined after an undo. */
  #undone: { readonly kept: Point | undefined } | undefined
  #hasEnded = false

  constructor(
    private readonly turn: Turn,
    private readonly table: MessageTable,
    readonly attempt?: Attempt,
  ) {}

  get hasEntries(): boolean {
    return this.#passed > 0 || this.attempt?.isStored === true
  }

  send(to: Recipient, type: MessageType | undefined, payload: Payload, options: ReadOptions): void {
    const item = this.#itemOf(to, type, payload, options, false)
    this.#hold(item.message)
    this.#items.push(item)
    this.table.outbox.keepContextHeaders(item.message)
  }

  #hold(message: Outgoing): void {
    const [{ type, bytes }, to] = [message, topicOf(message.to)]
    const send = () => {
      message.context = currentContext()
      this.table.outbox.release(message)
    }
    this.turn.hold({ to, topic: type?.topic ?? to, bytes, send })
    this.#sentTo = (this.#sentTo ?? new Set<string>()).add(to)
  }

  hasSentTo(to: Addressee): boolean {
    return this.#sentTo?.has(topicOf(to)) === true
  }

  /** `signal` is the one that the handler has passed. */
  async request(
    to: Recipient,
    type: MessageType | undefined,
    payload: Payload,
    options: ReadOptions,
    signal: AbortSignal | undefined,
  ): Promise<Uint8Array> {
    const { turn, table } = this
    const { clock } = table.exchange
    if (options.signal?.aborted) throw aborted(to, false)
    const item = this.#itemOf(to, type, payload, options, true)
    const [{ message }, path] = [item, topicOf(to)]
    const deadlineMs = clock.nowMs() + options.timeoutMs
    const limits = (): RequestLimits => {
      const timeoutMs = Math.max(1, Math.floor(deadlineMs - clock.nowMs()))
      return { timeoutMs, signal: options.signal, headers: options.headers, idempotent: options.idempotent }
    }
    const call = { topic: type?.topic ?? path, addressee: to, signal, limits }
    this.#lastRequests ??= new Map()
    this.#settled ??= new Deferred()
    const last = this.#lastRequests.get(path)
    const earlier = last && ['held', 'awaited'].includes(last.message.stage) ? last : undefined
    this.#lastRequests.set(path, item)
    this.#items.push(item)
    // A read must not overtake a write of the same handler.
    const isBehind = earlier?.isWrite === true || turn.heldFor(path) !== undefined
    const isReadOnly = table.exchange.isReadOnly(to, type)
    item.isWrite = isBehind || message.key !== undefined || isReadOnly === false
    const isLikelyStored = item.isWrite || !isReadOnly
    if (isLikelyStored) table.outbox.keepContextHeaders(message)
    try {
      if (!item.isWrite) {
        item.asked = this.#ask(item, call, isReadOnly, earlier)
        const response = await item.asked
        if (response !== undefined) return response
        if (!isLikelyStored) table.outbox.keepContextHeaders(message)
      }
      const response = await this.#afterWrite(message, call, () => table.outbox.request(message, limits()))
      if (message.stage === 'done') this.keep(item.storedAt)
      return response
    } catch (error) {
      if (isSkeinError(error) && this.#leavesLate(item)) {
        const text = `${error.message}. It stays stored, and leaves with the next save of its handler`
        throw about(new SkeinError(error.code, text, { cause: error.cause }), undefined, call.topic, true)
      }
      if (message.stage === 'held' || message.stage === 'failed') this.#onFailed(item)
      throw error
    }
  }

  /** A write that is late or has failed may still reach a disk, and the next owner would then send the request. */
  #leavesLate(item: Item): boolean {
    const { message, isWrite } = item
    const isStored = isWrite && message.stage === 'held' && message.number !== ''
    if (!isStored || !this.turn.isRunning || this.#undone !== undefined) return false
    try {
      this.#hold(message)
      item.isLate = true
    } catch {
      // The handler holds too many messages, so the request fails after all.
    }
    return item.isLate === true
  }

  /** Resolves with undefined if the request must be stored after all. */
  async #ask(item: Item, call: Call, isReadOnly: boolean | undefined, earlier: Item | undefined) {
    const { message } = item
    const { outbox } = this.table
    const { turn } = this
    let captured: Promise<unknown> | undefined
    const start = () => {
      // Its point must not have what the handler does until the verdict. A capture starts no write.
      if (!isReadOnly && turn.isRunning) captured = turn.captureSoFar().catch(() => {})
      return outbox.ask(message, call.limits())
    }
    const [outcome] = await Promise.allSettled([turn.request({ ...call, start }), earlier?.asked])
    await captured
    if (outcome.status === 'rejected') {
      const error = outcome.reason
      // A handler that writes has not run, and never will. Its caller must not wait for that effect.
      if (!isReadOnly && !isAnswer(error)) Object.assign(error, { maybeHandled: false })
      throw error
    }
    const response = outcome.value
    item.isWrite = response === undefined || earlier?.isWrite === true
    if (item.isWrite) return undefined
    message.stage = 'plain'
    outbox.remove(message)
    return response
  }

  /** Calls `start` once the message is saved with the handler's changes so far. */
  async #afterWrite<T>(message: Outgoing, call: Call, start: () => Promise<T>): Promise<T> {
    const { topic } = call
    message.context = outsideTurns(currentContext)
    const startIfStored = () => {
      if (message.number !== '') return start()
      const why = `${JSON.stringify(topic)} was not sent, because the changes of its handler were undone`
      throw about(new SkeinError('ERR_SKEIN_ABORTED', why), undefined, topic, false)
    }
    const to = message.number === '' ? topicOf(message.to) : undefined
    if (this.turn.isRunning) return this.turn.request({ ...call, to, start: startIfStored })
    await this.#settled!.promise
    return startIfStored()
  }

  /** Call it as the state is serialized. Call the result in the step that stores the record: it returns the point's index. */
  mark(): (record: StateRecord) => number {
    const { outbox } = this.table
    const [count, failed, release] = [this.#items.length, this.#failed.slice(), this.turn.messagesSoFar()]
    return (record) => {
      if (this.#hasEnded || this.#undone !== undefined) return -1
      const index = this.#points.push({ record, release }) - 1
      for (const item of failed) {
        item.droppedAt = Math.min(item.droppedAt, index)
        outbox.remove(item.message, item.message.head.sender)
      }
      for (; this.#passed < count; this.#passed += 1) {
        const item = this.#items[this.#passed]!
        if (item.message.stage !== 'held') continue
        item.storedAt = index
        outbox.store(item.message)
      }
      if (this.turn.isRunning) this.attempt?.begin()
      return index
    }
  }

  /** No undo returns behind this point. So the earlier ones are freed, because each has a copy of the state. */
  keep(index: number): void {
    this.#points.fill(undefined, Math.max(0, this.#kept), Math.max(0, index))
    this.#kept = Math.max(this.#kept, index)
  }

  /** Stores the outcome. `respond` returns the answer, or throws. `isChanged`: the state has changed regardless. */
  end(respond: () => UnitAnswer, isChanged = false): void {
    if (this.#hasEnded) return
    this.#hasEnded = true
    // The handler has not lived to see these failures at a point.
    if (this.#undone === undefined) for (const { message } of this.#failed) this.table.outbox.remove(message)
    let answer: UnitAnswer
    try {
      answer = respond()
    } catch (error) {
      const isKept = this.#undone
        ? this.#undone.kept !== undefined
        : isChanged || this.#passed > 0 || this.#kept >= 0
      return isKept ? this.attempt?.begin() : this.attempt?.fail(error, this.turn.isStopping)
    }
    if (this.#undone === undefined) this.attempt?.succeed(answer)
  }

  /** Removes the entries after the point that must stay, and returns that point. Put its record back in the same step. */
  undo(): Point | undefined {
    const { outbox } = this.table
    if (this.#undone === undefined) {
      let index = this.#kept
      for (const { message, storedAt } of this.#items)
        if (ACTED.includes(message.stage)) index = Math.max(index, storedAt)
      this.#undone = { kept: this.#points[index] }
      for (const { message, storedAt, droppedAt } of this.#items)
        if (storedAt > index) outbox.remove(message, message.head.sender)
        else if (message.stage === 'failed' && droppedAt > index) this.#sendAgain(message)
      this.#undone.kept?.release()
      for (const { message, isLate } of this.#items)
        if (isLate && message.stage === 'held' && message.number !== '') this.#sendAgain(message)
    }
    if (this.#undone.kept === undefined) this.attempt?.clear()
    else this.attempt?.begin()
    return this.#undone.kept
  }

  /** The last write of the turn has succeeded or failed. */
  settle(): void {
    this.#settled?.resolve()
  }

  #itemOf(
    to: Recipient,
    type: MessageType | undefined,
    payload: Payload,
    options: ReadOptions,
    isRequest: boolean,
  ): Item {
    const { exchange, outbox } = this.table
    const { unit, entity } = to
    const { headers, key } = options
    const atMs = exchange.date.nowMs()
    const head = {
      sender: this.turn.entityId,
      unit,
      entity,
      headers,
      key,
      isRequest: isRequest || undefined,
      atMs,
    }
    const message = new Outgoing(head, to, type, payload)
    const refusal = outbox.refusalOf(message)
    if (refusal !== undefined) throw about(refusal, undefined, type?.topic ?? topicOf(to), false)
    return { message, storedAt: NEVER, droppedAt: NEVER, isWrite: false }
  }

  /** The request stays in the table as long as the stored state is from before its failure. */
  #onFailed(item: Item): void {
    const { message } = item
    message.stage = 'failed'
    this.table.outbox.leaveChannel(message)
    if (message.number === '') return
    if (this.#undone !== undefined) this.#sendAgain(message)
    else if (this.#hasEnded) this.table.outbox.remove(message)
    else this.#failed.push(item)
  }

  /** Nobody waits for it now. It gets a new number, because a floor may cover the old one. */
  #sendAgain(failed: Outgoing): void {
    const { outbox } = this.table
    const message = new Outgoing(failed.head, failed.to, failed.type, failed.payload)
    outbox.remove(failed)
    outbox.store(message)
    void this.table.untilSaved().then((isSaved) => isSaved && outbox.release(message))
  }
}
