/** A downing lease on a virtual clock. `memoryLease` follows the real one. */
import { LeaseState } from '../../src/cluster/lease/lease-state.js'
import type { Lease } from '../../src/node/index.js'

export function virtualLease(now: () => number, ttlMs = 10_000) {
  const state = new LeaseState()
  const lease: Lease = {
    ttlMs,
    async acquire(holder) {
      const grant = state.acquire(holder, now(), ttlMs)
      return grant ? { granted: true, token: grant.token } : { granted: false, holder: state.holderAt(now()) }
    },
    renew: async (token) => state.renew(token, now(), ttlMs),
    release: async (token) => state.release(token),
    note: async (token, removed) => state.note(token, removed, now()),
  }
  return { lease, state }
}
