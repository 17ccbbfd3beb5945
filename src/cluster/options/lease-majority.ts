// The public `leaseMajority` strategy, which combines the core's rule with a lease.

import { optionsCheck } from '../../base/options/argument.js'
import {
  type LeaseMajorityRule,
  leaseMajorityRule,
} from '../../membership/downing/strategies/lease-majority.js'
import type { DowningStrategy, LeaseTerms } from '../../membership/model/downing-strategy.js'
import type { Lease } from '../lease/lease.js'
import { TIME_NAMES } from './strategies.js'
import { withRecipe } from './strategy-recipes.js'

export interface LeaseMajorityOptions extends LeaseMajorityRule {
  /** The lease that all nodes share. Both sides of a partition should be able to reach it. */
  readonly lease: Lease
}

/** A downing strategy that uses a lease as its tiebreaker. */
export interface LeasedStrategy extends DowningStrategy, LeaseTerms {
  readonly lease: Lease
}

const checkOptionNames = optionsCheck<LeaseMajorityOptions>({
  ...TIME_NAMES,
  lease: true,
  role: true,
  acquireDelayMs: true,
  releaseAfterMs: true,
})

/**
 * In a partition, the side that acquires the lease survives. The larger side tries first. A side that cannot
 * reach the lease downs itself, so host the lease outside the cluster's failure domains.
 */
export function leaseMajority(options: LeaseMajorityOptions): LeasedStrategy {
  options = checkOptionNames(options)
  const { lease, ...rule } = options
  return withRecipe(withLease(rule, lease), options)
}

export function withLease(rule: LeaseMajorityRule, lease: Lease): LeasedStrategy {
  // A missing lease is reported by the validation in `check-downing.ts`.
  return { ...leaseMajorityRule(rule), lease, forgetsRemoved: lease?.note === undefined }
}

export function leaseOf(strategy: DowningStrategy): Lease | undefined {
  return (strategy as Partial<LeasedStrategy>).lease
}
