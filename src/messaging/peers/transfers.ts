/**
 * Sends and reassembles one peer's large messages: those above `largeMessageBytes`, or sent with
 * `lane: 'large'`. Chunks of several messages are interleaved on the large lane. Reassembly memory is
 * bounded, and the sender stays within that bound by limiting the transfers in progress: frames arrive in
 * order, so these are exactly the ones that the peer holds. The small messages that follow a large one of their
 * topic wait here too.
 */
import type { AssociationEnd } from '../../transport/data/association.js'
import type { Frame } from '../../transport/data/lane.js'
import type { Outbox } from '../../transport/data/outbox.js'
import { DATA_LIMITS } from '../../transport/limits.js'
import type { DataLane } from '../../transport/transport.js'
import {
  BODY_AT,
  CHUNK_HEAD_BYTES,
  DATA_OVERHEAD_BYTES,
  DataFlag,
  DataKind,
  decodeChunkHead,
  FailureCode,
  writeChunkHead,
} from '../../wire/data-frame.js'
import { reportedTopic } from '../dispatch/dead-letters.js'
import { confirmsMessages } from '../dispatch/topic-names.js'
import type { Topic } from '../dispatch/topics.js'
import type { MessageHeaders } from '../headers.js'
import { MESSAGING_LIMITS } from '../limits.js'
import { type BlockStore, CHUNK_BYTES, headBytesAt, type Part, retain } from '../memory/block-store.js'
import type { Link, Refusal } from '../ports.js'
import { orderKeyOf, type Sequenced, Sequences } from './sequences.js'

/**
 * Unsent bytes to keep in the outbox: enough to keep the lane busy, while new messages can still interleave.
 */
const OUTBOX_TARGET_BYTES = 8 * DATA_LIMITS.frameBodyBytesMax
/** A peer is silent if it has this much to acknowledge, and has sent no ack for this long. */
const SILENT_BYTES = 4 * DATA_LIMITS.ackEveryBytes
const SILENT_MS = 4 * DATA_LIMITS.ackDelayMs
/**
 * Total size of the transfers in progress. It is well below the receiver's limit. A larger message is sent
 * alone.
 */
const ACTIVE_BYTES_MAX = MESSAGING_LIMITS.assemblyBytesMax / 4

/** A queued message or request. */
export interface Queued {
  readonly kind: number
  readonly topic: string
  readonly correlation: number
  readonly bytes: Uint8Array
  readonly headers: Uint8Array | undefined
  /** Set if the message keeps its order across the lanes. */
  readonly key?: string | undefined
}

interface Outgoing extends Omit<Queued, 'bytes' | 'key'>, Sequenced<Outgoing> {
  readonly id: number
  readonly timeoutCode: number
  readonly body: OutgoingBody
  /** The topic for a dead letter. */
  readonly reportedTopic: string
  /**
   * True if the request was canceled midway. Its chunks are still sent, so that the peer can free its buffer.
   */
  isCanceled: boolean
}

/** A message that is completely in the outbox. It is tracked until acknowledged, in case of a dead letter. */
interface AwaitingAck {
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
  bytes: Uint8Array | undefined
  readonly total: number
  received: number
}

/** A fully reassembled message, as if it had arrived in one frame. */
export interface WholeMessage extends Frame<Topic> {
  readonly headers: MessageHeaders | undefined
}

export class Transfers {
  /** Bytes queued but not yet chunked. */
  waitingBytes = 0
  /** The size of the responses that are not yet completely in the outbox. */
  responseBytes = 0
  /** The transfers in progress. `waiting` holds those that have not started. */
  private active: Outgoing[] = []
  private activeBytes = 0
  private waiting: Outgoing[] = []
  private awaitingAck: AwaitingAck[] = []
  /** Messages queued while the peer was disconnected. Cleared once the lane writes past `unsentAt`. */
  private unsent: (Omit<Queued, 'bytes'> & Pick<Outgoing, 'id' | 'body'>)[] = []
  private unsentAt = 0
  private acksSeen = 0
  private quietSinceMs = 0
  /** The outbox position behind the latest chunk. */
  private chunksEnd = 0
  private roundRobinIndex = 0
  private nextId = 1
  private readonly incoming = new Map<number, Incoming>()
  private assemblyBytes = 0

