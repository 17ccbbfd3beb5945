/**
 * Simulated TCP: ordered byte streams with latency, FIN, RST, bounded kernel buffers and retransmission. The
 * `Fabric` decides which segments are delayed or lost.
 */
import type { Clock } from '../../base/time/virtual-clock.js'
import type { DialProgress } from '../control/io.js'
import type { MemoryHost } from './memory-host.js'

/** Bytes in flight or unread in one direction before writes stay unsent. */
const KERNEL_BUFFER_BYTES = 1024 * 1024
/** The retransmission timeout starts here and doubles, as on Linux. */
const RESEND_MIN_MS = 200
const RESEND_MAX_MS = 120_000

export interface StreamHandler {
  onOpened(): void
  onData(bytes: Uint8Array): void
  /** The other end's FIN. */
  onEnded(): void
  onClosed(how: 'closed' | 'reset'): void
  /** The kernel accepted bytes that `write` had queued. */
  onWritten(bytes: number): void
  /** The kernel buffer has room again after a partial `writeSome`. */
  onRoom?(): void
}

/** Calls `enqueue` when a segment gets through. It must keep the order of a pipe's segments. */
export type Retransmitter = (pipe: Pipe, enqueue: () => void) => void

/** The network, as streams see it. */
export interface Fabric {
  readonly clock: Clock
  /** Replaces the pipes' own model of loss, which has no acknowledgements. */
  readonly retransmitter: Retransmitter | undefined
  travelMs(from: MemoryHost, to: MemoryHost, bytes: number): number
  /** Whether this direction is blocked. If so, the caller must call `hold`. */
  isHeld(from: MemoryHost, to: MemoryHost): boolean
  /** Draws whether this transmission is lost. */
  isLost(from: MemoryHost, to: MemoryHost): boolean
  /** Parks a pipe until its direction is unblocked. */
  hold(pipe: Pipe): void
}

interface Segment {
  readonly kind: 'accept' | 'data' | 'fin' | 'rst'
  /** Empty unless `data`. */
  readonly bytes: Uint8Array
  readonly arrivesMs: number
}

const NO_BYTES = new Uint8Array(0)
/** Delivered segments that may accumulate before a pipe compacts its list. */
const DONE_SEGMENTS_MAX = 64

/** One direction of a stream. Segments arrive in order, after their latency and any fault delays. */
export class Pipe {
  private readonly segments: Segment[] = []
  private head = 0
  private running = false
  private lastArrivalMs = 0
  private bufferedBytes = 0
  /** The last retransmission timeout, or 0 if nothing is lost. */
  private resentAfterMs = 0

  constructor(
    private readonly fabric: Fabric,
    readonly from: MemoryStream,
    readonly to: MemoryStream,
  ) {}

  /** Free space in the kernel buffer. A single `write` may exceed it. */
  get room(): number {
    return Math.max(0, KERNEL_BUFFER_BYTES - this.bufferedBytes)
  }

  push(kind: Segment['kind'], bytes: Uint8Array = NO_BYTES): void {
    this.bufferedBytes += bytes.length
    if (this.fabric.retransmitter === undefined) this.enqueue(kind, bytes)
    else this.fabric.retransmitter(this, () => this.enqueue(kind, bytes))
  }

  private enqueue(kind: Segment['kind'], bytes: Uint8Array): void {
    const sentMs = this.fabric.clock.nowMs()
    const arrivesMs = Math.max(
      this.lastArrivalMs,
      sentMs + this.fabric.travelMs(this.from.host, this.to.host, bytes.length),
    )
    this.lastArrivalMs = arrivesMs
    this.segments.push({ kind, bytes, arrivesMs })
    if (!this.running) this.runAt(arrivesMs)
  }

  /** Resumes delivery after the link is unblocked. */
  release(): void {
    this.runAt(this.fabric.clock.nowMs() + this.fabric.travelMs(this.from.host, this.to.host, 0))
  }

  /** The data in flight. */
  get travelling(): readonly Uint8Array[] {
    return this.segments.slice(this.head).flatMap(({ kind, bytes }) => (kind === 'data' ? [bytes] : []))
  }

  private runAt(atMs: number): void {
    this.running = true
    this.fabric.clock.schedule(atMs - this.fabric.clock.nowMs(), () => this.run())
  }

  private run(): void {
    const nowMs = this.fabric.clock.nowMs()
    if (this.fabric.isHeld(this.from.host, this.to.host)) return this.fabric.hold(this)
    if (this.fabric.retransmitter === undefined && this.fabric.isLost(this.from.host, this.to.host)) {
      // Head-of-line blocking: later segments wait for the retransmission.
      this.resentAfterMs = Math.min(Math.max(RESEND_MIN_MS, 2 * this.resentAfterMs), RESEND_MAX_MS)
      return this.runAt(nowMs + this.resentAfterMs)
    }
    this.resentAfterMs = 0
    while (this.head < this.segments.length && this.segments[this.head]!.arrivesMs <= nowMs) {
      const segment = this.segments[this.head]!
      this.head += 1
      // The kernel answers for a dead process. A paused process reads when it resumes.
      if (this.to.isDead || !this.to.host.isPaused) this.arrive(segment)
      else this.to.host.whenAwake(() => this.arrive(segment))
    }
    this.compact()
    if (this.segments.length === 0) this.running = false
    else this.runAt(this.segments[this.head]!.arrivesMs)
  }

  private arrive(segment: Segment): void {
    if (this.to.keepsUnread) return this.to.keep(segment, () => this.arrive(segment))
    if (segment.kind === 'data') {
      this.bufferedBytes -= segment.bytes.length
      this.from.onRoom()
    }
    this.to.receive(segment)
  }

