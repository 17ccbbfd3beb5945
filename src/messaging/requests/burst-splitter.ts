/**
 * Decides when to write queued requests before the end of the tick. This is for throughput: with one write per
 * tick, concurrent requests travel as a single batch, and each process idles while the other works on it. Two
 * batches keep both busy; more would only add system calls.
 */
import { MESSAGING_LIMITS } from '../limits.js'

const BATCH_MIN = MESSAGING_LIMITS.earlyFlushRequestsMin

export class BurstSplitter {
  /** Whether the previous request was the only pending one. Speed: it is no getter, because each request reads it. */
  wasLastAlone = false
  /** The requests queued since the last write, and the outbox position of that write. */
  private batchSize = 0
  private position = 0
  /** The pending requests after the previous request, and at the end of the previous burst. */
  private pending = 0
  private concurrency = 0
  /** Responses still needed before bursts are split. */
  private warmup: number = BATCH_MIN

  onResponse(): void {
    if (this.warmup > 0) this.warmup -= 1
  }

  /** A peer starts a request's deadline when it reads it, so an overloaded one is better off with one batch. */
  onTimeout(): void {
    this.warmup = BATCH_MIN
  }

  /** Counts a request that was written at once. It may be the first of a burst. */
  onWritten(pending: number): void {
    if (pending <= this.pending) this.concurrency = this.pending
    this.pending = pending
    this.wasLastAlone = pending === 1
  }

  /** Counts a queued request, and returns true if the batch should be written now. */
  onRequest(pending: number, writtenPosition: number): boolean {
    if (pending <= this.pending) this.concurrency = this.pending
    this.pending = pending
    this.wasLastAlone = pending === 1
    this.batchSize = writtenPosition === this.position ? this.batchSize + 1 : 1
    this.position = writtenPosition
    return (
      this.batchSize >= BATCH_MIN &&
      this.warmup === 0 &&
      2 * this.batchSize >= Math.max(pending, this.concurrency)
    )
  }
}