  private readonly sequences: Sequences<Outgoing>

  constructor(private readonly link: Link) {
    this.sequences = new Sequences(link, {
      start: (message) => void this.waiting.push(message),
      release: (messages) => this.release(messages),
    })
  }

  /** The part of `waitingBytes` that is meant for the ordinary lane. */
  get smallBytes(): number {
    return this.sequences.smallBytes
  }

  get isReassembling(): boolean {
    return this.incoming.size > 0
  }

  /**
   * Returns the key of a call that must keep its order across the lanes. A large request to a handler makes no later
   * call wait, unless it may stand for a one-way message.
   */
  keyOf(kind: number, topic: string, bytes: Uint8Array, isLarge: boolean): string | undefined {
    const key = kind === DataKind.response ? undefined : orderKeyOf(topic, bytes)
    const leads = isLarge && (kind === DataKind.message || confirmsMessages(topic))
    return key !== undefined && (leads || this.sequences.has(key)) ? key : undefined
  }

  /** Copies and queues a message. `head` has the kind, and above it the timeout code. If it throws, nothing was queued. */
  send(
    head: number,
    topic: string,
    correlation: number,
    bytes: Uint8Array,
    headers?: Uint8Array,
    key?: string,
  ): void {
    const kind = head & 0xff
    const { options, blocks } = this.link.endpoint
    this.link.endpoint.checkLength(bytes.length)
    const lane = this.link.lane('large')
    const isSmall = key !== undefined && bytes.length <= options.largeMessageBytes
    if (kind !== DataKind.response && !(isSmall ? this.admitSmall(bytes.length) : this.admit(bytes.length)))
      throw this.link.outboxFull(isSmall ? this.link.lane('ordinary') : lane)
    // Assign the topic number first, because that can throw.
    this.link.numberOf(lane, topic)
    const id = this.takeId()
    const body = new OutgoingBody(bytes.length, bytes)
    // Without a socket, the message may have to move to another link, which needs all of its chunks.
    const copy = this.link.association.hasSocket ? undefined : body.clone(blocks, lane.outbox)
    const message: Outgoing = {
      id,
      kind,
      topic,
      correlation,
      timeoutCode: head >> 8,
      headers,
      body,
      reportedTopic: kind === DataKind.message ? reportedTopic(topic, bytes) : topic,
      isCanceled: false,
      key,
      isSmall,
      previous: undefined,
      next: undefined,
    }
    if (kind === DataKind.response) this.responseBytes += bytes.length
    this.forgetSent()
    if (copy !== undefined) this.unsent.push({ id, kind, topic, correlation, body: copy, headers, key })
    this.waitingBytes += unsentOf(message)
    if (key === undefined) this.waiting.push(message)
    else this.sequences.add(key, message, this.mayTrailOrdinary(topic))
    try {
      // A pump may flush, which makes room for the next one.
      do this.pump()
      while (
        body.sent < body.length &&
        !this.sequences.holds(message) &&
        lane.outbox.unsentBytes === 0 &&
        !this.awaitsAck() &&
        !this.awaitsResume()
      )
    } finally {
      body.stage(blocks, lane.outbox)
    }
    // The lane opens while the barrier travels.
    if (lane.socket === undefined && this.sequences.holds(message)) this.openLane()
  }

  private admit(bytes: number): boolean {
    const { link } = this
    const queued = this.waitingBytes - this.smallBytes + link.lane('large').outbox.unackedBytes
    const isFull = queued > 0 && queued + bytes > link.endpoint.options.largeOutboxBytesMax
    return !isFull && link.outboxes.admitLarge(bytes)
  }

  /** A small message counts against the limits of the ordinary outbox, to which it will move. */
  private admitSmall(bytes: number): boolean {
    const { link, smallBytes } = this
    const { outboxBytesMax, outboxMessagesMax } = link.endpoint.options
    const framesMax = outboxMessagesMax - this.sequences.smallCount
    return (
      link.lane('ordinary').outbox.hasRoom(smallBytes + bytes, outboxBytesMax, framesMax) &&
      link.outboxes.admit(bytes)
    )
  }

