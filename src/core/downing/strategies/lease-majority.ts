import type { DowningStrategy, LeaseTerms } from '../strategy.js'
import { indirectVerdict } from './indirectly-connected.js'
import { isMinority } from './keep-majority.js'
import { type DowningOptions, roleSetting, timesOf } from './options.js'

export interface LeaseMajorityRule extends DowningOptions {
  /** Count only members with this role; whole sides are downed all the same. */
  readonly role?: string | undefined
  /** How long the smaller side waits before it asks for the lease, 0 to 60_000. Default 2_000. */
  readonly acquireDelayMs?: number | undefined
  /** How long the lease is kept once everybody downed is removed, 1_000 to 600_000. Default 40_000. */
  readonly releaseAfterMs?: number | undefined
}

/** A lease that has not answered by then is refused. */
export const LEASE_ANSWER_MS = 5000

/** Nobody's patience may end while a request is under way. */
const MARGIN_MS = 1000

/**
 * Whoever gets the lease survives, and the other side goes down; the larger side asks first. The rule only: the lease itself
 * is the shell's, or the simulator's.
 */
export function leaseMajorityRule(options: LeaseMajorityRule = {}): DowningStrategy & LeaseTerms {
  const { role, acquireDelayMs = 2000, releaseAfterMs = 40_000 } = options
  return {
    name: 'leaseMajority',
    ...timesOf(options, acquireDelayMs + LEASE_ANSWER_MS + MARGIN_MS),
    settings: roleSetting(role),
    acquireDelayMs,
    releaseAfterMs,
    decidesByLease: true,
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
