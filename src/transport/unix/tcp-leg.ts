/**
 * Wraps a lane's TCP connection while `lane-move.ts` negotiates its move to a Unix socket. Each end sends at
 * most one message. If the lane stays on TCP, this becomes its socket and passes on the bytes after that
 * message.
 */
import { FRAME_LENGTH_BYTES, viewOf } from '../../wire/frame.js'
import { decodeMove, encodeMove, type MoveMessage } from '../../wire/handshake/lane-move.js'
import type { LaneEnd, LaneSocket, LaneSocketHandler } from '../lane-socket.js'
import { UNIX_LIMITS } from '../limits.js'
import type { WhyNotUnix } from '../transport.js'

export interface LegListener {
  /** Called once, asynchronously, with the peer's message. Undefined means that it was malformed. */
  onMessage(message: MoveMessage | undefined): void
  onEnd(): void
}

export class TcpLeg implements LaneSocket {
  readonly writev?: (parts: readonly Uint8Array[]) => number
  whyNotUnix: WhyNotUnix | undefined
  private owner: LaneSocketHandler | undefined
  private ownerReads = true
  /** The socket became writable before the owner attached. */
  private owesWritable = false
  private hasMessage = false

  constructor(
    private readonly socket: LaneSocket,
    private readonly listener: LegListener,
  ) {
    if (socket.writev !== undefined) this.writev = socket.writev.bind(socket)
    socket.attach({
      onData: (bytes, from, to) =>
        this.owner?.onData(bytes, from, to) ?? this.readMessage(bytes.subarray(from, to)),
      onWritable: () => this.onWritable(),
      onEnd: (how) => this.onEnd(how),
    })
  }

  get hasUnwritten(): boolean {
    return this.socket.hasUnwritten
  }

  get waitsForTurn(): boolean {
    return this.socket.waitsForTurn === true
  }

  /** Sends a message. False means that the connection has ended, because a new one always has room. */
  send(message: MoveMessage): boolean {
    const bytes = encodeMove(message)
    return this.socket.write(bytes, 0, bytes.length) === bytes.length
  }

  /** Resumes reading to detect the peer's close. Any further data also counts as the end. */
  awaitEnd(): void {
    this.socket.setReading(true)
  }

  /** Keeps the lane on TCP, and pauses reading until its owner attaches. */
  stay(why: WhyNotUnix): void {
    this.whyNotUnix = why
    this.socket.setReading(false)
  }

  attach(handler: LaneSocketHandler): void {
    this.owner = handler
    this.socket.setReading(this.ownerReads)
    if (this.owesWritable) setImmediate(() => this.owner?.onWritable())
  }

  write(bytes: Uint8Array, from: number, to: number, isBatch = false): number {
    return this.socket.write(bytes, from, to, isBatch)
  }

  uncork(): void {
    this.socket.uncork?.()
  }

  setReading(on: boolean): void {
    this.ownerReads = on
    if (this.owner !== undefined) this.socket.setReading(on)
  }

  spin(micros: number, task: () => void): boolean {
    return this.socket.spin?.(micros, task) ?? false
  }

  shutdown(): void {
    this.socket.shutdown()
  }

  destroy(): void {
    this.owner = undefined
    this.socket.destroy()
  }

  private readMessage(bytes: Uint8Array): number {
    if (this.hasMessage) {
      this.listener.onEnd()
      return bytes.length
    }
    if (bytes.length < FRAME_LENGTH_BYTES) return 0
    const length = viewOf(bytes).getUint32(0, true)
    const fits = length <= UNIX_LIMITS.messageBytesMax
    const end = fits ? FRAME_LENGTH_BYTES + length : bytes.length
    if (bytes.length < end) return 0
    const message = fits ? decodeMove(bytes.subarray(FRAME_LENGTH_BYTES, end)) : undefined
    this.hasMessage = true
    this.socket.setReading(false)
    // Defer the callback until the socket has recorded how many bytes were consumed.
    queueMicrotask(() => this.listener.onMessage(message))
    return end
  }

  private onWritable(): void {
    if (this.owner === undefined) this.owesWritable = true
    else this.owner.onWritable()
  }

  private onEnd(how: LaneEnd): void {
    const { owner } = this
    this.owner = undefined
    if (owner === undefined) this.listener.onEnd()
    else owner.onEnd(how)
  }
}