  /** The peer acknowledges a request before it has reached its handler. The new request is pending too. */
  private mayTrailOrdinary(topic: string): boolean {
    const { association, requests } = this.link
    return association.ordinary?.outbox.awaitsAck === true || (confirmsMessages(topic) && requests.size > 1)
  }

  private release(messages: readonly Outgoing[]): void {
    const { link } = this
    this.dropUnsent(messages)
    for (const message of messages) {
      const { kind, topic, correlation, body, timeoutCode, headers } = message
      this.waitingBytes -= unsentOf(message)
      const bytes = body.takeBytes()
      if (kind === DataKind.message || link.requests.onMovedToOrdinary(correlation))
        link.appendOrdinary(kind, topic, correlation, bytes, timeoutCode, headers)
    }
  }

  private dropUnsent(messages: readonly Outgoing[]): void {
    const ids = new Set(messages.map(({ id }) => id))
    for (const { id, body } of this.unsent) if (ids.has(id)) body.release()
    this.unsent = this.unsent.filter(({ id }) => !ids.has(id))
  }

  /** The lane has room, or its peer has acknowledged more. */
  onRoom(name: DataLane): void {
    this.sequences.onAck(name)
    this.pump()
  }

  /** The outbox of a lane was replaced. Call it before a listener can send, and `pump` afterwards. */
  onRestart(name: DataLane): void {
    this.sequences.onRestart(name)
  }

  /** Appends chunks to the outbox, round-robin over the transfers in progress, while it has room. */
  pump(): void {
    this.appendChunks()
    this.sequences.flush()
  }

  private appendChunks(): void {
    const lane = this.link.lane('large')
    this.forgetSent()
    if (this.awaitingAck.length > 0) this.forgetAcknowledged(lane.outbox.ackedPosition)
    if (this.active.length === 0 && this.waiting.length === 0) return
    if (this.awaitsAck()) return
    if (this.awaitsResume()) return this.openLane()
    while (lane.outbox.unsentBytes < OUTBOX_TARGET_BYTES) {
      this.startWaiting()
      if (this.active.length === 0) break
      if (this.roundRobinIndex >= this.active.length) this.roundRobinIndex = 0
      const message = this.active[this.roundRobinIndex]!
      this.writeChunk(message)
      if (message.body.sent < message.body.length) this.roundRobinIndex += 1
      else this.onLastChunkQueued(message, lane.outbox.endPosition)
    }
    this.link.queued(lane)
  }

  /**
   * Whether messages must wait for the peer's `resume`. A peer that has timed out has forgotten the stream. The
   * outbox is then discarded, and only the transfers that have not started survive.
   */
  private awaitsResume(): boolean {
    return this.link.lane('large').awaitsResume
  }

  /** The correlation ids of the requests that have no chunk in the outbox yet. */
  unstartedRequests(): Set<number> {
    const unstarted = this.all().filter(({ body }) => body.sent === 0)
    return new Set(unstarted.filter(({ kind }) => kind === DataKind.request).map((one) => one.correlation))
  }

  private all(): Outgoing[] {
    return [...this.active, ...this.waiting, ...this.sequences]
  }

  /** Dials the lane for the waiting messages. Their no-op counts as data, so that a shutdown waits for them. */
  private openLane(): void {
    const lane = this.link.lane('large')
    if (lane.dataEnd <= lane.outbox.ackedPosition) lane.appendNoOp()
    this.link.queued(lane)
  }

  /** Whether chunks must wait. The outbox would copy them for this peer, whereas all peers share those that wait. */
  private awaitsAck(): boolean {
    if (this.isPeerSilent()) return true
    // The frames of streams behind the latest chunk do not count, or a fast stream would starve the transfers.
    const unackedBytes = this.chunksEnd - this.link.lane('large').outbox.ackedPosition
    return unackedBytes >= OUTBOX_TARGET_BYTES && this.link.endpoint.budget.hasMuchInFlight
  }

