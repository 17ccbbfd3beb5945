/** `--downing` and the flags of each strategy. */
import { type Command, Option } from 'commander'
import { DOWNING_NAMES } from '../core/downing/by-name.js'
import { whole } from './whole.js'

export { type DowningFlags, misplacedFlag } from '../node/settings/downing.js'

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
