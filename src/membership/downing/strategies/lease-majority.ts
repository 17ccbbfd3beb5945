/** The decision rule of the `leaseMajority` strategy. `../lease/` manages the lease. */

import type { DowningStrategy, LeaseTerms } from '../../model/downing-strategy.js'
import { LEASE_ANSWER_MS, LEASE_MARGIN_MS } from '../timing.js'
import { indirectVerdict } from './indirectly-connected.js'
import { isMinority } from './keep-majority.js'
import { type DowningOptions, roleSetting, timesOf } from './options.js'

export interface LeaseMajorityRule extends DowningOptions {
  /** Count only members with this role. The decision still applies to all members of a side. */
  readonly role?: string | undefined
  /** How long the minority side waits before it requests the lease, 0 to 60_000. Default 2_000. */
  readonly acquireDelayMs?: number | undefined
  /** How long the lease is kept after all downed members are removed, 1_000 to 600_000. Default 40_000. */
  readonly releaseAfterMs?: number | undefined
}

/**
 * Keeps the side that acquires the lease; the majority requests it first. This is only the rule: the I/O
 * layer or the simulator supplies the lease.
 */
export function leaseMajorityRule(options: LeaseMajorityRule = {}): DowningStrategy & LeaseTerms {
  const { role, acquireDelayMs = 2000, releaseAfterMs = 40_000 } = options
  return {
    name: 'leaseMajority',
    // The default down-all deadline leaves the minority time to request the lease and get an answer.
    ...timesOf(options, acquireDelayMs + LEASE_ANSWER_MS + LEASE_MARGIN_MS),
    settings: roleSetting(role),
    acquireDelayMs,
    releaseAfterMs,
    decidesByLease: true,
    // No number of members may continue without the rest. Only the lease allows that.
    isEnough: () => false,
    decide: (observation) => {
      const indirect = indirectVerdict(observation)
      if (indirect !== undefined) return { ...indirect, lease: { acquireDelayMs: 0, releaseAfterMs } }
      const minority = isMinority(observation.members, role)
      const why = minority
        ? 'the lease decides, and the other side, which is larger or holds the lowest address, asks first'
        : 'the lease decides, and this side asks first'
      const lease = { acquireDelayMs: minority ? acquireDelayMs : 0, releaseAfterMs }
      return { decision: 'downUnreachable', evidence: { minority, why }, lease }
    },
  }
}