  private isPeerSilent(): boolean {
    const { outbox, progress, isOpen } = this.link.lane('large')
    const nowMs = this.link.endpoint.plane.nowMs()
    if (progress.acks !== this.acksSeen || !outbox.awaitsAck) this.quietSinceMs = nowMs
    this.acksSeen = progress.acks
    return isOpen && outbox.unackedBytes >= SILENT_BYTES && nowMs - this.quietSinceMs >= SILENT_MS
  }

  /**
   * Cancels a request. An unstarted transfer is removed; otherwise a `cancel` frame follows its last chunk.
   */
  cancel(correlation: number): void {
    const isTheRequest = (message: Outgoing) =>
      message.kind === DataKind.request && message.correlation === correlation
    const message = this.all().find(isTheRequest)
    if (message === undefined) return this.link.writeCancel(this.link.lane('large'), correlation)
    message.isCanceled = true
    if (message.body.sent > 0) return
    message.body.release()
    this.dropUnsent([message])
    this.waitingBytes -= unsentOf(message)
    this.activeBytes -= this.active.includes(message) ? message.body.length : 0
    this.active = this.active.filter((other) => other !== message)
    this.waiting = this.waiting.filter((other) => other !== message)
    this.sequences.remove(message)
    // Waiting transfers may fit now.
    this.pump()
  }

  /**
   * Adds a chunk, and returns the message if it is now complete. A transfer that exceeds a limit is refused.
   */
  onChunk(frame: Frame<Topic>, headers?: MessageHeaders): WholeMessage | undefined {
    const { flags, correlation: id, bytes, from, to } = frame
    let at = from
    if ((flags & DataFlag.first) !== 0) {
      if (!this.beginReassembly(frame, headers)) return undefined
      at += CHUNK_HEAD_BYTES
    }
    const transfer = this.incoming.get(id)
    if (transfer === undefined) return undefined
    const length = to - at
    const last = (flags & DataFlag.last) !== 0
    const fits = transfer.received + length <= transfer.total
    if (fits && transfer.bytes !== undefined) {
      transfer.bytes.set(new Uint8Array(bytes.buffer, bytes.byteOffset + at, length), transfer.received)
    }
    transfer.received += length
    if (fits && !last) return undefined
    const whole = transfer.bytes
    this.forget(id, transfer)
    if (whole === undefined) return undefined
    const { kind, topic, correlation, timeoutCode, received, total } = transfer
    if (received === total)
      return {
        kind,
        flags: timeoutCode,
        topic,
        correlation,
        bytes: whole,
        from: 0,
        to: total,
        headers: transfer.headers,
      }
    this.refuse(transfer, {
      code: FailureCode.tooLarge,
      text: `received ${received} bytes instead of ${total}`,
    })
    return undefined
  }

  /** Frees and reports the partly received messages. If their other chunks still arrive, they are skipped. */
  refuseIncomplete(): void {
    const unreported = [...this.incoming.values()].filter(({ bytes }) => bytes !== undefined)
    this.onPeerReset()
    for (const transfer of unreported)
      this.refuse(transfer, {
        code: FailureCode.busy,
        text: 'the rest of the message did not arrive in time',
      })
  }

  /** Discards partly received messages, because the peer has restarted its outbox. */
  onPeerReset(): void {
    this.incoming.clear()
    this.assemblyBytes = 0
  }

  /** Reports started messages as dead letters after the outbox was discarded. Unstarted ones stay queued. */
  onAbandoned(reason: AssociationEnd): void {
    if (this.link.association.ended !== undefined) this.waiting = [...this.waiting, ...this.sequences.clear()]
    for (const { topic, bytes } of this.awaitingAck) this.link.deadLetters(reason).add(topic, bytes, true)
    this.awaitingAck = []
    this.chunksEnd = 0
    this.clearUnsent()
    this.giveUp(reason, ({ body }) => body.sent > 0)
  }

  /**
   * Removes the messages queued during an outage, if nothing was written since. The caller must then end the
   * link.
   */
  takeUnsent(): readonly Queued[] {
    this.forgetSent()
    const takenIds = new Set(this.unsent.map(({ id }) => id))
    const stays = ({ id }: { readonly id: number }) => !takenIds.has(id)
    this.waiting = [...this.waiting, ...this.sequences.clear()]
    for (const message of this.all()) if (!stays(message)) message.body.release()
    this.active = this.active.filter(stays)
    this.waiting = this.waiting.filter(stays)
    this.awaitingAck = this.awaitingAck.filter(stays)
    return this.unsent.splice(0).map(({ body, ...queued }) => ({ ...queued, bytes: body.takeBytes() }))
  }

