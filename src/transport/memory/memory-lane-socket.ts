/**
 * A lane socket on a simulated stream. While the simulated event loop is blocked, it delivers nothing and the
 * kernel buffers fill.
 */
import { isReused, receiveBuffer } from '../../base/platform/shared-buffers.js'
import type { LaneEnd, LaneSocket, LaneSocketHandler } from '../lane-socket.js'
import type { MemoryStream, StreamHandler } from './memory-stream.js'

const NOTHING = new Uint8Array(0)
/** Overwrites delivered bytes, to expose handlers that retain the receive buffer. */
const POISON = 0xdb

export class MemoryLaneSocket implements LaneSocket, StreamHandler {
  readonly hasUnwritten = false
  private handler: LaneSocketHandler | undefined
  /** Bytes that the handler has not consumed. */
  private unconsumed: Uint8Array = NOTHING
  private wantsReading = true
  private blocked = false
  private resumePosted = false
  /** An `onWritable` call is pending. */
  private writableOwed = false
  private hasSentFin = false
  private isFinished = false

  /** `unread` holds bytes received with the handshake. `onGone` is called once, on end or destroy. */
  constructor(
    private readonly stream: MemoryStream,
    private unread: Uint8Array,
    private readonly onGone: () => void,
  ) {
    stream.setReading(false)
    stream.handler = this
  }

  attach(handler: LaneSocketHandler): void {
    this.handler = handler
    this.postResume()
  }

  write(bytes: Uint8Array, from: number, to: number): number {
    if (this.hasSentFin || this.isFinished) return 0
    // Copied, as a kernel would.
    return this.stream.writeSome(bytes.slice(from, to))
  }

  /** The peer shares this thread, so it can read nothing before the exit is over. */
  holdUntilExit(): boolean {
    return true
  }

  setReading(on: boolean): void {
    // Redeliver the unconsumed bytes: they may hold a complete frame, and no more data may arrive.
    if (on && !this.wantsReading && this.unconsumed.length > 0) {
      this.unread = this.unconsumed
      this.unconsumed = NOTHING
    }
    this.wantsReading = on
    if (on) this.postResume()
    else this.stream.setReading(false)
  }

  shutdown(): void {
    this.hasSentFin = true
    this.stream.end()
  }

  destroy(): void {
    this.finish()
    this.stream.destroy()
  }

  /** Blocks or unblocks the simulated event loop. */
  setBlocked(blocked: boolean): void {
    this.blocked = blocked
    if (blocked) this.stream.setReading(false)
    else this.postResume()
  }

  onOpened(): void {}

  onData(bytes: Uint8Array): void {
    const whole = receiveBuffer(this.unconsumed.length + bytes.length)
    whole.set(this.unconsumed)
    whole.set(bytes, this.unconsumed.length)
    this.deliver(whole)
  }

  onEnded(): void {
    this.end('ended')
  }

  onClosed(how: 'closed' | 'reset'): void {
    // A normal close was already reported by `onEnded`.
    if (how === 'reset') this.end('reset')
  }

  onWritten(): void {}

  onRoom(): void {
    this.writableOwed = true
    this.postResume()
  }

  private get canCall(): boolean {
    return this.handler !== undefined && !this.blocked && !this.isFinished
  }

  /** Schedules delivery, so that the handler is never called from inside one of its own calls. */
  private postResume(): void {
    if (this.resumePosted || !this.canCall) return
    this.resumePosted = true
    this.stream.host.defer(() => {
      this.resumePosted = false
      this.resume()
    })
  }

  private resume(): void {
    if (this.writableOwed && this.canCall) {
      this.writableOwed = false
      if (!this.hasSentFin) this.handler!.onWritable()
    }
    if (!this.canCall || !this.wantsReading) return
    if (this.unread.length === 0) return this.stream.setReading(true)
    const first = receiveBuffer(this.unread.length)
    first.set(this.unread)
    this.unread = NOTHING
    this.deliver(first)
    this.postResume()
  }

  /** Delivers the bytes and then overwrites them, like a reused receive buffer. */
  private deliver(bytes: Uint8Array): void {
    const taken = this.handler!.onData(bytes, 0, bytes.length)
    this.unconsumed = this.isFinished || taken >= bytes.length ? NOTHING : bytes.slice(taken)
    if (bytes.length > 0 && isReused(bytes.buffer)) bytes.fill(POISON)
  }

  private end(how: LaneEnd): void {
    if (this.isFinished) return
    this.finish()
    this.handler!.onEnd(how)
  }

  private finish(): void {
    if (this.isFinished) return
    this.isFinished = true
    this.unconsumed = NOTHING
    this.onGone()
  }
}
