// An in-memory lease for tests.

import { optionsCheck } from '../../base/options/argument.js'
import type { Lease } from './lease.js'
import { LeaseState } from './lease-state.js'
import { TTL_MS } from './ttl.js'

export interface MemoryLeaseOptions {
  /** How long a grant lasts without renewal, 300 to 600,000 ms. Default: 10,000. */
  readonly ttlMs?: number | undefined
}

const checkOptionNames = optionsCheck<MemoryLeaseOptions>({ ttlMs: true })

/** Creates a lease for nodes that run in one process. Pass the same object to every node. */
export function memoryLease(options: MemoryLeaseOptions = {}): Lease {
  options = checkOptionNames(options)
  const { ttlMs = TTL_MS } = options
  const state = new LeaseState()
  const now = () => performance.now()
  return {
    ttlMs,
    acquire: async (holder) => {
      const grant = state.acquire(holder, now(), ttlMs)
      return grant === undefined
        ? { granted: false, holder: state.holderAt(now()) }
        : { granted: true, token: grant.token }
    },
    renew: async (token) => state.renew(token, now(), ttlMs),
    release: async (token) => state.release(token),
    note: async (token, removed) => state.note(token, removed, now()),
  }
}