  private clearUnsent(): void {
    for (const { body } of this.unsent.splice(0)) body.release()
  }

  private forgetSent(): void {
    const { highestSentPosition } = this.link.lane('large').outbox
    if (highestSentPosition !== this.unsentAt && this.unsent.length > 0) this.clearUnsent()
    this.unsentAt = highestSentPosition
  }

  /** Abandons all transfers in both directions. */
  end(reason: AssociationEnd): void {
    this.onAbandoned(reason)
    this.giveUp(reason, () => true)
    this.onPeerReset()
  }

  private giveUp(reason: AssociationEnd, isLost: (message: Outgoing) => boolean): void {
    const lost = [...this.active, ...this.waiting].filter(isLost)
    // A listener of dead letters may send, which must not continue a lost transfer.
    this.active = this.active.filter((message) => !isLost(message))
    this.waiting = this.waiting.filter((message) => !isLost(message))
    this.activeBytes = this.active.reduce((sum, { body }) => sum + body.length, 0)
    for (const message of lost) this.sequences.remove(message)
    for (const message of lost) {
      const { kind, body } = message
      body.release()
      this.waitingBytes -= unsentOf(message)
      if (kind === DataKind.response) this.responseBytes -= body.length
      if (kind === DataKind.message)
        this.link.deadLetters(reason).add(message.reportedTopic, body.length, body.sent > 0)
    }
  }

  private startWaiting(): void {
    while (this.waiting.length > 0) {
      const { length } = this.waiting[0]!.body
      const hasRoom =
        this.active.length < MESSAGING_LIMITS.transfersBegunMax &&
        this.activeBytes + length <= ACTIVE_BYTES_MAX
      // A single transfer can always start, even if it exceeds the limit.
      if (!hasRoom && this.active.length > 0) return
      this.active.push(this.waiting.shift()!)
      this.activeBytes += length
    }
  }

  private onLastChunkQueued(message: Outgoing, endPosition: number): void {
    this.active.splice(this.roundRobinIndex, 1)
    this.activeBytes -= message.body.length
    if (message.kind === DataKind.response) this.responseBytes -= message.body.length
    if (message.isCanceled) this.link.writeCancel(this.link.lane('large'), message.correlation)
    this.sequences.remove(message)
    // A lost request or response rejects the caller's promise, so it needs no dead letter.
    if (message.kind !== DataKind.message) return
    const { id, body } = message
    this.awaitingAck.push({ id, topic: message.reportedTopic, bytes: body.length, endPosition })
  }

  private forgetAcknowledged(position: number): void {
    let done = 0
    while (done < this.awaitingAck.length && this.awaitingAck[done]!.endPosition <= position) done += 1
    if (done > 0) this.awaitingAck.splice(0, done)
  }

  private writeChunk(message: Outgoing): void {
    const lane = this.link.lane('large')
    const { id, kind, correlation, timeoutCode, headers, body } = message
    const isFirst = body.sent === 0
    const topic = isFirst ? this.link.numberOf(lane, message.topic) : 0
    const unsentBefore = unsentOf(message)
    if (isFirst && headers !== undefined) this.link.writeHeaders(lane, headers)
    const at = body.appendChunk(lane.outbox, topic, id)
    if (isFirst)
      writeChunkHead(lane.outbox.segmentView(), at, { total: body.length, correlation, kind, timeoutCode })
    this.chunksEnd = lane.outbox.endPosition
    this.waitingBytes -= unsentBefore - (body.length - body.sent)
  }

