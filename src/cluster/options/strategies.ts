/** The downing strategies as users call them: those of the core, which checks nothing, behind a look at the names of their options. */
import { downAll as downAllRule } from '../../core/downing/strategies/down-all.js'
import {
  type KeepMajorityOptions,
  keepMajority as keepMajorityRule,
} from '../../core/downing/strategies/keep-majority.js'
import {
  type KeepOldestOptions,
  keepOldest as keepOldestRule,
} from '../../core/downing/strategies/keep-oldest.js'
import {
  type KeepRefereeOptions,
  keepReferee as keepRefereeRule,
} from '../../core/downing/strategies/keep-referee.js'
import type { DowningOptions } from '../../core/downing/strategies/options.js'
import {
  type StaticQuorumOptions,
  staticQuorum as staticQuorumRule,
} from '../../core/downing/strategies/static-quorum.js'
import {
  type UnsafeAutoDownOptions,
  unsafeAutoDown as unsafeAutoDownRule,
} from '../../core/downing/strategies/unsafe-auto-down.js'
import type { DowningStrategy } from '../../core/downing/strategy.js'
import { spellingOf } from '../../options/spelling.js'

/** The options that all strategies with a quiet time have. */
export const TIME_NAMES = {
  stableAfterMs: true,
  downAllWhenUnstableMs: true,
  downRemovalMarginMs: true,
} as const

const SPELLING = {
  keepMajority: spellingOf<KeepMajorityOptions>({ ...TIME_NAMES, role: true }),
  keepOldest: spellingOf<KeepOldestOptions>({ ...TIME_NAMES, role: true, downIfAlone: true }),
  keepReferee: spellingOf<KeepRefereeOptions>({ ...TIME_NAMES, address: true, downAllIfLessThanNodes: true }),
  staticQuorum: spellingOf<StaticQuorumOptions>({ ...TIME_NAMES, role: true, quorumSize: true }),
  downAll: spellingOf<DowningOptions>(TIME_NAMES),
  unsafeAutoDown: spellingOf<UnsafeAutoDownOptions>({ afterMs: true }),
}

/**
 * The side with more members survives; at a tie the side that holds the member with the lowest address. Up and leaving members count. Where
 * members that were joining or leaving may make both sides believe that they won, everybody goes down.
 */
export function keepMajority(options: KeepMajorityOptions = {}): DowningStrategy {
  SPELLING.keepMajority(options)
  return keepMajorityRule(options)
}

/**
 * The side that holds the oldest member survives, however small: for clusters whose singletons run there. Where leaving members, which may
 * be gone already on their own side, change who that is, everybody goes down.
 */
export function keepOldest(options: KeepOldestOptions = {}): DowningStrategy {
  SPELLING.keepOldest(options)
  return keepOldestRule(options)
}

/** The side that holds one named member survives; when that member dies, everybody goes down. */
export function keepReferee(options: KeepRefereeOptions): DowningStrategy {
  SPELLING.keepReferee(options)
  return keepRefereeRule(options)
}

/**
 * A side with `quorumSize` members survives: for clusters of a fixed size. Beyond `2 * quorumSize - 1` members two sides
 * could have a quorum each, so that any cut takes everybody down; a warning says so as soon as the cluster has grown too large.
 */
export function staticQuorum(options: StaticQuorumOptions): DowningStrategy {
  SPELLING.staticQuorum(options)
  return staticQuorumRule(options)
}

/** Everybody goes down as soon as somebody stays unreachable: for clusters that are quicker to restart than to repair. */
export function downAll(options: DowningOptions = {}): DowningStrategy {
  SPELLING.downAll(options)
  return downAllRule(options)
}

/**
 * A bare timeout, to be compared with and not to be used: whoever has been unreachable for `afterMs` is downed. Each side of a
 * cut downs the other, and two clusters go on, each sure to be the only one.
 */
export function unsafeAutoDown(options: UnsafeAutoDownOptions): DowningStrategy & UnsafeAutoDownOptions {
  SPELLING.unsafeAutoDown(options)
  return unsafeAutoDownRule(options)
}
