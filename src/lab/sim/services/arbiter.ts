/**
 * An external store with compare-and-swap (rule A9 in docs/internals/rules.md). Every node reaches it, on
 * both sides of a partition.
 */
import type { Arbiter } from '../../../cluster/lease/arbiter.js'

export class SimulatedArbiter {
  private stored: { readonly revision: string; readonly value: string } | undefined
  private writes = 0

  /** `travel` delays a request or a response, and waits while the calling process is paused. */
  connect(travel: () => Promise<void>): Arbiter {
    const roundTrip = async <T>(operation: () => T): Promise<T> => {
      await travel()
      const result = operation()
      await travel()
      return result
    }
    return {
      description: 'the simulated arbiter',
      read: () => roundTrip(() => this.stored),
      compareAndSwap: (expected, value) =>
        roundTrip(() => {
          if (expected !== this.stored?.revision) return undefined
          this.stored = { revision: String(++this.writes), value }
          return this.stored.revision
        }),
    }
  }
}
