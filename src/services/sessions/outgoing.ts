/**
 * The sans-IO sender of a session. A handshake with the receiver's current incarnation sets the resume
 * position. The sender then sends batches within a window, and retransmits after a reported gap or a timeout.
 * Retransmissions are rare, because lanes lose nothing while their association lasts.
 */
import type { Uid } from '../../base/address.js'
import { backoffMs } from '../../base/time/delays.js'
import { type Ack, BATCH_HEAD_BYTES, helloFrame, shortFrame, writeBatchHead } from './frames.js'
import { SESSION_LIMITS } from './limits.js'
import type { OutgoingEffect, OutgoingInput, SessionLoss } from './outgoing-io.js'
import { type Batch, type DroppedMessage, lastOf, type SessionOutbox } from './session-outbox.js'

export interface OutgoingSettings {
  readonly session: string
  readonly isDurable: boolean
  /** A later incarnation of this node may resume the session. */
  readonly outlivesSender: boolean
  /** See `BatchHead`. */
  readonly mustKeep?: boolean
  readonly onNewIncarnation: 'redirect' | 'fail'
  /** Undefined if messages never expire. */
  readonly ageMsMax: number | undefined
  /** For a restored outbox, the receiver's incarnation before the restart. */
  readonly boundTo: Uid | undefined
}

export class Outgoing {
  /** The receiver's latest known incarnation. Unlike `peer`, it stays set after a removal. */
  boundTo: Uid | undefined
  private peer: Uid | undefined
  /** Assigned by the receiver. 0 until the handshake completes. */
  private epoch = 0
  private lastTransmission = 0
  /** The number and size of the batches in flight. */
  private sent = 0
  private sentBytes = 0
  private isStoring = false
  private retryAtMs = Number.POSITIVE_INFINITY
  private timeouts = 0
  private over = false
  private effects: OutgoingEffect[] = []
  /** Messages that were dropped on overflow, and are not yet reported. */
  private dropped: DroppedMessage[] = []
  /** The highest sequence number that any receiver can have seen. */
  private sentUpTo: number

  constructor(
    private readonly settings: OutgoingSettings,
    readonly outbox: SessionOutbox,
  ) {
    this.boundTo = settings.boundTo
    this.sentUpTo = outbox.next - 1
  }

  get isOver(): boolean {
    return this.over
  }

  /** Applies the inputs, then sends newly appended messages. */
  handle(inputs: readonly OutgoingInput[], nowMs: number): readonly OutgoingEffect[] {
    for (const input of inputs) if (!this.over) this.handleInput(input, nowMs)
    if (!this.over) {
      this.expire(nowMs)
      if (this.lastTransmission >= SESSION_LIMITS.transmissionsMax) this.restartCounter(nowMs)
      this.store()
      this.pump(nowMs, false)
      if (nowMs >= this.retryAtMs) this.retransmit(nowMs)
    }
    return this.takeEffects()
  }

  /** Sends full batches without waiting for the end of the event loop turn. */
  sendFull(nowMs: number): readonly OutgoingEffect[] {
    if (!this.over && !this.settings.isDurable) this.pump(nowMs, true)
    return this.takeEffects()
  }

  /** Asks the receiver not to delay its ack, if all messages are in flight. */
  requestAck(): readonly OutgoingEffect[] {
    if (!this.over && this.epoch !== 0 && this.sent > 0 && this.sent === this.outbox.length)
      this.sendBatch(undefined)
    return this.takeEffects()
  }

  nextDeadline(): number | undefined {
    const { ageMsMax } = this.settings
    const oldest = ageMsMax === undefined ? undefined : this.outbox.batch(0)
    const expiresMs = oldest === undefined ? Number.POSITIVE_INFINITY : this.expiryOf(oldest)
    const atMs = this.over ? Number.POSITIVE_INFINITY : Math.min(this.retryAtMs, expiresMs)
    return atMs === Number.POSITIVE_INFINITY ? undefined : atMs
  }

