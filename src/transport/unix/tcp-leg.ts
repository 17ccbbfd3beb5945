/**
 * The TCP connection of a lane that may move: one word is said on it, and one is heard. Where the lane stays, it is the lane's socket from
 * then on, with whatever came behind that word.
 */
import { FRAME_LENGTH_BYTES, viewOf } from '../../wire/frame.js'
import { decodeMove, encodeMove, type MoveWord } from '../../wire/lane-move.js'
import type { LaneEnd, LaneSocket, LaneSocketHandler } from '../lane-socket.js'
import { UNIX_LIMITS } from '../limits.js'
import type { WhyNotUnix } from '../transport.js'

export interface LegListener {
  /** Once, after the read that has brought it. Undefined: what came is no such word. */
  onWord(word: MoveWord | undefined): void
  onEnd(): void
}

export class TcpLeg implements LaneSocket {
  whyNotUnix: WhyNotUnix | undefined
  private owner: LaneSocketHandler | undefined
  private ownerReads = true
  /** Room came before there was an owner to tell. */
  private owesRoom = false
  private hasHeard = false

  constructor(
    private readonly socket: LaneSocket,
    private readonly listener: LegListener,
  ) {
    socket.attach({
      onData: (bytes, from, to) => this.owner?.onData(bytes, from, to) ?? this.hear(bytes.subarray(from, to)),
      onWritable: () => this.onWritable(),
      onEnd: (how) => this.onEnd(how),
    })
  }

  get hasUnwritten(): boolean {
    return this.socket.hasUnwritten
  }

  /** False where the connection has ended: a fresh one has room for these few bytes. */
  say(word: MoveWord): boolean {
    const bytes = encodeMove(word)
    return this.socket.write(bytes, 0, bytes.length) === bytes.length
  }

  /** Reads on, to see the peer close; whatever it says is an end, too. */
  awaitEnd(): void {
    this.socket.setReading(true)
  }

  /** Nothing more is read until the lane's owner attaches. */
  stay(why: WhyNotUnix): void {
    this.whyNotUnix = why
    this.socket.setReading(false)
  }

  attach(handler: LaneSocketHandler): void {
    this.owner = handler
    this.socket.setReading(this.ownerReads)
    if (this.owesRoom) setImmediate(() => this.owner?.onWritable())
  }

  write(bytes: Uint8Array, from: number, to: number): number {
    return this.socket.write(bytes, from, to)
  }

  setReading(on: boolean): void {
    this.ownerReads = on
    if (this.owner !== undefined) this.socket.setReading(on)
  }

  shutdown(): void {
    this.socket.shutdown()
  }

  destroy(): void {
    this.owner = undefined
    this.socket.destroy()
  }

  private hear(bytes: Uint8Array): number {
    if (this.hasHeard) {
      this.listener.onEnd()
      return bytes.length
    }
    if (bytes.length < FRAME_LENGTH_BYTES) return 0
    const length = viewOf(bytes).getUint32(0, true)
    const fits = length <= UNIX_LIMITS.wordBytesMax
    const end = fits ? FRAME_LENGTH_BYTES + length : bytes.length
    if (bytes.length < end) return 0
    const word = fits ? decodeMove(bytes.subarray(FRAME_LENGTH_BYTES, end)) : undefined
    this.hasHeard = true
    this.socket.setReading(false)
    // The socket knows what is left for the owner only when this call has returned.
    queueMicrotask(() => this.listener.onWord(word))
    return end
  }

  private onWritable(): void {
    if (this.owner === undefined) this.owesRoom = true
    else this.owner.onWritable()
  }

  private onEnd(how: LaneEnd): void {
    const { owner } = this
    this.owner = undefined
    if (owner === undefined) this.listener.onEnd()
    else owner.onEnd(how)
  }
}