  private compact(): void {
    if (this.head < this.segments.length && this.head < DONE_SEGMENTS_MAX) return
    this.segments.splice(0, this.head)
    this.head = 0
  }
}

/** One end of a stream. After `onClosed`, or after `destroy`, no handler is called any more. */
export class MemoryStream {
  handler: StreamHandler | undefined
  /** On the dialler's end, once it is open. */
  progress: DialProgress | undefined
  private out: Pipe | undefined
  private readonly unsent: Uint8Array[] = []
  private finQueued = false
  private finSent = false
  private finReceived = false
  private reading = true
  /** Segments that arrived while reading was paused. They still occupy the kernel buffer. */
  private unread: { readonly segment: Segment; readonly read: () => void }[] = []
  private wantsRoom = false
  private dead = false

  constructor(
    readonly host: MemoryHost,
    /** The other end, as `host:port`. */
    readonly remote: string,
    private readonly onAccept: ((stream: MemoryStream) => void) | undefined,
  ) {
    host.addStream(this)
  }

  /** Joins two ends, once the dialler has received the SYN-ACK. */
  static connectPair(fabric: Fabric, dialler: MemoryStream, acceptor: MemoryStream): void {
    dialler.out = new Pipe(fabric, dialler, acceptor)
    acceptor.out = new Pipe(fabric, acceptor, dialler)
  }

  get isDead(): boolean {
    return this.dead
  }

  /** Opens the dialler's end. The acceptor is notified when the first segment arrives. */
  open(): void {
    if (this.dead) return
    this.out!.push('accept')
    this.handler!.onOpened()
  }

  /** Returns the number of bytes that the kernel accepted. `onWritten` reports the rest later. */
  write(bytes: Uint8Array): number {
    if (this.dead || this.finQueued) return bytes.length
    if (this.unsent.length > 0 || this.out!.room === 0) {
      this.unsent.push(bytes)
      return 0
    }
    this.out!.push('data', bytes)
    return bytes.length
  }

  /** Copies as much as fits in the kernel buffer, and returns the count. `onRoom` follows a partial write. */
  writeSome(bytes: Uint8Array): number {
    if (this.dead || this.finQueued) return 0
    const taken = this.unsent.length > 0 ? 0 : Math.min(this.out!.room, bytes.length)
    if (taken > 0) this.out!.push('data', new Uint8Array(bytes.subarray(0, taken)))
    if (taken < bytes.length) this.wantsRoom = true
    return taken
  }

  get keepsUnread(): boolean {
    return !this.reading && !this.dead
  }

  /** Buffers an incoming segment. `read` delivers it when reading resumes. */
  keep(segment: Segment, read: () => void): void {
    this.unread.push({ segment, read })
  }

  /** Pauses or resumes delivery, including FIN. Resuming delivers buffered segments synchronously. */
  setReading(on: boolean): void {
    this.reading = on
    // A handler may pause reading again, or destroy the stream.
    while (this.reading && this.unread.length > 0) this.unread.shift()!.read()
  }

  /** Sends FIN after the queued data. The stream closes once the peer's FIN has also arrived. */
  end(): void {
    if (this.dead || this.finQueued) return
    this.finQueued = true
    this.sendFinWhenFlushed()
  }

  /** Closes immediately and discards unsent data. Unread or later incoming data causes a reset. */
  destroy(): void {
    this.crash(false)
  }

  /** Injects a reset towards the peer, after the data in flight. */
  breakAtPeer(): void {
    this.out?.push('rst')
  }

  /** Data that has been sent and not arrived. */
  get travelling(): readonly Uint8Array[] {
    return this.out?.travelling ?? []
  }

  /** Closes as on process exit: with FIN, or with RST if data is unread. */
  crash(unread: boolean): void {
    if (this.dead) return
    if (unread || this.unread.some(({ segment }) => segment.kind === 'data')) this.out?.push('rst')
    else if (!this.finSent) this.out?.push('fin')
    this.die()
  }

  /** The other end took bytes out of the kernel buffer. */
  onRoom(): void {
    if (this.dead) return
    let taken = 0
    while (this.unsent.length > 0 && this.out!.room > 0) {
      const bytes = this.unsent.shift()!
      this.out!.push('data', bytes)
      taken += bytes.length
    }
    if (taken > 0) this.handler?.onWritten(taken)
    if (this.wantsRoom && this.unsent.length === 0 && this.out!.room > 0) {
      this.wantsRoom = false
      this.handler?.onRoom?.()
    }
    this.sendFinWhenFlushed()
  }

  receive(segment: Segment): void {
    if (this.dead) {
      if (segment.kind === 'data') this.out?.push('rst')
      return
    }
    switch (segment.kind) {
      case 'accept':
        this.onAccept?.(this)
        return
      case 'data':
        this.handler?.onData(segment.bytes)
        return
      case 'fin':
        if (this.finReceived) return
        this.finReceived = true
        this.handler?.onEnded()
        this.closeWhenBothEnded()
        return
      case 'rst': {
        const { handler } = this
        this.die()
        handler?.onClosed('reset')
      }
    }
  }

  private sendFinWhenFlushed(): void {
    if (!this.finQueued || this.finSent || this.unsent.length > 0) return
    this.finSent = true
    this.out!.push('fin')
    this.closeWhenBothEnded()
  }

  private closeWhenBothEnded(): void {
    if (this.dead || !this.finSent || !this.finReceived) return
    const { handler } = this
    this.die()
    // Defer the callback, because the adapter may still be applying the effect that called `end`.
    this.host.defer(() => handler?.onClosed('closed'))
  }

  private die(): void {
    this.dead = true
    this.unsent.length = 0
    this.unread = []
    this.host.removeStream(this)
  }
}