  dropOldest(): void {
    const { outbox } = this
    const { length } = outbox
    this.dropped.push(outbox.dropOldest())
    if (outbox.length < length) this.recountWindow()
  }

  private takeEffects(): readonly OutgoingEffect[] {
    if (this.dropped.length > 0) {
      this.reportLoss('outboxFull', this.dropped)
      this.dropped = []
    }
    const { effects } = this
    if (effects.length > 0) this.effects = []
    return effects
  }

  private handleInput(input: OutgoingInput, nowMs: number): void {
    switch (input.type) {
      case 'peer':
        return this.setPeer(input.uid, nowMs)
      case 'removed':
        return this.removed(input.uid, input.cause)
      case 'welcome':
        if (input.from === this.peer && input.epoch > this.epoch) this.onWelcome(input.epoch, input.handled)
        return
      case 'ack':
        if (input.from === this.peer && input.ack.epoch === this.epoch) this.onAck(input.ack, nowMs)
        return
      case 'unknown':
        return this.onUnknown(input.from, input.epoch, nowMs)
      case 'renamed':
        return this.waitForPeer()
      case 'moved':
        if (this.epoch !== 0) this.send(shortFrame('end', this.settings.session, this.epoch))
        this.boundTo = undefined
        return this.waitForPeer()
      case 'stored':
        return this.stored(input.upTo)
      case 'close':
        return this.end(input.loss, input.isKept)
    }
  }

  private setPeer(uid: Uid, nowMs: number): void {
    if (uid === this.peer) {
      if (this.retryAtMs === Number.POSITIVE_INFINITY) return
      this.timeouts = 0
      this.retryAtMs = nowMs
      return
    }
    const { boundTo } = this
    if (boundTo !== undefined && boundTo !== uid && this.settings.onNewIncarnation === 'fail')
      return this.end('replaced')
    this.boundTo = uid
    this.peer = uid
    this.lastTransmission = 0
    this.startHandshake(nowMs)
  }

  /** Ends the session, or stops sending until the receiver's next incarnation joins. */
  private removed(uid: Uid, cause: SessionLoss): void {
    if (this.settings.onNewIncarnation === 'fail' && uid === this.boundTo) return this.end(cause)
    if (uid === this.peer) this.waitForPeer()
  }

  private waitForPeer(): void {
    this.peer = undefined
    this.epoch = 0
    this.retryAtMs = Number.POSITIVE_INFINITY
  }

  private startHandshake(nowMs: number): void {
    this.epoch = 0
    this.timeouts = 0
    this.retryAtMs = nowMs
  }

  /** Restarts the transmission counter. The new handshake resets it at the receiver too. */
  private restartCounter(nowMs: number): void {
    if (this.epoch === 0) return
    this.lastTransmission = 0
    this.startHandshake(nowMs)
  }

  private onWelcome(epoch: number, handled: number): void {
    // Safety: the receiver is ahead of this outbox, and would discard new messages as duplicates.
    if (handled >= this.outbox.base && handled > this.sentUpTo) return this.end('refused')
    this.epoch = epoch
    this.timeouts = 0
    this.retryAtMs = Number.POSITIVE_INFINITY
    const { outbox } = this
    this.release(handled)
    for (let index = 0; index < outbox.length; index += 1) {
      const batch = outbox.batch(index)!
      if (batch.transmission === 0 && !batch.hasArrived) break
      batch.transmission = 0
      batch.hasArrived = false
    }
    this.sent = 0
    this.sentBytes = 0
  }

  /** Treats a receiver that has lost the session like a new incarnation. */
  private onUnknown(from: Uid, epoch: number, nowMs: number): void {
    if (from !== this.peer || epoch !== this.epoch) return
    // The hello was refused: another node uses a copy of this outbox, with different messages.
    if (epoch === 0) return this.end('refused', this.settings.isDurable)
    if (this.settings.onNewIncarnation === 'fail') this.end('replaced')
    else this.startHandshake(nowMs)
  }

