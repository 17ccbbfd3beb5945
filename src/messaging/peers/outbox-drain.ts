/** The back-pressure of the outboxes to one peer, without that of any handler's queue. */
import type { Link } from '../ports.js'

export class OutboxDrain {
  private waiters: (() => void)[] | undefined

  constructor(
    private readonly link: Pick<Link, 'endpoint' | 'association'> & { readonly waitingBytes: number },
  ) {}

  get isAwaited(): boolean {
    return this.waiters !== undefined
  }

  get writableNeedDrain(): boolean {
    return this.exceeds(this.link.endpoint.options.highWaterBytes)
  }

  drain(): Promise<void> {
    if (!this.writableNeedDrain) return Promise.resolve()
    return new Promise((resolve) => {
      this.waiters ??= []
      this.waiters.push(resolve)
    })
  }

  /** Resolves the pending `drain` calls if both lanes are at or below the low-water mark. */
  releaseIfLow(): void {
    if (this.isAwaited && !this.exceeds(this.link.endpoint.options.lowWaterBytes)) this.release()
  }

  release(): void {
    for (const resolve of this.waiters ?? []) resolve()
    this.waiters = undefined
  }

  private exceeds(bytes: number): boolean {
    const { ordinary } = this.link.association
    return (ordinary !== undefined && ordinary.outbox.unsentBytes > bytes) || this.link.waitingBytes > bytes
  }
}
