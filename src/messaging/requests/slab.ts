/** Copies small responses into shared buffers, which is several times faster than an allocation for each. */
import { ViewMaker } from '../view-maker.js'

const SLAB_BYTES = 16 * 1024
const SHARED_BYTES_MAX = 1024

export class Slab {
  private buffer = new ArrayBuffer(SLAB_BYTES)
  private whole = new Uint8Array(this.buffer)
  private at = 0
  private readonly views = new ViewMaker()

  /** Returns a copy of `bytes[from..to)`. It may share its ArrayBuffer with other copies. */
  copy(bytes: Uint8Array, from: number, to: number): Uint8Array {
    const length = to - from
    // `slice` would zero the new memory first.
    if (length > SHARED_BYTES_MAX) return new Uint8Array(bytes.subarray(from, to))
    if (this.at + length > SLAB_BYTES) {
      this.buffer = new ArrayBuffer(SLAB_BYTES)
      this.whole = new Uint8Array(this.buffer)
      this.at = 0
    }
    const start = this.at
    // Align copies to 8 bytes, so that callers can view them as any typed array.
    this.at = (start + length + 7) & ~7
    this.whole.set(this.views.view(bytes, from, to), start)
    return new Uint8Array(this.buffer, start, length)
  }
}