  private onAck(ack: Ack, nowMs: number): void {
    const { base } = this.outbox
    const ranges = [ack.refused, ...(ack.failed ?? [])].filter(([, to]) => to >= base)
    for (const range of ranges.sort(([a], [b]) => a - b)) {
      this.release(range[0] - 1)
      this.reportLoss('unhandled', this.outbox.dropUpTo(range[1]))
    }
    this.release(ack.handled)
    this.recountWindow()
    // The receiver repeats these ranges until it sees the new `base`.
    if (ranges.length > 0) this.sendBatch(undefined)
    const isProgress = this.markArrived(ack) || this.outbox.base > base
    if (isProgress) this.timeouts = 0
    if (isProgress || this.sent === 0) this.armRetry(nowMs)
  }

  private reportLoss(loss: SessionLoss, messages: readonly DroppedMessage[]): void {
    if (messages.length > 0) this.effects.push({ type: 'undelivered', loss, messages }, { type: 'progress' })
  }

  private release(handled: number): void {
    if (handled < this.outbox.base) return
    this.outbox.acknowledge(handled)
    this.effects.push({ type: 'progress' })
  }

  /** Recomputes the window after batches have left the outbox. The oldest batches are those in flight. */
  private recountWindow(): void {
    let sent = 0
    let bytes = 0
    // The window size bounds this loop.
    for (let batch = this.outbox.batch(0); batch !== undefined && batch.transmission > 0; ) {
      sent += 1
      bytes += batch.to - batch.at
      batch = this.outbox.batch(sent)
    }
    this.sent = sent
    this.sentBytes = bytes
  }

  /** Marks batches as received, and retransmits those that a later one overtook. Returns true on progress. */
  private markArrived(ack: Ack): boolean {
    const { arrived, ranges } = ack
    // Ignore a number from before the counter restarted.
    const transmission = ack.transmission > this.lastTransmission ? 0 : ack.transmission
    let isProgress = false
    for (let index = 0; index < this.sent; index += 1) {
      const batch = this.outbox.batch(index)!
      if (batch.hasArrived) continue
      const last = lastOf(batch)
      if (last <= arrived || ranges.some(([from, to]) => batch.first >= from && last <= to)) {
        batch.hasArrived = true
        isProgress = true
        continue
      }
      // A large message uses a separate lane, so being overtaken does not mean that it was lost.
      const isLong = batch.to - batch.at > SESSION_LIMITS.batchBytesMax
      if (batch.transmission < transmission && !isLong) this.sendBatch(batch)
    }
    return isProgress
  }

  private pump(nowMs: number, onlySealed: boolean): void {
    if (this.epoch === 0) return
    const { windowBytes, windowBatches } = SESSION_LIMITS
    for (;;) {
      const batch = this.outbox.batch(this.sent)
      if (batch === undefined || (this.settings.isDurable && !batch.isStored)) return
      if (onlySealed && !batch.isSealed) return
      const size = batch.to - batch.at
      const fits = this.sentBytes + size <= windowBytes && this.sent < windowBatches
      if (!fits && this.sent > 0) return
      this.sent += 1
      this.sentBytes += size
      this.sentUpTo = Math.max(this.sentUpTo, lastOf(batch))
      this.sendBatch(batch)
      if (this.retryAtMs === Number.POSITIVE_INFINITY) this.armRetry(nowMs)
    }
  }

  /** Without `batch`, sends an empty one that reports `base` and asks for an ack. */
  private sendBatch(batch: Batch | undefined): void {
    const { session, mustKeep } = this.settings
    this.lastTransmission += 1
    const head = {
      session,
      epoch: this.epoch,
      base: this.outbox.base,
      first: batch?.first ?? this.outbox.next,
      count: batch?.count ?? 0,
      transmission: this.lastTransmission,
      mustKeep,
    }
    if (batch === undefined) {
      const frame = Buffer.allocUnsafe(BATCH_HEAD_BYTES)
      writeBatchHead(frame, 0, head)
      this.send(frame)
      return
    }
    const { bytes } = batch.segment
    const from = batch.at - BATCH_HEAD_BYTES
    batch.transmission = this.lastTransmission
    batch.wasSent = true
    batch.isSealed = true
    writeBatchHead(bytes, from, head)
    this.send(bytes.subarray(from, batch.to))
  }

