/** Builds a downing strategy from flags or environment variables. */
import { fileLease } from '../../cluster/lease/file-lease.js'
import { leaseOf, withLease } from '../../cluster/options/lease-majority.js'
import { recipeOf } from '../../cluster/options/strategy-recipes.js'
import {
  DOWNING_NAMES,
  type DowningChoice,
  type DowningName,
  strategyOf,
} from '../../membership/downing/by-name.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'
import { defined, flagOf, type ValuesOf } from './kinds.js'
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
const FLAGS = [...new Set(Object.values(FLAGS_BY_STRATEGY).flat())]

/** Describes the first conflict between the flags, if there is one. */
export function misplacedFlag(flags: DowningFlags): string | undefined {
  const name = downingNameOf(flags)
  if (name === undefined) return undefined
  const stray = FLAGS.find((flag) => !FLAGS_BY_STRATEGY[name].includes(flag) && isGiven(flags, flag))
  if (stray === undefined) return undefined
  const strategies = DOWNING_NAMES.filter((candidate) => FLAGS_BY_STRATEGY[candidate].includes(stray))
  return `${flagOf(stray, DOWNING_SETTINGS[stray])} goes with --downing ${strategies.join(' or ')}, not with ${name}`
}

/** Returns undefined if no flag concerns downing. The arguments of `base` complete the flags. */
export function downingOf(flags: DowningFlags, base?: DowningStrategy): DowningStrategy | undefined {
  const name = downingNameOf(flags)
  if (name === undefined) return undefined
  const { countRole: role, downAllIfLessThan: downAllIfLessThanNodes, leaseFile, leaseTtlMs } = flags
  const { address: referee, afterMs: stableAfterMs, ...recipe } = recipeOf(base) ?? {}
  const choice = {
    referee,
    stableAfterMs,
    ...recipe,
    ...defined({ ...flags, role, downAllIfLessThanNodes }),
    name,
  } as DowningChoice
  const baseLease = base && leaseOf(base)
  const lease =
    leaseFile === undefined ? baseLease : fileLease(leaseFile, { ttlMs: leaseTtlMs ?? baseLease?.ttlMs })
  return name === 'leaseMajority' && lease !== undefined ? withLease(choice, lease) : strategyOf(choice)
}

/** Without `--downing`, the other flags adjust the default strategy. Undefined if no flag is given. */
export function downingNameOf(flags: DowningFlags): DowningName | undefined {
  return flags.downing ?? (FLAGS.some((flag) => isGiven(flags, flag)) ? 'keepMajority' : undefined)
}

function isGiven(flags: DowningFlags, flag: Flag): boolean {
  // `downIfAlone` is on by default, so only `false` shows that it was given.
  return flag === 'downIfAlone' ? flags.downIfAlone === false : flags[flag] !== undefined
}
