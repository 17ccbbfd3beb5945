// A lease that the processes of one machine share through a file.

import { randomUUID } from 'node:crypto'
import { optionsCheck } from '../../base/options/argument.js'
import { type MachineClock, machineClock } from '../../base/platform/host-clock.js'
import type { Lease } from './lease.js'
import { LeaseLog } from './lease-log.js'
import { TTL_MS } from './ttl.js'

export interface FileLeaseOptions {
  /** How long a grant lasts without renewal, 300 to 600,000 ms. Default: 10,000. */
  readonly ttlMs?: number | undefined
}

const checkOptionNames = optionsCheck<FileLeaseOptions>({ ttlMs: true })

/**
 * Creates a lease for processes on one machine. The file is created if missing. Do not use a network file
 * system, because appends must be atomic.
 *
 * The lease cannot be acquired while the disk is full. A corrupt file causes `ERR_SKEIN_LEASE_DAMAGED` until
 * it is deleted.
 */
export function fileLease(path: string, options: FileLeaseOptions = {}): Lease {
  options = checkOptionNames(options)
  return fileLeaseBy(machineClock(), path, options)
}

/** `fileLease` with an injected clock. */
export function fileLeaseBy(
  clock: MachineClock,
  path: string,
  { ttlMs = TTL_MS }: FileLeaseOptions = {},
): Lease {
  const log = new LeaseLog(path, clock)
  return {
    ttlMs,
    acquire: async (holder) => {
      const before = await log.read()
      const current = before.state.holderAt(before.nowMs)
      if (current !== undefined && current !== holder) return { granted: false, holder: current }
      const id = randomUUID()
      await log.append({ op: 'acquire', id, holder, ttlMs })
      const after = await log.read(id)
      const { granted, state, nowMs } = after
      // The grant may have expired or been superseded while it was being written.
      if (granted === undefined || state.grant?.token !== granted.token || nowMs >= granted.untilMs) {
        return { granted: false, holder: state.holderAt(nowMs) }
      }
      await log.shorten(after)
      return { granted: true, token: granted.token }
    },
    renew: async (token) => {
      const before = await log.read()
      if (before.state.grant?.token !== token || before.nowMs >= before.state.grant.untilMs) return false
      await log.append({ op: 'renew', token, ttlMs })
      const { state, nowMs } = await log.read()
      return state.grant?.token === token && nowMs < state.grant.untilMs
    },
    release: (token) => log.append({ op: 'release', token }),
    note: async (token, removed) => {
      if (removed.length > 0) await log.append({ op: 'note', token, removed })
      const { state, nowMs } = await log.read()
      return state.note(token, [], nowMs)
    },
  }
}
