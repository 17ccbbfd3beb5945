/**
 * The public downing strategy factories. Each checks its options, then calls the core's factory.
 */

import { optionsCheck, refuseOptions } from '../../base/options/argument.js'
import { downAll as downAllRule } from '../../membership/downing/strategies/down-all.js'
import {
  type KeepMajorityOptions,
  keepMajority as keepMajorityRule,
} from '../../membership/downing/strategies/keep-majority.js'
import {
  type KeepOldestOptions,
  keepOldest as keepOldestRule,
} from '../../membership/downing/strategies/keep-oldest.js'
import {
  type KeepRefereeOptions,
  keepReferee as keepRefereeRule,
} from '../../membership/downing/strategies/keep-referee.js'
import { manual as manualRule } from '../../membership/downing/strategies/manual.js'
import type { DowningOptions } from '../../membership/downing/strategies/options.js'
import {
  type StaticQuorumOptions,
  staticQuorum as staticQuorumRule,
} from '../../membership/downing/strategies/static-quorum.js'
import {
  type UnsafeAutoDownOptions,
  unsafeAutoDown as unsafeAutoDownRule,
} from '../../membership/downing/strategies/unsafe-auto-down.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'
import { withRecipe } from './strategy-recipes.js'

/** The timing options common to strategies that wait for `stableAfterMs`. */
export const TIME_NAMES = {
  stableAfterMs: true,
  downAllWhenUnstableMs: true,
  downRemovalMarginMs: true,
} as const

const CHECKS = {
  keepMajority: optionsCheck<KeepMajorityOptions>({ ...TIME_NAMES, role: true }),
  keepOldest: optionsCheck<KeepOldestOptions>({ ...TIME_NAMES, role: true, downIfAlone: true }),
  keepReferee: optionsCheck<KeepRefereeOptions>({
    ...TIME_NAMES,
    address: true,
    downAllIfLessThanNodes: true,
  }),
  staticQuorum: optionsCheck<StaticQuorumOptions>({ ...TIME_NAMES, role: true, quorumSize: true }),
  downAll: optionsCheck<DowningOptions>(TIME_NAMES),
  unsafeAutoDown: optionsCheck<UnsafeAutoDownOptions>({ afterMs: true }),
}

/**
 * In a partition, the side with more members survives. A tie goes to the side with the lowest address. Only
 * `up` and `leaving` members count. If concurrent joins or leaves could give both sides a majority, all
 * members are downed.
 */
export function keepMajority(options: KeepMajorityOptions = {}): DowningStrategy {
  options = CHECKS.keepMajority(options)
  return withRecipe(keepMajorityRule(options), options)
}

/**
 * In a partition, the side with the oldest member survives, however small it is, unless that member is alone
 * against two or more (see `downIfAlone`). Use it if singletons run on that member. If concurrent leaves make
 * the oldest member ambiguous, all members are downed.
 */
export function keepOldest(options: KeepOldestOptions = {}): DowningStrategy {
  options = CHECKS.keepOldest(options)
  return withRecipe(keepOldestRule(options), options)
}

/**
 * In a partition, the side with the designated member survives. If that member fails, or its side is smaller
 * than `downAllIfLessThanNodes`, all are downed.
 */
export function keepReferee(options: KeepRefereeOptions): DowningStrategy {
  options = CHECKS.keepReferee(options)
  return withRecipe(keepRefereeRule(options), options)
}

/**
 * In a partition, a side with at least `quorumSize` members survives. Use it for clusters of fixed size. With
 * more than `2 * quorumSize - 1` members, two sides could each have a quorum: the cluster then emits
 * `downingWarning`, and any partition downs all members.
 */
export function staticQuorum(options: StaticQuorumOptions): DowningStrategy {
  options = CHECKS.staticQuorum(options)
  return withRecipe(staticQuorumRule(options), options)
}

/** Downs all members if any stays unreachable. Use it if a restart is cheaper than a repair. */
export function downAll(options: DowningOptions = {}): DowningStrategy {
  options = CHECKS.downAll(options)
  return withRecipe(downAllRule(options), options)
}

/**
 * Downs any member that has been unreachable for `afterMs`. **A partition causes split brain**, because each
 * side downs the other and keeps running. Intended only as a baseline for comparisons.
 */
export function unsafeAutoDown(options: UnsafeAutoDownOptions): DowningStrategy & UnsafeAutoDownOptions {
  options = CHECKS.unsafeAutoDown(options)
  return withRecipe(unsafeAutoDownRule(options), options)
}

/** Never downs a member automatically. An operator decides, with `cluster.down`. */
export function manual(): DowningStrategy
export function manual(extra?: unknown): DowningStrategy {
  refuseOptions(extra)
  return manualRule()
}
