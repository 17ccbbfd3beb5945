import { type LeaseMajorityRule, leaseMajorityRule } from '../../core/downing/strategies/lease-majority.js'
import type { DowningStrategy, LeaseTerms } from '../../core/downing/strategy.js'
import { spellingOf } from '../../options/spelling.js'
import { TIME_NAMES } from '../options/strategies.js'
import type { Lease } from './lease.js'

export interface LeaseMajorityOptions extends LeaseMajorityRule {
  /** The same for every node: `fileLease(path)`, or one kept where all sides of a cut can reach it. */
  readonly lease: Lease
}

/** A strategy that decides with a lease: each node asks for it in its own name. */
export interface LeasedStrategy extends DowningStrategy, LeaseTerms {
  readonly lease: Lease
}

const spelling = spellingOf<LeaseMajorityOptions>({
  ...TIME_NAMES,
  lease: true,
  role: true,
  acquireDelayMs: true,
  releaseAfterMs: true,
})

/**
 * Whoever gets the lease survives, and the other side goes down; the larger side asks first. A side that cannot reach the
 * lease goes down, so keep it where a cut is least likely to hide it.
 */
export function leaseMajority(options: LeaseMajorityOptions): LeasedStrategy {
  spelling(options)
  const { lease, ...rule } = options
  return { ...leaseMajorityRule(rule), lease, forgetsRemoved: lease.note === undefined }
}

export function leaseOf(strategy: DowningStrategy): Lease | undefined {
  return (strategy as Partial<LeasedStrategy>).lease
}
