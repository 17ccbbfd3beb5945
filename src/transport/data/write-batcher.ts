/**
 * Collects the lanes that have frames to write, and flushes them at the end of the read batch or task. It also caches
 * the time until then.
 */
import type { DataPlanePorts } from './data-plane-ports.js'
import type { Lane } from './lane.js'

export class WriteBatcher<T> {
  /** The latest clock reading. */
  turnMs = 0
  inBatch = false
  private dirty: Lane<T>[] = []
  private flushPosted = false

  constructor(
    private readonly ports: DataPlanePorts,
    private readonly watch: (lane: Lane<T>) => void,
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
  }

  markDirty(lane: Lane<T>): void {
    if (lane.isDirty) return
    lane.isDirty = true
    this.watch(lane)
    this.dirty.push(lane)
    if (!this.inBatch) this.postFlush()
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

  flushDirty(): void {
    if (this.dirty.length === 0) return
    const lanes = this.dirty
    this.dirty = []
    for (const lane of lanes) {
      lane.isDirty = false
      lane.flush()
      if (!lane.isBlocked) lane.roomAfterFlush()
    }
  }
}