  private beginReassembly(
    { topic, correlation: id, bytes, from, to }: Frame<Topic>,
    headers: MessageHeaders | undefined,
  ): boolean {
    const view = new DataView(bytes.buffer, bytes.byteOffset)
    const head = decodeChunkHead(view, from, to)
    if (head === undefined || this.incoming.has(id)) return false
    const { kind, correlation, timeoutCode, total } = head
    const refusal = this.whyRefuse(total)
    const transfer = { kind, topic, correlation, timeoutCode, headers, total, received: 0 }
    if (refusal === undefined) {
      this.assemblyBytes += total
      // The memory is not zeroed, because a message is delivered only if its chunks fill it.
      const own = new Uint8Array(Buffer.allocUnsafeSlow(total).buffer, 0, total)
      this.incoming.set(id, { ...transfer, bytes: own })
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
    // The outgrown tables of a Map refer to their entries until the next full garbage collection.
    transfer.bytes = undefined
  }

  private takeId(): number {
    const id = this.nextId
    this.nextId = id === 0xffff_ffff ? 1 : id + 1
    return id
  }
}

/** Returns the bytes not yet chunked, including the headers until the first chunk. An empty message counts too. */
function unsentOf({ body: { length, sent }, headers, isSmall }: Outgoing): number {
  return length - sent + (sent === 0 ? (headers?.length ?? 0) + (isSmall ? DATA_OVERHEAD_BYTES : 0) : 0)
}

/**
 * The bytes of an outgoing large message. Each chunk goes straight into the outbox, or waits in the
 * `BlockStore`. The outbox of a block's last user takes over its segment, which saves a second copy.
 */
class OutgoingBody {
  /** The bytes that are in the outbox. */
  sent = 0
  /** The remaining bytes once they are staged, in reverse order. */
  private parts: Part[] = []

  /** Borrows the bytes until `stage` is called. */
  constructor(
    readonly length: number,
    private borrowed?: Uint8Array | undefined,
  ) {}

  /** Stores the chunks that are not in the outbox yet, so that the caller can reuse its bytes. */
  stage(store: BlockStore, outbox: Outbox): void {
    if (this.borrowed !== undefined && this.sent < this.length)
      this.parts = store.store(this.borrowed, this.sent, outbox)
    this.borrowed = undefined
  }

  /** Stages a body that has not started, and returns a second one that shares its memory. */
  clone(store: BlockStore, outbox: Outbox): OutgoingBody {
    this.stage(store, outbox)
    const clone = new OutgoingBody(this.length)
    clone.parts = this.parts.map(retain)
    return clone
  }

  /** Returns the bytes of a clone in one piece, and releases them. */
  takeBytes(): Uint8Array {
    const bytes = new Uint8Array(this.length)
    this.moveTo(bytes, 0, this.length)
    return bytes
  }

  /** Releases the chunks that will not be sent. */
  release(): void {
    this.borrowed = undefined
    for (const { block } of this.parts.splice(0)) block.release()
  }

  /** Appends the next chunk. Returns the offset of its frame body, where the first chunk needs a `ChunkHead`. */
  appendChunk(outbox: Outbox, topic: number, transfer: number): number {
    const { sent, length, borrowed } = this
    const size = Math.min(CHUNK_BYTES, length - sent)
    const headBytes = headBytesAt(sent)
    const flags = (sent === 0 ? DataFlag.first : 0) | (sent + size === length ? DataFlag.last : 0)
    const next = this.parts.at(-1)
    const segment = next?.length === size ? next.block.takeSegment(BODY_AT + headBytes, size) : undefined
    if (segment !== undefined) outbox.continueIn(segment)
    const at = outbox.reserve(DataKind.chunk, flags, topic, transfer, headBytes + size)
    if (segment !== undefined) this.parts.pop()!.block.release()
    else if (borrowed === undefined) this.moveTo(outbox.segmentBytes(), at + headBytes, size)
    else outbox.segmentBytes().set(borrowed.subarray(sent, sent + size), at + headBytes)
    this.sent += size
    return at
  }

  /** Copies the next `size` staged bytes, and releases them. */
  private moveTo(target: Uint8Array, at: number, size: number): void {
    for (let moved = 0; moved < size; ) {
      const { block, length } = this.parts.pop()!
      const count = Math.min(length, size - moved)
      const from = block.bytes.length - length
      target.set(block.bytes.subarray(from, from + count), at + moved)
      moved += count
      if (count < length) this.parts.push({ block, length: length - count })
      else block.release()
    }
  }
}
