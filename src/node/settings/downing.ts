/** Builds a downing strategy from flags or environment variables. */
import { fileLease } from '../../cluster/lease/file-lease.js'
import { DOWNING_NAMES, type DowningName, strategyOf } from '../../core/downing/by-name.js'
import type { DowningStrategy } from '../../core/model/downing-strategy.js'
import { flagOf, type ValuesOf } from './kinds.js'
import { DOWNING_SETTINGS } from './table.js'

export type DowningFlags = ValuesOf<typeof DOWNING_SETTINGS>

type Flag = Exclude<keyof DowningFlags, 'downing'>

const TIMING_FLAGS: readonly Flag[] = ['stableAfterMs', 'downAllWhenUnstableMs', 'downRemovalMarginMs']
const FLAGS_BY_STRATEGY: Readonly<Record<DowningName, readonly Flag[]>> = {
  staticQuorum: [...TIMING_FLAGS, 'quorumSize', 'countRole'],
  keepMajority: [...TIMING_FLAGS, 'countRole'],
  keepOldest: [...TIMING_FLAGS, 'downIfAlone', 'countRole'],
  keepReferee: [...TIMING_FLAGS, 'referee', 'downAllIfLessThan'],
  downAll: TIMING_FLAGS,
  leaseMajority: [...TIMING_FLAGS, 'leaseFile', 'leaseTtlMs', 'countRole'],
  manual: [],
  unsafeAutoDown: ['stableAfterMs'],
}

/** Describes the first conflict between the flags, if there is one. */
export function misplacedFlag(flags: DowningFlags): string | undefined {
  const name = nameOf(flags)
  const allowed = name === undefined ? [] : FLAGS_BY_STRATEGY[name]
  const known = new Set(Object.values(FLAGS_BY_STRATEGY).flat())
  const stray = [...known].find((flag) => !allowed.includes(flag) && isGiven(flags, flag))
  if (stray === undefined) return undefined
  const strategies = DOWNING_NAMES.filter((candidate) => FLAGS_BY_STRATEGY[candidate].includes(stray))
  return `${flagOf(stray, DOWNING_SETTINGS[stray])} goes with --downing ${strategies.join(' or ')}, not with ${name ?? 'none'}`
}

/** Returns undefined if no strategy is chosen. `joinCluster` decides whether one is required. */
export function downingOf(flags: DowningFlags): DowningStrategy | undefined {
  const name = nameOf(flags)
  if (name === undefined) return undefined
  const { countRole: role, downAllIfLessThan: downAllIfLessThanNodes, leaseFile, leaseTtlMs: ttlMs } = flags
  const strategy = strategyOf({ ...flags, name, role, downAllIfLessThanNodes })
  return leaseFile === undefined ? strategy : { ...strategy, ...{ lease: fileLease(leaseFile, { ttlMs }) } }
}

/** `stableAfterMs` without a strategy selects `keepMajority`. */
function nameOf({ downing, stableAfterMs }: DowningFlags): DowningName | undefined {
  return downing ?? (stableAfterMs === undefined ? undefined : 'keepMajority')
}

function isGiven(flags: DowningFlags, flag: Flag): boolean {
  // `downIfAlone` is on by default, so only `false` shows that it was given.
  return flag === 'downIfAlone' ? flags.downIfAlone === false : flags[flag] !== undefined
}
