/**
 * The outgoing messages of one unit (E4). Each is in the unit's table until its recipient has a receipt for it. The
 * messages from one entity to one recipient form a *channel*, which keeps their order (E6).
 */
import { isSkeinError, SkeinError } from '../../../base/errors.js'
import { inCleanContext, type SavedContext } from '../../../base/platform/async-context.js'
import { type Linked, LinkedList } from '../../../base/platform/linked-list.js'
import { andThen } from '../../../base/platform/now-or-later.js'
import { backoffMs } from '../../../base/time/delays.js'
import type { Payload } from '../../../messaging/bytes.js'
import type { MessageType } from '../../../messaging/codecs/message-type.js'
import { about, textOf } from '../../../messaging/failures.js'
import type { MessageHeaders, StoredContext } from '../../../messaging/headers.js'
import * as json from '../../../wire/json.js'
import type { Entry } from '../../snapshots/format/entity-table.js'
import { exceededLimit, type HeldLoad } from '../delivery/buffer-limits.js'
import { bufferFull } from '../delivery/errors.js'
import { DELIVERY_LIMITS } from '../delivery/limits.js'
import type { Recipient } from '../delivery/pending-message.js'
import { encodeType } from '../delivery/protocol.js'
import { declined, reasonIn, type Stamp, verdictOf } from '../delivery/stamp.js'
import {
  type AttemptOptions,
  attempt,
  isTransient,
  retryPauseMs,
  type StampedCall,
  type Stamper,
  untilAnswered,
} from '../delivery/stamped-calls.js'
import { UNIT_LIMITS } from '../limits.js'
import { OPERATOR_LIMITS } from '../operator/limits.js'
import { type Addressee, pathOf, textOfAddressee, topicOf } from '../unit-names.js'
import {
  entryId,
  type Floor,
  messageNumber,
  namesIn,
  type Outcome,
  type OutgoingHead,
  PARKING,
  readOutgoing,
  writeOutgoing,
} from './entries.js'
import { ONCE_LIMITS } from './limits.js'
import type { MessageTable } from './message-table.js'

/**
 * - `held`: its handler may still undo it.
 * - `due`, `sent`: its channel resends it until it is answered.
 * - `awaited`: its handler waits for the response.
 * - `failed`: that request will never be handled.
 * - `done`: its recipient has it.
 * - `plain`: its recipient needs or keeps no receipt, so it leaves at most once.
 */
export type Stage = 'held' | 'due' | 'sent' | 'awaited' | 'failed' | 'done' | 'plain'

export class Outgoing implements StampedCall, Linked<Outgoing> {
  stage: Stage = 'held'
  /** Empty unless it is in the table. */
  number = ''
  maybeHandled = false
  /** Why it is parked, or else why its last attempt has failed. */
  error: string | undefined
  isParked: boolean
  channel: Channel | undefined
  previous: Outgoing | undefined
  next: Outgoing | undefined
  /** The last message before it in its channel that is no request. */
  lastSend: Outgoing | undefined
  /** The async context of its handler, so that interceptors see the trace. */
  context: SavedContext | undefined
  /** True while an interceptor awaits, and `head` lacks what they derive from that context. */
  isHeadPending = false
  readonly key: string | undefined
  readonly bytes: number

  /** The payload of a message that was loaded begins with the name of its type. */
  constructor(
    public head: OutgoingHead,
    readonly to: Recipient,
    readonly type: MessageType | undefined,
    readonly payload: Payload,
  ) {
    this.key = head.key
    this.error = head.error
    this.isParked = head.error !== undefined
    this.bytes = Buffer.byteLength(payload)
  }

  get storedContext(): StoredContext | undefined {
    return this.context === undefined ? this.head : undefined
  }

  get headers(): MessageHeaders | undefined {
    const derived = this.storedContext?.contextHeaders
    return derived === undefined ? this.head.headers : { ...this.head.headers, ...derived }
  }
}

class Channel extends LinkedList<Outgoing> {
  /** The first message that may be due. */
  cursor: Outgoing | undefined
  inFlight = 0
  /** The pauses since the last answer. */
  failures = 0
  pause: { cancel(): void } | undefined

