/**
 * Sends and reassembles the messages of one peer that exceed one frame. Chunks of several messages are
 * interleaved on the large lane. Reassembly memory is bounded, and the sender stays within that bound by
 * limiting the transfers in progress: frames arrive in order, so these are exactly the ones that the peer
 * holds.
 */

import type { AssociationEnd } from '../../transport/data/association.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import {
  CHUNK_HEAD_BYTES,
  DataFlag,
  DataKind,
  decodeChunkHead,
  FailureCode,
  writeChunkHead,
} from '../../wire/data-frame.js'
import type { Topic } from '../dispatch/topics.js'
import type { MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import type { Link, Refusal } from '../ports.js'
import { reportedTopic } from './dead-letters.js'

const CHUNK_BYTES = DATA_LIMITS.frameBodyBytesMax - CHUNK_HEAD_BYTES
/**
 * Unsent bytes to keep in the outbox: enough to keep the lane busy, while new messages can still interleave.
 */
const LANE_BYTES = 8 * DATA_LIMITS.frameBodyBytesMax
/** Total size of the transfers in progress. It is well below the receiver's limit. */
const BEGUN_BYTES = MESSAGING_LIMITS.assemblyBytesMax / 4

/** A queued message or request. */
export interface Queued {
  readonly kind: number
  readonly topic: string
  readonly correlation: number
  readonly bytes: Uint8Array
  readonly headers: Uint8Array | undefined
}

interface Outgoing extends Queued {
  readonly id: number
  readonly timeoutCode: number
  sent: number
  /**
   * True if the request was canceled midway. Its chunks are still sent, so that the peer can free its buffer.
   */
  isCanceled: boolean
}

/** A message that is completely in the outbox. It is tracked until acknowledged, in case of a dead letter. */
interface HandedOver {
  readonly id: number
  readonly topic: string
  readonly bytes: number
  readonly endPosition: number
}

interface Incoming {
  readonly kind: number
  readonly topic: Topic | undefined
  readonly correlation: number
  readonly timeoutCode: number
  readonly headers: MessageHeaders | undefined
  /** Undefined if the transfer was refused. Its remaining chunks are then skipped. */
  readonly bytes: Uint8Array | undefined
  readonly total: number
  taken: number
}

/** A fully reassembled message. */
export interface WholeMessage {
  readonly kind: number
  readonly topic: Topic | undefined
  readonly correlation: number
  readonly timeoutCode: number
  readonly bytes: Uint8Array
  readonly headers: MessageHeaders | undefined
}

export class Transfers {
  /** Bytes queued but not yet chunked. */
  waitingBytes = 0
  /** The size of the responses that are not yet completely in the outbox. */
  responseBytes = 0
  /** The transfers in progress. `waiting` holds those that have not started. */
  private begun: Outgoing[] = []
  private begunBytes = 0
  private waiting: Outgoing[] = []
  private handed: HandedOver[] = []
  /** Messages queued while the peer was disconnected. Cleared once the lane writes past `unsentAt`. */
  private unsent: Outgoing[] = []
  private unsentAt = 0
  private turn = 0
  private nextId = 1
  private readonly incoming = new Map<number, Incoming>()
  private assemblyBytes = 0

  constructor(private readonly link: Link) {}

  /** Copies and queues a message. If it throws, nothing was queued. */
  send(
    kind: number,
    topic: string,
    correlation: number,
    bytes: Uint8Array,
    timeoutCode: number,
    headers?: Uint8Array,
  ): void {
    const { options } = this.link.endpoint
    this.link.endpoint.checkLength(bytes.length)
    const lane = this.link.lane('large')
    const queued = this.waitingBytes + lane.outbox.unackedBytes
    const isFull = queued > 0 && queued + bytes.length > options.largeOutboxBytesMax
    if (isFull && kind !== DataKind.response) throw this.link.outboxFull(lane)
    // Assign the topic number first, because that can throw.
    this.link.numberOf(lane, topic, kind)
    const message = {
      id: this.takeId(),
      kind,
      topic,
      correlation,
      timeoutCode,
      // `Buffer.prototype.slice` would return a view, not a copy.
      bytes: new Uint8Array(bytes),
      headers,
      sent: 0,
      isCanceled: false,
    }
    this.waiting.push(message)
    if (kind === DataKind.response) this.responseBytes += bytes.length
    this.forgetSent()
    if (!this.link.association.hasSocket) this.unsent.push(message)
    this.waitingBytes += bytes.length + (headers?.length ?? 0)
    this.pump()
  }

  /** Appends chunks to the outbox, round-robin over the transfers in progress, while it has room. */
  pump(): void {
    const lane = this.link.lane('large')
    this.forgetSent()
    if (this.handed.length > 0) this.forgetAcknowledged(lane.outbox.ackedPosition)
    if (this.begun.length === 0 && this.waiting.length === 0) return
    while (lane.outbox.unsentBytes < LANE_BYTES) {
      this.startWaiting()
      if (this.begun.length === 0) break
      if (this.turn >= this.begun.length) this.turn = 0
      const message = this.begun[this.turn]!
      this.writeChunk(message)
      if (message.sent < message.bytes.length) this.turn += 1
      else this.handOver(message, lane.outbox.endPosition)
    }
    this.link.queued(lane)
  }

  /**
   * Cancels a request. An unstarted transfer is removed; otherwise a `cancel` frame follows its last chunk.
   */
  cancel(correlation: number): void {
    const isMeant = (message: Outgoing) =>
      message.kind === DataKind.request && message.correlation === correlation
    const message = this.begun.find(isMeant) ?? this.waiting.find(isMeant)
    if (message === undefined) return this.link.writeCancel(this.link.lane('large'), correlation)
    message.isCanceled = true
    if (message.sent > 0) return
    this.unsent = this.unsent.filter((other) => other !== message)
    this.waitingBytes -= unsentOf(message)
    this.begunBytes -= this.begun.includes(message) ? message.bytes.length : 0
    this.begun = this.begun.filter((other) => other !== message)
    this.waiting = this.waiting.filter((other) => other !== message)
    // Waiting transfers may fit now.
    this.pump()
  }

  /**
   * Adds a chunk, and returns the message if it is now complete. A transfer that exceeds a limit is refused.
   */
  onChunk(
    flags: number,
    topic: Topic | undefined,
    id: number,
    bytes: Uint8Array,
    from: number,
    to: number,
    headers?: MessageHeaders,
  ): WholeMessage | undefined {
    let at = from
    if ((flags & DataFlag.first) !== 0) {
      if (!this.begin(topic, id, bytes, from, to, headers)) return undefined
      at += CHUNK_HEAD_BYTES
    }
    const transfer = this.incoming.get(id)
    if (transfer === undefined) return undefined
    const length = to - at
    const last = (flags & DataFlag.last) !== 0
    const fits = transfer.taken + length <= transfer.total
    if (fits && transfer.bytes !== undefined) {
      transfer.bytes.set(new Uint8Array(bytes.buffer, bytes.byteOffset + at, length), transfer.taken)
    }
    transfer.taken += length
    if (fits && !last) return undefined
    this.forget(id, transfer)
    if (transfer.bytes === undefined) return undefined
    const { kind, topic: named, correlation, timeoutCode, taken, total } = transfer
    if (taken === total)
      return {
        kind,
        topic: named,
        correlation,
        timeoutCode,
        bytes: transfer.bytes,
        headers: transfer.headers,
      }
    this.refuse(transfer, { code: FailureCode.tooLarge, text: `received ${taken} bytes instead of ${total}` })
    return undefined
  }

  /** Discards partly received messages, because the peer has restarted its outbox. */
  onPeerReset(): void {
    this.incoming.clear()
    this.assemblyBytes = 0
  }

  /** Reports started messages as dead letters after the outbox was discarded. Unstarted ones stay queued. */
  onAbandoned(reason: AssociationEnd): void {
    for (const { topic, bytes } of this.handed) this.link.deadLetters(reason).add(topic, bytes, true)
    this.handed = []
    this.unsent = []
    this.giveUp(reason, (message) => message.sent > 0)
  }

  /**
   * Removes the messages queued during an outage, if nothing was written since. The caller must then end the
   * link.
   */
  takeUnsent(): readonly Queued[] {
    this.forgetSent()
    const taken = new Set(this.unsent.map(({ id }) => id))
    const stays = ({ id }: { readonly id: number }) => !taken.has(id)
    this.begun = this.begun.filter(stays)
    this.waiting = this.waiting.filter(stays)
    this.handed = this.handed.filter(stays)
    return this.unsent
  }

  private forgetSent(): void {
    const { highestSentPosition } = this.link.lane('large').outbox
    if (highestSentPosition !== this.unsentAt && this.unsent.length > 0) this.unsent = []
    this.unsentAt = highestSentPosition
  }

  /** Abandons all transfers in both directions. */
  end(reason: AssociationEnd): void {
    this.onAbandoned(reason)
    this.giveUp(reason, () => true)
    this.onPeerReset()
  }

  private giveUp(reason: AssociationEnd, isLost: (message: Outgoing) => boolean): void {
    for (const message of [...this.begun, ...this.waiting]) {
      if (!isLost(message)) continue
      const { kind, topic, bytes, sent } = message
      this.waitingBytes -= unsentOf(message)
      if (kind === DataKind.response) this.responseBytes -= bytes.length
      if (kind === DataKind.message)
        this.link.deadLetters(reason).add(reportedTopic(topic, bytes), bytes.length, sent > 0)
    }
    this.begun = this.begun.filter((message) => !isLost(message))
    this.waiting = this.waiting.filter((message) => !isLost(message))
    this.begunBytes = this.begun.reduce((sum, { bytes }) => sum + bytes.length, 0)
  }

  private startWaiting(): void {
    while (this.waiting.length > 0) {
      const { length } = this.waiting[0]!.bytes
      const hasRoom =
        this.begun.length < MESSAGING_LIMITS.transfersBegunMax && this.begunBytes + length <= BEGUN_BYTES
      // A single transfer can always start, even if it exceeds the limit.
      if (!hasRoom && this.begun.length > 0) return
      this.begun.push(this.waiting.shift()!)
      this.begunBytes += length
    }
  }

  private handOver(message: Outgoing, endPosition: number): void {
    this.begun.splice(this.turn, 1)
    this.begunBytes -= message.bytes.length
    if (message.kind === DataKind.response) this.responseBytes -= message.bytes.length
    if (message.isCanceled) this.link.writeCancel(this.link.lane('large'), message.correlation)
    // A lost request or response rejects the caller's promise, so it needs no dead letter.
    if (message.kind !== DataKind.message) return
    const { id, topic, bytes } = message
    this.handed.push({ id, topic: reportedTopic(topic, bytes), bytes: bytes.length, endPosition })
  }

  private forgetAcknowledged(position: number): void {
    let done = 0
    while (done < this.handed.length && this.handed[done]!.endPosition <= position) done += 1
    if (done > 0) this.handed.splice(0, done)
  }

  private writeChunk(message: Outgoing): void {
    const lane = this.link.lane('large')
    const first = message.sent === 0
    const last = message.bytes.length - message.sent <= CHUNK_BYTES
    const size = Math.min(CHUNK_BYTES, message.bytes.length - message.sent)
    const flags = (first ? DataFlag.first : 0) | (last ? DataFlag.last : 0)
    const topic = first ? this.link.numberOf(lane, message.topic, message.kind) : 0
    const head = first ? CHUNK_HEAD_BYTES : 0
    if (first && message.headers !== undefined) {
      this.link.writeHeaders(lane, message.headers)
      this.waitingBytes -= message.headers.length
    }
    let at = lane.outbox.reserve(DataKind.chunk, flags, topic, message.id, head + size)
    if (first) {
      const { kind, correlation, timeoutCode, bytes } = message
      writeChunkHead(lane.outbox.segmentView(), at, { total: bytes.length, correlation, kind, timeoutCode })
      at += CHUNK_HEAD_BYTES
    }
    lane.outbox.segmentBytes().set(message.bytes.subarray(message.sent, message.sent + size), at)
    message.sent += size
    this.waitingBytes -= size
  }

  private begin(
    topic: Topic | undefined,
    id: number,
    bytes: Uint8Array,
    from: number,
    to: number,
    headers: MessageHeaders | undefined,
  ): boolean {
    const view = new DataView(bytes.buffer, bytes.byteOffset)
    const head = decodeChunkHead(view, from, to)
    if (head === undefined || this.incoming.has(id)) return false
    const { kind, correlation, timeoutCode, total } = head
    const refusal = this.whyRefuse(total)
    const transfer = { kind, topic, correlation, timeoutCode, headers, total, taken: 0 }
    if (refusal === undefined) {
      this.assemblyBytes += total
      this.incoming.set(id, { ...transfer, bytes: new Uint8Array(total) })
      return true
    }
    if (this.incoming.size < MESSAGING_LIMITS.transfersMax)
      this.incoming.set(id, { ...transfer, bytes: undefined })
    this.refuse(transfer, refusal)
    return true
  }

  private whyRefuse(total: number): Refusal | undefined {
    const { messageBytesMax } = this.link.endpoint.options
    if (total > messageBytesMax) {
      const text = `${total} bytes exceed messageBytesMax (${messageBytesMax})`
      return { code: FailureCode.tooLarge, text }
    }
    const { transfersMax, assemblyBytesMax } = MESSAGING_LIMITS
    if (this.incoming.size >= transfersMax)
      return { code: FailureCode.busy, text: 'too many large messages are being reassembled' }
    if (this.assemblyBytes > 0 && this.assemblyBytes + total > assemblyBytesMax)
      return { code: FailureCode.busy, text: 'too many bytes of large messages are being reassembled' }
    return undefined
  }

  private refuse(transfer: Omit<Incoming, 'bytes'>, refusal: Refusal): void {
    this.link.endpoint.counters.transfersRefused += 1
    const { kind, topic, correlation, total } = transfer
    this.link.onRefusedTransfer(kind, topic, correlation, total, refusal)
  }

  private forget(id: number, transfer: Incoming): void {
    this.incoming.delete(id)
    if (transfer.bytes !== undefined) this.assemblyBytes -= transfer.total
  }

  private takeId(): number {
    const id = this.nextId
    this.nextId = id === 0xffff_ffff ? 1 : id + 1
    return id
  }
}

/** Returns the bytes not yet chunked, including the headers until the first chunk is written. */
function unsentOf({ bytes, headers, sent }: Outgoing): number {
  return bytes.length - sent + (sent === 0 ? (headers?.length ?? 0) : 0)
}
