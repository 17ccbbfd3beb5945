/**
 * Selects the rules for the leader's steps from this node's settings. Rule numbers such as Q1 refer to
 * `docs/internals/membership-protocol.md`.
 */
import type { DowningStrategy } from '../model/downing-strategy.js'
import type { MachineSettings } from '../model/settings.js'

/**
 * - `quorum`: a quorum may leave out unreachable voters (Q1 to Q7), once every member has announced that.
 * - `manual`: leavers need not wait for unreachable voters (M2).
 * - `full`: every step needs all voters that are not marked as down.
 */
export type StepRules = 'quorum' | 'manual' | 'full'

export function stepRulesOf(settings: Pick<MachineSettings, 'downing' | 'aggregation'>): StepRules {
  const { downing, aggregation } = settings
  if (aggregation !== 'quorum' || downing.decidesByLease === true) return 'full'
  if (downing.stableAfterMs === 0) return downing.isEnough === undefined ? 'manual' : 'full'
  return sparesQuorum(downing) ? 'quorum' : 'full'
}

/** False if the strategy has no quorum rule, or the user has set `downAllWhenUnstableMs`. */
export function sparesQuorum(strategy: DowningStrategy): boolean {
  const { isEnough, downAllWhenUnstableMs = 0, defaultUnstableMs } = strategy
  return isEnough !== undefined && downAllWhenUnstableMs === defaultUnstableMs
}