  constructor(readonly name: string) {
    super()
  }
}

export type RequestLimits = AttemptOptions & { readonly timeoutMs: number }

const NO_LOAD: HeldLoad = { messages: 0, bytes: 0 }

export class Outbox {
  /** By number, in that order. */
  readonly messages = new Map<string, Outgoing>()
  /** For operators: those that are parked, or have failed an attempt after a long wait. */
  readonly stuck = new Set<Outgoing>()
  readonly #channels = new Map<string, Channel>()
  /** By recipient. */
  readonly #loads = new Map<string, HeldLoad>()
  readonly #total: HeldLoad = { messages: 0, bytes: 0 }
  readonly #epoch: number
  #count = 0
  /** Imported messages that are held, by sender. */
  readonly #imported = new Map<string, Outgoing[]>()
  #importTimer: { cancel(): void } | undefined

  constructor(
    private readonly table: MessageTable,
    stored: readonly Entry[],
  ) {
    const last = json.decode(json.count, table.get(entryId('epoch')) ?? '') ?? 0
    this.#epoch = Math.max(last + 1, table.unit.fence)
    const entries = stored.filter(({ id }) => namesIn(id, 'outgoing')).sort((a, b) => (a.id < b.id ? -1 : 1))
    for (const { id, state } of entries) {
      const { head, bytes } = readOutgoing(state!)
      const message = new Outgoing(head, table.exchange.post.recipient(head), undefined, bytes)
      message.maybeHandled = true
      this.#enter(message, namesIn(id, 'outgoing')![0])
      this.releaseOnceSaved(message, 0)
    }
  }

