/**
 * A `LaneSocket` whose bytes travel in a stream through a relay. A lane resumes over it like over any new
 * socket.
 */
import type { Uid } from '../../base/address.js'
import { queueMicrotask } from '../../base/time/unfaked.js'
import type { LaneSocket, LaneSocketHandler } from '../../transport/lane-socket.js'
import { RELAY_LIMITS } from './limits.js'

export class TunnelSocket implements LaneSocket {
  /** `write` copies its input, so the socket never refers to outbox memory. */
  readonly hasUnwritten = false
  private handler: LaneSocketHandler | undefined
  private pieces: Uint8Array[] = []
  private bytes = 0
  private isFull = false
  private isReading = true
  private isDestroyed = false
  private incoming: AsyncIterator<Uint8Array> | undefined
  private wakeWriter: (() => void) | undefined
  private wakeReader: (() => void) | undefined

  constructor(readonly via: Uid) {}

  /** Yields the written bytes, as the source of the tunnel stream. */
  async *outgoing(): AsyncGenerator<Uint8Array> {
    while (!this.isDestroyed) {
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

  /** Sets the stream to read from. Call it before `attach`. */
  readFrom(incoming: AsyncIterable<Uint8Array>): void {
    this.incoming = incoming[Symbol.asyncIterator]()
  }

  attach(handler: LaneSocketHandler): void {
    this.handler = handler
    void this.read(this.incoming!)
  }

  write(bytes: Uint8Array, from: number, to: number): number {
    if (this.isDestroyed) return 0
    this.isFull ||= this.bytes >= RELAY_LIMITS.tunnelBytesMax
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
    this.abort()
  }

  /** Destroys the socket and reports a reset to the lane. */
  abort(): void {
    const { handler } = this
    this.destroy()
    handler?.onEnd('reset')
  }

  destroy(): void {
    if (this.isDestroyed) return
    this.isDestroyed = true
    this.handler = undefined
    this.pieces = []
    this.wakeWriter?.()
    this.wakeReader?.()
    // Defer this to avoid re-entering the data plane, which also runs the lane that carries the stream.
    queueMicrotask(() => void this.incoming?.return?.())
  }

  private async read(incoming: AsyncIterator<Uint8Array>): Promise<void> {
    let rest: Uint8Array | undefined
    for (;;) {
      // An error is treated like a normal end: the lane looks for another socket.
      const next = await incoming.next().catch(() => undefined)
      while (!this.isReading && !this.isDestroyed) {
        await new Promise<void>((resolve) => {
          this.wakeReader = resolve
        })
      }
      if (this.handler === undefined || next === undefined || next.done === true) return this.abort()
      // Use a plain Uint8Array: handlers get views of it and expect `slice` to copy.
      const whole = new Uint8Array((rest?.length ?? 0) + next.value.length)
      if (rest !== undefined) whole.set(rest)
      whole.set(next.value, rest?.length ?? 0)
      const taken = this.handler.onData(whole, 0, whole.length)
      rest = taken < whole.length ? whole.subarray(taken) : undefined
    }
  }
}
