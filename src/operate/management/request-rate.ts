/** A rate limiter with a fixed one-second window per remote address. Pure. */

/** The shared key of addresses beyond `remotesMax`. */
const OTHERS = ''

export class RequestRate {
  private readonly counts = new Map<string, number>()
  private second = 0

  constructor(
    private readonly perSecondMax: number,
    private readonly remotesMax: number,
  ) {}

  /** Counts a request. Returns false if it exceeds the limit. */
  admits(remote: string, nowMs: number): boolean {
    const second = Math.floor(nowMs / 1000)
    if (second !== this.second) {
      this.second = second
      this.counts.clear()
    }
    const known = this.counts.has(remote) || this.counts.size < this.remotesMax
    const counted = known ? remote : OTHERS
    const count = (this.counts.get(counted) ?? 0) + 1
    this.counts.set(counted, count)
    return count <= this.perSecondMax
  }
}