  /** The error for a message that exceeds a limit. */
  refusalOf({ to, bytes }: Outgoing): SkeinError | undefined {
    const full = exceededLimit(this.#loads.get(pathOf(to)) ?? NO_LOAD, this.#total, bytes, true)
    if (full !== undefined) return bufferFull(to, full)
    if (bytes <= this.#bytesMax) return undefined
    const text = `a message to ${textOfAddressee(to)} has ${bytes} bytes, but messageBytesMax allows ${this.#bytesMax}; it was not sent`
    return new SkeinError('ERR_SKEIN_FRAME_TOO_LARGE', text)
  }

  /** Puts the message into the table. It stays there until it is released. */
  store(message: Outgoing): void {
    const { table } = this
    if (this.#count === 0 || table.get(entryId('epoch')) === undefined)
      table.put(entryId('epoch'), json.encode(json.count, this.#epoch))
    this.#enter(message, messageNumber(this.#epoch, this.#count++))
    this.#write(message)
  }

  #write({ head, type, payload, number }: Outgoing): void {
    const entry = writeOutgoing(head, type === undefined ? '' : encodeType(type), payload)
    this.table.put(entryId('outgoing', number), entry, head.sender)
  }

  /** Call it in the async context of the message's handler. If an interceptor awaits, its headers may need another write. */
  keepContextHeaders(message: Outgoing): void {
    const found = this.table.exchange.storedContextOf(message)
    if (found === undefined) return
    message.isHeadPending = true
    void andThen(found, (stored) => {
      message.head = { ...message.head, ...stored }
      message.isHeadPending = false
      if (message.number === '' || this.table.hasEnded) return
      this.#write(message)
      void this.table.untilSaved()
    })
  }

  /** Whether a message to this recipient is in the table, or has left it and is not sent yet. */
  hasMessageTo(to: Addressee): boolean {
    return this.#loads.has(pathOf(to))
  }

  /** Its deletion joins the next write. */
  remove(message: Outgoing, entity?: string): void {
    if (!this.messages.delete(message.number)) return
    this.table.put(entryId('outgoing', message.number), undefined, entity)
    this.stuck.delete(message)
    this.#account(message, -1)
    this.leaveChannel(message)
    message.number = ''
  }

  /** Later messages no longer wait for this one. */
  leaveChannel(message: Outgoing): void {
    const { channel } = message
    if (channel === undefined) return
    message.channel = undefined
    if (channel.cursor === message) channel.cursor = message.next
    for (let { next } = message; next?.lastSend === message; next = next.next)
      next.lastSend = message.lastSend
    channel.delete(message)
    if (channel.first !== undefined) return this.#pump(channel)
    channel.pause?.cancel()
    this.#channels.delete(channel.name)
  }

  /** Sends a message whose write has ended. */
  release(message: Outgoing): void {
    message.stage = 'due'
    if (message.channel !== undefined) this.#pump(message.channel)
  }

  /** Sends a message after a pause, and after a write of the table. The rest of its channel follows it. */
  releaseOnceSaved(message: Outgoing, pauseMs?: number): void {
    const { channel, isParked } = message
    message.stage = 'due'
    if (channel === undefined || channel.pause !== undefined || this.table.hasEnded) return
    const { retryMs, retryMaxMs } = UNIT_LIMITS
    pauseMs ??= isParked
      ? backoffMs(retryMs, retryMaxMs, channel.failures++)
      : retryPauseMs(channel.failures++)
    const resume = async () => {
      await this.table.untilSaved()
      channel.pause = undefined
      channel.cursor = channel.first
      this.#pump(channel)
    }
    channel.pause = inCleanContext(() => this.table.exchange.clock.schedule(pauseMs, resume))
  }

  /** Holds an imported message, so that none is handled before all are in their channels. An import may never end. */
  storeImported(message: Outgoing): void {
    const { sender } = message.head
    this.store(message)
    if (!this.#imported.has(sender)) this.#imported.set(sender, [])
    this.#imported.get(sender)!.push(message)
    const releaseAll = () => [...this.#imported.keys()].forEach((one) => void this.releaseImported(one))
    this.#importTimer?.cancel()
    this.#importTimer = this.table.exchange.clock.schedule(DELIVERY_LIMITS.unitTimeoutMs, releaseAll)
  }

  releaseImported(sender: string): void {
    for (const message of this.#imported.get(sender) ?? []) this.releaseOnceSaved(message, 0)
    this.#imported.delete(sender)
  }

  /** E8: resolves with undefined if the recipient's handler may write, and has not run. */
  async ask({ to, type, payload }: Outgoing, options: AttemptOptions): Promise<Uint8Array | undefined> {
    const { exchange } = this.table
    const call = { to, type, payload, key: undefined, maybeHandled: false }
    try {
      const response = await attempt(exchange.post, call, this.#stamperOf('ask'), options)
      exchange.noteHandler(to, type, true)
      return response
    } catch (error) {
      if (verdictOf(error) === undefined) throw error
      if (verdictOf(error) === 'mayWrite') exchange.noteHandler(to, type, false)
      return undefined
    }
  }

  /** E8: sends a saved request. After a rejection, its `stage` is `failed` only if it will never be handled. */
  async request(message: Outgoing, limits: RequestLimits): Promise<Uint8Array> {
    const { post, clock } = this.table.exchange
    const deadlineMs = clock.nowMs() + limits.timeoutMs
    message.stage = 'awaited'
    const answered = untilAnswered(post, message, this.#stamperOf('awaited', message), limits)
    if (message.channel !== undefined) this.#pump(message.channel)
    try {
      const response = await answered
      this.#finish(message)
      return response
    } catch (error) {
      if (verdictOf(error) === 'noReceipts') return this.#handOver(message, limits)
      let outcome: Outcome | 'none' | undefined = message.maybeHandled ? undefined : 'failed'
      const mayWait = () =>
        clock.nowMs() < deadlineMs && !limits.signal?.aborted && !this.table.hasEnded && !post.isClosed
      // The error does not show whether another attempt, or a part of this one, has had an effect.
      for (let retries = 0; outcome === undefined && isAnswer(error) && mayWait(); retries += 1) {
        outcome = await this.#outcomeOf(message, true)
        if (outcome === undefined) await post.pause(retryPauseMs(retries), limits.signal)
      }
      if (outcome === 'failed') message.stage = 'failed'
      else if (outcome !== undefined) this.#finish(message)
      else this.releaseOnceSaved(message)
      throw outcome === undefined ? unanswered(message, error) : error
    }
  }

  /** E5: the numbers that are finished as far as `unit` is concerned. Answer with it only once the table is saved. */
  floorFor(unit: string): Floor {
    const open: string[] = []
    for (const [number, { to }] of this.messages) {
      if (to.unit !== unit) continue
      if (open.length === ONCE_LIMITS.openNumbersMax) return { next: number, open }
      open.push(number)
    }
    return { next: messageNumber(this.#epoch, this.#count), open }
  }

  end(): void {
    this.#importTimer?.cancel()
    for (const { pause } of this.#channels.values()) pause?.cancel()
  }

  #enter(message: Outgoing, number: string): void {
    message.number = number
    this.messages.set(number, message)
    this.#account(message, 1)
    this.#joinChannel(message)
    this.table.exchange.isUsed = true
  }

  /** A parked message has a channel of its own. */
  #joinChannel(message: Outgoing): void {
    const name = message.isParked ? message.number : `${message.head.sender}\0${pathOf(message.to)}`
    const channel = this.#channels.get(name) ?? new Channel(name)
    this.#channels.set(name, channel)
    channel.add(message)
    message.lastSend = message.previous?.head.isRequest ? message.previous.lastSend : message.previous
    channel.cursor ??= message
    message.channel = channel
    if (message.isParked) this.#report(message)
  }

  #report(message: Outgoing): void {
    this.stuck.add(message)
    this.table.exchange.faults.onFault?.()
  }

  #account({ to, bytes }: Outgoing, sign: 1 | -1): void {
    const path = pathOf(to)
    const own = this.#loads.get(path) ?? { ...NO_LOAD }
    for (const load of [own, this.#total]) {
      load.messages += sign
      load.bytes += sign * bytes
    }
    if (own.messages === 0) this.#loads.delete(path)
    else this.#loads.set(path, own)
  }

  /** After a failure, one message tests the recipient. */
  #pump(channel: Channel): void {
    while (channel.pause === undefined && !this.table.hasEnded) {
      const message = channel.cursor
      if (message === undefined || message.stage === 'held') return
      if (channel.inFlight >= (channel.failures === 0 ? DELIVERY_LIMITS.unitMessagesMax : 1)) return
      channel.cursor = message.next
      if (message.stage !== 'due') continue
      const send = () => void this.#send(message, channel)
      if (message.context === undefined) inCleanContext(send)
      else message.context.runInAsyncScope(send)
    }
  }

  async #send(message: Outgoing, channel: Channel): Promise<void> {
    const stamper = this.#stamperOf(message.head.error === undefined ? 'sent' : 'parked', message)
    const options = { headers: message.headers, idempotent: true }
    message.stage = 'sent'
    channel.inFlight += 1
    try {
      await attempt(this.table.exchange.post, message, stamper, options, true)
      this.#finish(message)
    } catch (error) {
      await this.#onFailed(message, error)
    }
    channel.inFlight -= 1
    this.#pump(channel)
  }

  async #onFailed(message: Outgoing, error: unknown): Promise<void> {
    const verdict = verdictOf(error)
    if (message.number === '') return
    if (verdict === 'noReceipts') return void this.#handOver(message).catch(() => {})
    message.error = (verdict ? reasonIn(error as Error) : textOf(error)).slice(
      0,
      ONCE_LIMITS.errorCharactersMax,
    )
    if (this.table.exchange.date.nowMs() >= message.head.atMs + OPERATOR_LIMITS.pendingMs)
      this.#report(message)
    const outcome = isAnswer(error) ? await this.#outcomeOf(message, false) : undefined
    if (outcome === 'refused' && message.head.isRequest) this.table.exchange.reportRefusal(message)
    if (outcome !== undefined && outcome !== 'none' && outcome !== 'failed') return this.#finish(message)
    // The recipient could not park it, for example because an interceptor has thrown.
    if (outcome !== undefined && !message.isParked && message.number !== '') {
      this.leaveChannel(message)
      message.isParked = true
      this.#joinChannel(message)
    }
    this.releaseOnceSaved(message)
  }

  #finish(message: Outgoing): void {
    message.stage = 'done'
    if (message.channel !== undefined) message.channel.failures = 0
    this.remove(message)
  }

  /** E16: the message leaves the table before it is sent, so that no later owner sends it again. */
  async #handOver(message: Outgoing, limits?: RequestLimits): Promise<Uint8Array> {
    const { to, type, payload, headers, key, storedContext } = message
    const { post } = this.table.exchange
    message.stage = 'plain'
    this.remove(message)
    this.#account(message, 1)
    const isSaved = await this.table.untilSaved()
    this.#account(message, -1)
    if (!isSaved) {
      const why = `${this.table.unit.name} has stopped on this node; its next owner may send the message`
      throw Object.assign(new SkeinError('ERR_SKEIN_FENCED', why), { maybeHandled: true })
    }
    if (limits !== undefined) return post.request(to, type, payload, { ...limits, idempotencyKey: key })
    try {
      post.send(to, type, payload, { headers }, storedContext)
    } catch (error) {
      post.reportLoss(to, message.bytes, error)
    }
    return new Uint8Array()
  }

  /** `closes`: without a receipt, the recipient stores a failure, so that no late attempt runs. */
  async #outcomeOf({ to, number }: Outgoing, closes: boolean) {
    const { exchange, unit } = this.table
    return (await exchange.ask(to.unit, { type: 'outcome', from: unit.name, number, closes }))?.outcome
  }

  #stamperOf(kind: Stamp['kind'], message?: Outgoing): Stamper {
    const { table } = this
    const { cuts, permit } = table.exchange
    const stamp = (isResend: boolean) => {
      if (message !== undefined && (table.hasEnded || message.number === '' || !permit.isValid))
        return declined('later', 'its sender is not running')
      const { number = '', key = '' } = message ?? {}
      const [after, parking] = [
        message ? predecessorsOf(message) : '',
        kind === 'sent' ? this.#parkingOf(message!) : '',
      ]
      return { kind, isResend, cut: cuts.number, from: table.unit.name, number, after, key, parking }
    }
    return { stamp, takeCut: (cut) => cuts.advance(cut) }
  }

  /** Empty if it is not known yet, or does not fit the message. */
  #parkingOf({ head, bytes, isHeadPending }: Outgoing): string {
    const text = JSON.stringify(PARKING.write(head))
    return isHeadPending || bytes + Buffer.byteLength(text) > this.#bytesMax ? '' : text
  }

  get #bytesMax(): number {
    return this.table.exchange.messageBytesMax - ONCE_LIMITS.envelopeBytes
  }
}

