/**
 * A lane socket on `node:net`, with or without TLS. Reads are copied only for frames that span chunks. Writes
 * are not copied, and `TurnCork` decides which of them share a system call.
 */
import type { Socket } from 'node:net'
import { isReused, receiveBuffer } from '../../base/platform/shared-buffers.js'
import { FRAME_LENGTH_BYTES } from '../../wire/frame-layout.js'
import type { LaneEnd, LaneSocket, LaneSocketHandler, TcpEnds } from '../lane-socket.js'
import { NET_LIMITS } from '../limits.js'
import { isReset } from './socket-errors.js'
import { TurnCork, type TurnCorkPorts } from './turn-cork.js'

/** Bound early, so that fake timers that a test installs later cannot keep a socket corked. */
const REAL_LOOP: TurnCorkPorts = {
  nowMs: performance.now.bind(performance),
  nextTurn: setImmediate.bind(globalThis),
}

export class NetLaneSocket implements LaneSocket {
  private handler: LaneSocketHandler | undefined
  /** Set once the handler may be called. */
  private begun = false
  private reading = true
  private readonly held = new HeldBytes()
  private redeliveryPosted = false
  private readonly unsentBytesMax: number
  private readonly cork: TurnCork
  /** A write was partial, so `onWritable` must follow. */
  private wantsRoom = false
  private isWriteEnded = false
  private failure: NodeJS.ErrnoException | undefined
  /** How the peer's side ended, stored until the handler can be notified. */
  private pendingEnd: LaneEnd | undefined
  /** The socket has ended or was destroyed. The handler is not called again. */
  private isClosed = false

  /** Takes ownership of a socket. `unread` holds bytes that were already read from it. */
  constructor(
    private readonly socket: Socket,
    unread: Uint8Array,
    readonly isUnix = false,
  ) {
    this.cork = new TurnCork(socket, REAL_LOOP)
    this.held.append(unread, 0, unread.length)
    // Node emits `drain` only if its own high-water mark was reached.
    this.unsentBytesMax = Math.max(NET_LIMITS.laneUnsentBytesMax, socket.writableHighWaterMark)
    socket.pause()
    socket.setKeepAlive(true, NET_LIMITS.laneKeepAliveMs)
    if (isUnix) this.ignoreWriteResets()
    socket.on('end', () => this.onEnding(this.failure === undefined ? 'ended' : 'reset'))
    socket.on('drain', () => this.onDrain())
    socket.on('error', (error) => {
      this.failure = error
      // `close` reports it. Node leaves a socket open whose TLS breaks after the handshake.
      socket.destroy()
    })
    socket.on('close', () =>
      this.onEnding(this.failure === undefined || isReset(this.failure) ? 'reset' : 'error'),
    )
  }

  get hasUnwritten(): boolean {
    return this.socket.writableLength > 0
  }

  get waitsForTurn(): boolean {
    return this.cork.isHolding
  }

  ends(): TcpEnds | undefined {
    const { localAddress, localPort = 0, remoteAddress, remotePort = 0 } = this.socket
    if (localAddress === undefined || remoteAddress === undefined) return undefined
    return {
      local: { host: localAddress, port: localPort },
      remote: { host: remoteAddress, port: remotePort },
    }
  }

  attach(handler: LaneSocketHandler): void {
    this.handler = handler
    setImmediate(() => this.begin())
  }

  write(bytes: Uint8Array, from: number, to: number): number {
    const { socket } = this
    if (from === to || this.isClosed || this.isWriteEnded || socket.destroyed) return 0
    const count = Math.min(to - from, this.unsentBytesMax - socket.writableLength)
    if (count < to - from) this.wantsRoom = true
    if (count <= 0) return 0
    this.cork.beforeWrite()
    socket.write(Buffer.from(bytes.buffer, bytes.byteOffset + from, count))
    return count
  }

  uncork(): void {
    this.cork.release()
    this.cork.endTask()
  }

  setReading(on: boolean): void {
    if (this.isClosed || on === this.reading) return
    this.reading = on
    if (!this.begun) return
    if (!on) {
      this.socket.pause()
      return
    }
    this.socket.resume()
    if (this.held.length > 0 || this.pendingEnd !== undefined) this.postRedelivery()
  }

  shutdown(): void {
    this.isWriteEnded = true
    this.wantsRoom = false
    this.socket.end()
  }

  destroy(): void {
    this.isClosed = true
    this.handler = undefined
    this.held.clear()
    this.cork.release()
    this.socket.destroy()
  }

  /**
   * Hides EPIPE and resets on writes from Node's stream. Unlike TCP, a Unix socket fails the first write
   * after the peer closes. Node would then destroy it, losing the peer's unread replies and acks.
   */
  private ignoreWriteResets(): void {
    const { socket } = this
    const write = socket._write.bind(socket)
    const writev = socket._writev!.bind(socket)
    const hidingReset = (done: (error?: Error | null) => void) => (error?: Error | null) => {
      if (!error || !isReset(error)) return done(error)
      this.failure = error
      this.isWriteEnded = true
      this.wantsRoom = false
      done()
    }
    socket._write = (chunk, encoding, done) => write(chunk, encoding, hidingReset(done))
    socket._writev = (chunks, done) => writev(chunks, hidingReset(done))
  }

