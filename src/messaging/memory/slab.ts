/** Copies small payloads into shared buffers, which is several times faster than an allocation for each. */
import { share } from '../../base/platform/shared-buffers.js'
import { ViewMaker } from './view-maker.js'

export class Slab {
  private buffer = new ArrayBuffer(0)
  private whole = new Uint8Array(this.buffer)
  private at = 0
  private readonly views = new ViewMaker()

  /** A copy above `sharedBytesMax` gets its own buffer. */
  constructor(
    private readonly slabBytes = 16 * 1024,
    private readonly sharedBytesMax = 1024,
  ) {}

  /** Returns a copy of `bytes[from..to)`. It may share its ArrayBuffer with other copies. */
  copy(bytes: Uint8Array, from: number, to: number): Uint8Array {
    return this.copyOf(this.views.view(bytes, from, to))
  }

  copyOf(bytes: Uint8Array): Uint8Array {
    const { length } = bytes
    // `slice` would zero the new memory first.
    if (length > this.sharedBytesMax) return new Uint8Array(bytes)
    // A detached slab has a length of 0, so it is replaced too.
    if (this.at + length > this.whole.length || this.whole.length === 0) {
      this.buffer = share(new ArrayBuffer(this.slabBytes))
      this.whole = new Uint8Array(this.buffer)
      this.at = 0
    }
    const start = this.at
    // Align copies to 8 bytes, so that callers can view them as any typed array.
    this.at = (start + length + 7) & ~7
    this.whole.set(bytes, start)
    return new Uint8Array(this.buffer, start, length)
  }
}
