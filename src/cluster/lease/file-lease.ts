import { randomUUID } from 'node:crypto'
import { spellingOf } from '../../options/spelling.js'
import { type MachineClock, machineClock } from '../../platform/host-clock.js'
import type { Lease } from './lease.js'
import { LeaseLog } from './lease-log.js'
import { TTL_MS } from './ttl.js'

export interface FileLeaseOptions {
  /** How long a grant lasts without renewal, 300 to 600_000. Default 10_000. */
  readonly ttlMs?: number | undefined
}

const spelling = spellingOf<FileLeaseOptions>({ ttlMs: true })

/**
 * A lease in a file, safe between the processes of one machine; the file is made where it is missing. Not for network file
 * systems, which do not append atomically.
 *
 * A full disk refuses the lease. A damaged file does, too, with `ERR_SKEIN_LEASE_DAMAGED`, until somebody deletes it.
 */
export function fileLease(path: string, options: FileLeaseOptions = {}): Lease {
  spelling(options)
  return fileLeaseBy(machineClock(), path, options)
}

/** `fileLease` by a clock of the caller's making. */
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
      // A grant that took longer than it lasts is none.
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
