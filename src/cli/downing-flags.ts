/** `--downing` and the flags of each strategy. */
import { type Command, Option } from 'commander'
import { fileLease } from '../cluster/lease/file-lease.js'
import { DOWNING_NAMES, type DowningName, strategyOf } from '../core/downing/by-name.js'
import type { DowningStrategy } from '../core/downing/strategy.js'
import { whole } from './whole.js'

/** As commander hands them over; the library checks them. */
export interface DowningFlags {
  readonly downing?: DowningName
  readonly stableAfterMs?: number
  readonly downAllWhenUnstableMs?: number
  readonly downRemovalMarginMs?: number
  readonly countRole?: string
  readonly quorumSize?: number
  readonly referee?: string
  readonly downAllIfLessThan?: number
  /** Commander's default is true. */
  readonly downIfAlone?: boolean
  readonly leaseFile?: string
  readonly leaseTtlMs?: number
}

type Flag = Exclude<keyof DowningFlags, 'downing'>

const TIMES: readonly Flag[] = ['stableAfterMs', 'downAllWhenUnstableMs', 'downRemovalMarginMs']
const TAKES: Readonly<Record<DowningName, readonly Flag[]>> = {
  staticQuorum: [...TIMES, 'quorumSize', 'countRole'],
  keepMajority: [...TIMES, 'countRole'],
  keepOldest: [...TIMES, 'downIfAlone', 'countRole'],
  keepReferee: [...TIMES, 'referee', 'downAllIfLessThan'],
  downAll: TIMES,
  leaseMajority: [...TIMES, 'leaseFile', 'leaseTtlMs', 'countRole'],
  manual: [],
  unsafeAutoDown: ['stableAfterMs'],
}

export function addDowningFlags(command: Command): Command {
  return command
    .addOption(new Option('--downing <strategy>', 'who decides that a member is down').choices(DOWNING_NAMES))
    .option('--stable-after-ms <ms>', 'quiet time before the strategy decides', whole)
    .option(
      '--down-all-when-unstable-ms <ms>',
      'time beyond it after which an unstable cluster goes down',
      whole,
    )
    .option('--down-removal-margin-ms <ms>', 'what removals tell those who start replacements to wait', whole)
    .option('--count-role <role>', 'count only members with this role')
    .option('--quorum-size <n>', 'staticQuorum: members a side needs to survive', whole)
    .option('--referee <host:port>', 'keepReferee: whose side survives')
    .option('--down-all-if-less-than <n>', 'keepReferee: smaller sides go down as well', whole)
    .option('--no-down-if-alone', 'keepOldest: the oldest survives even alone')
    .option('--lease-file <path>', 'leaseMajority: a file that the processes of this machine have in common')
    .option('--lease-ttl-ms <ms>', 'leaseMajority: how long the lease outlives its holder', whole)
}

/** What is wrong with the flags together; undefined when nothing is. */
export function misplacedFlag(flags: DowningFlags): string | undefined {
  const name = nameOf(flags)
  const taken = name === undefined ? [] : TAKES[name]
  const known = new Set(Object.values(TAKES).flat())
  const stray = [...known].find((flag) => !taken.includes(flag) && isGiven(flags, flag))
  if (stray === undefined) return undefined
  const takers = DOWNING_NAMES.filter((taker) => TAKES[taker].includes(stray))
  return `${flagText(stray)} goes with --downing ${takers.join(' or ')}, not with ${name ?? 'none'}`
}

/** No flag, no choice: whether one is needed is the library's to say. */
export function downingOf(flags: DowningFlags): DowningStrategy | undefined {
  const name = nameOf(flags)
  if (name === undefined) return undefined
  const { countRole: role, downAllIfLessThan: downAllIfLessThanNodes, leaseFile, leaseTtlMs: ttlMs } = flags
  const strategy = strategyOf({ ...flags, name, role, downAllIfLessThanNodes })
  return leaseFile === undefined ? strategy : { ...strategy, ...{ lease: fileLease(leaseFile, { ttlMs }) } }
}

/** A quiet time alone means the default strategy. */
function nameOf({ downing, stableAfterMs }: DowningFlags): DowningName | undefined {
  return downing ?? (stableAfterMs === undefined ? undefined : 'keepMajority')
}

function isGiven(flags: DowningFlags, flag: Flag): boolean {
  return flag === 'downIfAlone' ? flags.downIfAlone === false : flags[flag] !== undefined
}

function flagText(flag: Flag): string {
  const words = flag.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)
  return flag === 'downIfAlone' ? `--no-${words}` : `--${words}`
}
