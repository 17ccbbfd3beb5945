/**
 * Collects the lanes that have frames to write, and flushes them at the end of the read batch or task. It also caches
 * the time until then.
 */
import type { DataPlanePorts } from './data-plane-ports.js'
import type { Lane } from './lane.js'

export interface WriteObserver<T> {
  onWritten(lane: Lane<T>): void
  /** No write has carried the ack of what the lane has read. */
  onAckLeft(lane: Lane<T>): void
}

export class WriteBatcher<T> {
  /** The latest clock reading. */
  turnMs = 0
  inBatch = false
  private dirty: Lane<T>[] = []
  private flushPosted = false

  constructor(
    private readonly ports: DataPlanePorts,
    private readonly observer: WriteObserver<T>,
  ) {}

  nowMs(): number {
    if (!this.inBatch && !this.flushPosted) this.turnMs = this.ports.nowMs()
    return this.turnMs
  }

  readClock(): number {
    this.turnMs = this.ports.nowMs()
    return this.turnMs
  }

  beginBatch({ socket }: Lane<T>): void {
    this.ports.onRead?.(socket)
    this.inBatch = true
    this.turnMs = this.ports.nowMs()
  }

  endBatch(lane: Lane<T>): void {
    if (this.inBatch) lane.usedAtMs = this.turnMs
    this.flushDirty()
    this.inBatch = false
    // The `onRoom` callbacks of the flush may have queued more.
    if (this.dirty.length > 0) this.postFlush()
    if (lane.isOwing || !lane.owesAck) return
    const { loop } = this.ports
    // An async handler that does not wait for I/O responds in a microtask, and its response carries the ack.
    if (loop?.afterMicrotasks === undefined) this.observer.onAckLeft(lane)
    else
      loop.afterMicrotasks(
        () => this.afterHandlers(lane),
        () => !lane.owesAck,
      )
  }

  /** With `isAlone`, no other frame is likely to join this write, so it does not wait for the end of the task. */
  markDirty(lane: Lane<T>, isAlone = false): void {
    if (lane.isDirty) return
    if (isAlone && !this.inBatch && !lane.isBlocked) {
      lane.flush()
      this.observer.onWritten(lane)
      return this.ports.onWrite?.()
    }
    lane.isDirty = true
    this.dirty.push(lane)
    if (!this.inBatch) this.postFlush()
  }

  flushDirty(): void {
    if (this.dirty.length === 0) return
    const lanes = this.dirty
    this.dirty = []
    for (const lane of lanes) {
      lane.isDirty = false
      lane.flush()
      this.observer.onWritten(lane)
      if (!lane.isBlocked) lane.roomAfterFlush()
    }
  }

  private afterHandlers(lane: Lane<T>): void {
    if (lane.owesAck) this.flushDirty()
    if (lane.owesAck && lane.socket !== undefined) this.observer.onAckLeft(lane)
  }

  private postFlush(): void {
    if (this.flushPosted) return
    this.turnMs = this.ports.nowMs()
    this.flushPosted = true
    this.ports.onWrite?.()
    this.ports.defer(() => {
      this.flushPosted = false
      this.flushDirty()
    })
  }
}
