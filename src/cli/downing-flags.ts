/** `--downing` and the flags of each strategy. */
import { type Command, Option } from 'commander'
import { DOWNING_NAMES } from '../core/downing/by-name.js'
import { whole } from './whole.js'

export { type DowningFlags, misplacedFlag } from '../node/settings/downing.js'

export function addDowningFlags(command: Command): Command {
  return command
    .addOption(
      new Option(
        '--downing <strategy>',
        'strategy that removes unreachable members and resolves partitions',
      ).choices(DOWNING_NAMES),
    )
    .option(
      '--stable-after-ms <ms>',
      'how long reachability must be unchanged before the strategy decides',
      whole,
    )
    .option(
      '--down-all-when-unstable-ms <ms>',
      'down all members if reachability keeps changing for this long beyond --stable-after-ms',
      whole,
    )
    .option(
      '--down-removal-margin-ms <ms>',
      'safety delay between removing a downed node and restarting its work elsewhere (default: --stable-after-ms, unless leases apply)',
      whole,
    )
    .option('--count-role <role>', 'count only members with this role')
    .option('--quorum-size <n>', 'staticQuorum: members a side needs to survive', whole)
    .option('--referee <host:port>', 'keepReferee: the node whose side survives')
    .option(
      '--down-all-if-less-than <n>',
      'keepReferee: down the surviving side too if it has fewer members',
      whole,
    )
    .option('--no-down-if-alone', 'keepOldest: keep the oldest member even if it is isolated')
    .option('--lease-file <path>', 'leaseMajority: lease file shared by the processes of this machine')
    .option('--lease-ttl-ms <ms>', 'leaseMajority: time to live of the lease', whole)
}
