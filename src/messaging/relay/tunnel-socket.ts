/** A lane's socket whose bytes travel in a stream to another member, which passes them on. The lane resumes over it as over any other. */
import type { Uid } from '../../core/model/address.js'
import type { LaneSocket, LaneSocketHandler } from '../../transport/lane-socket.js'
import { DETOUR_LIMITS } from './limits.js'

export class TunnelSocket implements LaneSocket {
  /** What is taken is copied. */
  readonly hasUnwritten = false
  private handler: LaneSocketHandler | undefined
  private pieces: Uint8Array[] = []
  private bytes = 0
  private isFull = false
  private isReading = true
  private isOver = false
  private incoming: AsyncIterator<Uint8Array> | undefined
  private wakeWriter: (() => void) | undefined
  private wakeReader: (() => void) | undefined

  constructor(readonly via: Uid) {}

  /** The source of its stream. */
  async *outgoing(): AsyncGenerator<Uint8Array> {
    while (!this.isOver) {
      const { pieces, bytes } = this
      if (bytes === 0) {
        await new Promise<void>((resolve) => {
          this.wakeWriter = resolve
        })
        continue
      }
      this.pieces = []
      this.bytes = 0
      yield pieces.length === 1 ? pieces[0]! : Buffer.concat(pieces, bytes)
      if (!this.isFull) continue
      this.isFull = false
      this.handler?.onWritable()
    }
  }

  /** What comes by its stream; before `attach`. */
  readFrom(incoming: AsyncIterable<Uint8Array>): void {
    this.incoming = incoming[Symbol.asyncIterator]()
  }

  attach(handler: LaneSocketHandler): void {
    this.handler = handler
    void this.read(this.incoming!)
  }

  write(bytes: Uint8Array, from: number, to: number): number {
    if (this.isOver) return 0
    this.isFull ||= this.bytes >= DETOUR_LIMITS.tunnelBytesMax
    if (this.isFull) return 0
    this.pieces.push(new Uint8Array(bytes.subarray(from, to)))
    this.bytes += to - from
    this.wakeWriter?.()
    return to - from
  }

  setReading(on: boolean): void {
    this.isReading = on
    if (on) this.wakeReader?.()
  }

  shutdown(): void {
    this.breakOff()
  }

  /** Ends it as its stream would: the lane is told. */
  breakOff(): void {
    const { handler } = this
    this.destroy()
    handler?.onEnd('reset')
  }

  destroy(): void {
    if (this.isOver) return
    this.isOver = true
    this.handler = undefined
    this.pieces = []
    this.wakeWriter?.()
    this.wakeReader?.()
    // Not in the midst of what the data plane does: the stream is on a lane of the same one.
    queueMicrotask(() => void this.incoming?.return?.())
  }

  private async read(incoming: AsyncIterator<Uint8Array>): Promise<void> {
    let rest: Uint8Array | undefined
    for (;;) {
      // However the stream ends, the lane looks for another socket.
      const next = await incoming.next().catch(() => undefined)
      while (!this.isReading && !this.isOver) {
        await new Promise<void>((resolve) => {
          this.wakeReader = resolve
        })
      }
      if (this.handler === undefined || next === undefined || next.done === true) return this.breakOff()
      // No Buffer: handlers are lent views of it, and `slice` must copy.
      const whole = new Uint8Array((rest?.length ?? 0) + next.value.length)
      if (rest !== undefined) whole.set(rest)
      whole.set(next.value, rest?.length ?? 0)
      rest = whole.subarray(this.handler.onData(whole, 0, whole.length))
    }
  }
}