  private send(frame: Buffer): void {
    this.effects.push({ type: 'send', to: this.peer!, frame })
  }

  /** After a timeout, resends the hello or the oldest missing batch. */
  private retransmit(nowMs: number): void {
    const { session, outlivesSender } = this.settings
    if (this.epoch === 0) this.send(helloFrame(session, this.outbox.base, outlivesSender))
    else this.sendBatch(this.oldestMissing())
    this.timeouts += 1
    this.armRetry(nowMs)
  }

  private oldestMissing(): Batch | undefined {
    for (let index = 0; index < this.sent; index += 1) {
      const batch = this.outbox.batch(index)!
      if (!batch.hasArrived) return batch
    }
    return undefined
  }

  private armRetry(nowMs: number): void {
    if (this.epoch !== 0 && this.sent === 0) {
      this.retryAtMs = Number.POSITIVE_INFINITY
      return
    }
    const { resendMinMs, resendMaxMs, bytesPerMs } = SESSION_LIMITS
    const pauseMs = backoffMs(resendMinMs, resendMaxMs, this.timeouts)
    this.retryAtMs = nowMs + pauseMs + Math.ceil(this.sentBytes / bytesPerMs)
  }

  /** Starts a write unless one is running. Batches added meanwhile go with the next. */
  private store(): void {
    if (!this.settings.isDurable || this.isStoring) return
    const newest = this.outbox.batch(this.outbox.length - 1)
    if (newest === undefined || newest.isStored) return
    newest.isSealed = true
    this.isStoring = true
    this.effects.push({ type: 'store' })
  }

  private stored(upTo: number): void {
    this.isStoring = false
    const { outbox } = this
    for (let index = outbox.length - 1; index >= 0; index -= 1) {
      const batch = outbox.batch(index)!
      if (batch.isStored) return
      batch.isStored = lastOf(batch) <= upTo
    }
  }

  private expire(nowMs: number): void {
    if (this.settings.ageMsMax === undefined) return
    let upTo = 0
    for (let index = 0; index < this.outbox.length; index += 1) {
      const batch = this.outbox.batch(index)!
      if (this.expiryOf(batch) > nowMs) break
      upTo = lastOf(batch)
    }
    if (upTo === 0) return
    this.reportLoss('expired', this.outbox.dropUpTo(upTo))
    this.recountWindow()
  }

  /** When the newest message that the batch can contain expires. */
  private expiryOf(batch: Batch): number {
    const ageMsMax = this.settings.ageMsMax as number
    return batch.sinceMs + ageMsMax + Math.ceil(ageMsMax / SESSION_LIMITS.ageSteps)
  }

  /** With `isKept`, persisted messages stay on disk and are not reported as lost. */
  private end(loss: SessionLoss, isKept = loss === 'closed' && this.settings.isDurable): void {
    this.over = true
    if (isKept) this.outbox.acknowledge(this.lastStored())
    const messages = this.outbox.dropUpTo(this.outbox.next - 1)
    // Emit no `progress`: callers that wait for these messages must be rejected, not resolved.
    if (messages.length > 0) this.effects.push({ type: 'undelivered', loss, messages })
    if (this.epoch !== 0 && !isKept) this.send(shortFrame('end', this.settings.session, this.epoch))
    this.effects.push({ type: 'ended', loss, isKept })
  }

  private lastStored(): number {
    let last = this.outbox.base - 1
    for (let index = 0; this.outbox.batch(index)?.isStored === true; index += 1)
      last = lastOf(this.outbox.batch(index)!)
    return last
  }
}