/** The request is still delivered, so its handler must not take an error of its recipient for the outcome. */
function unanswered({ to, type }: Outgoing, error: unknown): unknown {
  if (isSkeinError(error, 'ERR_SKEIN_TIMEOUT') || isSkeinError(error, 'ERR_SKEIN_ABORTED')) return error
  const text = `the outcome of a request to ${textOfAddressee(to)} is not known in time. It is stored, and will be handled`
  const timeout = new SkeinError('ERR_SKEIN_TIMEOUT', text, { cause: new Error(textOf(error)) })
  return about(timeout, undefined, type?.topic ?? topicOf(to), true)
}

/** E6. A request can fail without its predecessor, so the last send is named too. */
function predecessorsOf({ previous, lastSend = previous }: Outgoing): string {
  return lastSend === previous ? (previous?.number ?? '') : `${lastSend!.number},${previous!.number}`
}

/** Whether a handler or an interceptor has judged the attempt. */
export function isAnswer(error: unknown): boolean {
  if (!isSkeinError(error)) return true
  const codes = ['ERR_SKEIN_REMOTE_ERROR', 'ERR_SKEIN_INVALID_MESSAGE', 'ERR_SKEIN_FRAME_TOO_LARGE']
  return codes.includes(error.code) && !isTransient(error)
}
