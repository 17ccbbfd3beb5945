/**
 * The recipient's side of a delegated `requestAll`. After a delegate fails, the same request can arrive again
 * by another path. Requests and replies are therefore cached, so that the handler runs at most once.
 */

import type { Uid } from '../../base/address.js'
import { Deadline } from '../../base/time/deadlines.js'
import { FailureCode } from '../../wire/data-frame.js'
import { bytesFor, isThenable, type Payload } from '../bytes.js'
import { RESERVED_TOPICS } from '../dispatch/topics.js'
import { failureText, LEAVING } from '../failures.js'
import { decodeHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { InboundContext } from '../message-context.js'
import { encodeErrorDetails } from '../remote-error.js'
import type { BorrowedBytes, MessageContext, Sender } from '../types.js'
import { REQUEST_ALL_LIMITS as LIMITS } from './limits.js'
import { memberOf, type RequestAllPorts } from './ports.js'
import { failureReply, NO_BYTES, type Question, REPLY, reply } from './protocol.js'

interface Asker {
  /** Requests with a lower sequence number are stale and are not handled. */
  floor: number
  readonly questions: Map<number, CachedRequest>
}

interface CachedRequest {
  readonly asker: Asker
  readonly number: number
  readonly context: InboundContext
  readonly deadline: Deadline
  /** A promise while the handler runs, and undefined once the reply has been discarded. */
  reply: Uint8Array | Promise<Uint8Array> | undefined
}

export class Responder {
  private readonly askers = new Map<Uid, Asker>()
  /** All cached requests, oldest first. */
  private readonly cache = new Set<CachedRequest>()
  private cachedBytes = 0
  private runningHandlers = 0

  constructor(private readonly ports: RequestAllPorts) {}

  /**
   * Runs the handler with the borrowed `bytes`, or returns the cached reply to a duplicate. `carrier` is the
   * context of the enclosing request, from a delegate or from the original caller (the asker).
   */
  answer(question: Question, bytes: Uint8Array, carrier: MessageContext): Uint8Array | Promise<Uint8Array> {
    const from = this.senderOf(question, carrier.from)
    if (from === undefined) return reply(REPLY.askYourself)
    const asker = this.askerOf(from.uid)
    this.raiseFloor(asker, question.floor)
    const known = asker.questions.get(question.number)
    if (known?.reply !== undefined) return known.reply
    if (known !== undefined || question.number < asker.floor)
      return failureReply(
        FailureCode.remoteError,
        'it may have been handled, but the response was lost in transit',
      )
    const { plane, contextHost } = this.ports.endpoint
    const untilMs = plane.nowMs() + question.timeoutMs
    const headers = decodeHeaders(Buffer.from(question.headers))
    const context = new InboundContext(from, question.topic, carrier.lane, headers, contextHost, untilMs)
    const deadline = new Deadline(() => this.discardReply(entry))
    const entry: CachedRequest = { asker, number: question.number, context, deadline, reply: undefined }
    this.addToCache(entry)
    plane.set(deadline, untilMs)
    return this.cacheReply(entry, this.handle(bytes, context))
  }

  cancel(asker: Uid, number: number, from: Sender): void {
    const entry = this.askers.get(asker)?.questions.get(number)
    if (entry !== undefined && this.senderOf({ asker }, from) !== undefined) this.discardReply(entry)
  }

  /** Clears the state of a removed member. */
  forget(uid: Uid): void {
    for (const entry of this.askers.get(uid)?.questions.values() ?? []) this.drop(entry)
    this.askers.delete(uid)
  }

  close(): void {
    for (const uid of [...this.askers.keys()]) this.forget(uid)
  }

  /**
   * Resolves the original caller. A forwarded request is accepted only if both delegate and caller are
   * members.
   */
  private senderOf({ asker }: Pick<Question, 'asker'>, carrier: Sender): Sender | undefined {
    if (asker === carrier.uid) return carrier
    if (!this.ports.endpoint.options.relay || memberOf(this.ports, carrier.uid) === undefined)
      return undefined
    const member = memberOf(this.ports, asker)
    return member && { uid: member.uid, nodeId: member.nodeId, address: member.address }
  }

  private askerOf(uid: Uid): Asker {
    const asker = this.askers.get(uid) ?? { floor: 0, questions: new Map() }
    this.askers.delete(uid)
    this.askers.set(uid, asker)
    // Evict the least recent caller, because non-members never produce a removal event.
    if (this.askers.size > LIMITS.cachedMax) this.forget(this.askers.keys().next().value!)
    return asker
  }

  private raiseFloor(asker: Asker, floor: number): void {
    asker.floor = Math.max(asker.floor, floor)
    for (const entry of asker.questions.values()) {
      if (entry.number >= floor) break
      this.drop(entry)
    }
  }

  private addToCache(entry: CachedRequest): void {
    entry.asker.questions.set(entry.number, entry)
    this.cache.add(entry)
    if (this.cache.size <= LIMITS.cachedMax) return
    // Evict the oldest entry. Its handler still runs and replies; only a duplicate is now refused.
    const oldest = this.cache.values().next().value!
    oldest.asker.floor = Math.max(oldest.asker.floor, oldest.number + 1)
    if (oldest.reply instanceof Promise) oldest.reply = undefined
    this.drop(oldest)
  }

  private handle(bytes: Uint8Array, context: InboundContext): Uint8Array | Promise<Uint8Array> {
    const { endpoint } = this.ports
    const { topics } = endpoint
    const { topic } = context
    const handler = topic.startsWith(RESERVED_TOPICS)
      ? undefined
      : topics.handlerOf(topics.named(topic), bytes.length)
    if (handler === undefined) return failureReply(FailureCode.noHandler, topics.otherKindText(topic))
    if (endpoint.isLeaving) return failureReply(FailureCode.noHandler, LEAVING)
    if (this.runningHandlers >= MESSAGING_LIMITS.inboundRequestsMax)
      return failureReply(FailureCode.busy, 'too many requests are being handled')
    const answered = (answer: Payload | undefined | void) =>
      reply(REPLY.answered, bytesFor(topic, answer ?? NO_BYTES))
    const threw = (error: unknown) => {
      const code = endpoint.handlerFailed(error, context)
      if (code !== FailureCode.remoteError) return failureReply(code, failureText(error))
      return failureReply(
        code,
        failureText(error),
        encodeErrorDetails(error, endpoint.options.errorProperties),
      )
    }
    try {
      const result = handler(bytes as BorrowedBytes, context)
      if (!isThenable(result)) return answered(result)
      this.runningHandlers += 1
      return Promise.resolve(result)
        .then(answered)
        .catch(threw)
        .finally(() => {
          this.runningHandlers -= 1
        })
    } catch (error) {
      return threw(error)
    }
  }

  private cacheReply(
    entry: CachedRequest,
    outcome: Uint8Array | Promise<Uint8Array>,
  ): Uint8Array | Promise<Uint8Array> {
    entry.reply = outcome
    if (outcome instanceof Promise)
      void outcome.then((late) => entry.reply === outcome && this.cacheReply(entry, late))
    else if (this.cachedBytes + outcome.length > LIMITS.cachedBytesMax) entry.reply = undefined
    else this.cachedBytes += outcome.length
    return outcome
  }

  /**
   * Discards the reply but keeps the sequence number, so that a late delegate cannot run the handler again.
   */
  private discardReply(entry: CachedRequest): void {
    const { reply: kept } = entry
    entry.reply = undefined
    this.ports.endpoint.plane.clear(entry.deadline)
    if (kept instanceof Promise) entry.context.abort()
    else this.cachedBytes -= kept?.length ?? 0
  }

  private drop(entry: CachedRequest): void {
    this.discardReply(entry)
    entry.asker.questions.delete(entry.number)
    this.cache.delete(entry)
  }
}