  private begin(): void {
    if (this.isClosed) return
    this.begun = true
    this.socket.on('data', (chunk: Buffer) => {
      // Pass a plain Uint8Array, because `Buffer.slice` does not copy.
      this.receive(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.byteLength))
    })
    this.redeliver()
    if (this.isClosed) return
    if (this.reading) this.socket.resume()
    // The socket may have drained before the handler was attached.
    if (this.socket.writableLength === 0) this.onDrain()
  }

  private receive(chunk: Uint8Array): void {
    // A destroyed TLS socket still emits data that it had decrypted.
    if (this.isClosed) return
    this.cork.onRead()
    const { held } = this
    let from = 0
    if (held.length > 0) {
      from = held.complete(chunk)
      this.deliverHeld()
      if (this.isClosed) return
      if (held.length > 0 && from < chunk.length) {
        held.append(chunk, from, chunk.length)
        return this.deliverHeld()
      }
    }
    if (from === chunk.length) return
    const { length } = chunk
    const taken = this.reading ? this.handler!.onData(chunk, from, length) : 0
    if (!this.isClosed) held.append(chunk, from + taken, length)
  }

  private deliverHeld(): void {
    if (!this.reading) return
    const { held } = this
    const taken = this.handler!.onData(held.bytes, 0, held.length)
    if (!this.isClosed) held.drop(taken)
  }

  /** Redelivers unconsumed bytes, then reports a pending end. */
  private redeliver(): void {
    if (this.held.length > 0) this.deliverHeld()
    this.reportEnd()
  }

  private postRedelivery(): void {
    if (this.redeliveryPosted) return
    this.redeliveryPosted = true
    setImmediate(() => {
      this.redeliveryPosted = false
      if (!this.isClosed && this.reading) this.redeliver()
    })
  }

  private onDrain(): void {
    if (!this.wantsRoom || !this.begun || this.isClosed) return
    this.wantsRoom = false
    this.handler!.onWritable()
  }

  private onEnding(how: LaneEnd): void {
    if (this.isClosed || this.pendingEnd !== undefined) return
    this.pendingEnd = how
    // A pending redelivery must come before the end.
    if (this.begun && !this.redeliveryPosted) this.reportEnd()
  }

  private reportEnd(): void {
    if (this.pendingEnd === undefined || !this.reading || this.isClosed) return
    this.isClosed = true
    this.held.clear()
    this.handler!.onEnd(this.pendingEnd)
  }
}

/** A lane retains an empty buffer up to this size. */
const KEPT_BYTES_MAX = 4096
/** Larger buffers are released. One of up to this size is cached for any lane to reuse. */
const SPARE_BYTES_MAX = 256 * 1024

const NONE = new Uint8Array(0)
let spare = NONE

/** False once a handler has detached the buffer, or kept it with `retire` (`shared-buffers.ts`). */
function isReusable(bytes: Uint8Array): boolean {
  return bytes.length > 0 && isReused(bytes.buffer)
}

/**
 * Buffers the bytes that a lane's handler has not consumed, usually the start of one frame. Each
 * `NetLaneSocket` has one, because Node's chunks do not end at frame boundaries.
 */
export class HeldBytes {
  /** The first `length` bytes are valid. */
  bytes = NONE
  length = 0

  /**
   * Appends just enough of `chunk` to complete the buffered frame, and returns the count. Only split frames
   * are therefore copied. If the frame already looks complete, appends the whole chunk.
   */
  complete(chunk: Uint8Array): number {
    const head = Math.min(Math.max(0, FRAME_LENGTH_BYTES - this.length), chunk.length)
    this.append(chunk, 0, head)
    const { bytes, length } = this
    if (length < FRAME_LENGTH_BYTES) return head
    const frameBytes = bytes[0]! + bytes[1]! * 0x100 + bytes[2]! * 0x1_0000 + bytes[3]! * 0x100_0000
    const missing = FRAME_LENGTH_BYTES + frameBytes - length
    const to = missing > 0 ? Math.min(head + missing, chunk.length) : chunk.length
    this.append(chunk, head, to)
    return to
  }

  append(bytes: Uint8Array, from: number, to: number): void {
    if (from === to) return
    const length = this.length + to - from
    if (length > this.bytes.length) this.grow(length)
    this.bytes.set(bytes.subarray(from, to), this.length)
    this.length = length
  }

  /** Removes the first `count` bytes. */
  drop(count: number): void {
    this.length -= count
    const { bytes } = this
    if (!isReusable(bytes)) {
      const to = count + this.length
      this.bytes = NONE
      this.length = 0
      this.append(bytes, count, to)
    } else if (this.length > 0) bytes.copyWithin(0, count, count + this.length)
    else if (bytes.length > KEPT_BYTES_MAX) this.clear()
  }

  /** Discards the bytes and releases the buffer. */
  clear(): void {
    const { length } = this.bytes
    if (length > spare.length && length > KEPT_BYTES_MAX && length <= SPARE_BYTES_MAX) spare = this.bytes
    this.bytes = NONE
    this.length = 0
  }

  private grow(length: number): void {
    const { bytes } = this
    // A handler that closes its lane retires the buffer only after it has become the spare.
    if (!isReusable(spare)) spare = NONE
    if (length > KEPT_BYTES_MAX && length <= spare.length) {
      this.bytes = spare
      spare = NONE
    } else {
      this.bytes = receiveBuffer(2 ** Math.ceil(Math.log2(length)))
    }
    this.bytes.set(bytes.subarray(0, this.length))
  }
}
