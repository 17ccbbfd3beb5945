/** `skein agent`: defines the flags and converts them to the options of one node. */
import { Command, Option } from 'commander'
import { settingsFromEnv } from '../node/settings/from-env.js'
import { joinOptions, type NodeSettings, parsePair, settingsFault } from '../node/settings/settings.js'
import { sourcesOf } from '../node/settings/tls.js'
import { addDowningFlags } from './downing-flags.js'
import { exitHelp } from './exit.js'
import { flagParser } from './flag-parser.js'
import { importAgent } from './import-agent.js'
import { addManagementFlags } from './management-flags.js'
import { clusterSecretsIn } from './secret-file.js'
import { addTlsFlags } from './tls-flags.js'
import { whole } from './whole.js'

/** The parsed flags. `joinCluster` validates their values. */
export interface AgentFlags extends NodeSettings {
  readonly fromEnv?: boolean
  /** Commander's default is true. */
  readonly memory?: boolean
  readonly json: boolean
  readonly control?: string | false
}

export function agentCommand(): Command {
  const command = new Command('agent')
    .description('run a standalone node until it is told to leave')
    .requiredOption('--cluster <name>', 'name of the cluster')
    .requiredOption('--listen <host:port>', 'address to listen on')
    .option('--advertise <host:port>', 'address that other nodes connect to (default: --listen)')
    .option(
      '--seeds <list>',
      'addresses of nodes to join, comma-separated (default: form a new cluster)',
      list,
    )
    .option('--node-id <name>', 'durable name of this node (default: the advertised address)')
    .option('--roles <list>', 'roles, comma-separated', list)
    .option('--zone <name>', 'rack, room or availability zone of this node')
    .option('--host <name>', 'name of the machine, not an address (default: the advertised host)')
    .option('--data-center <name>', 'data centre of this node; seeds must be in the same one')
    .option(
      '--data-center-contacts <list>',
      'addresses of nodes in other data centres, comma-separated',
      list,
    )
    .option('--metadata <key=value>', 'metadata to publish to other members; repeatable', pair)
    .option('--min-members <n>', 'wait for this many members before any of them becomes up', whole)
    .option(
      '--secret-file <path>',
      'file with the shared cluster secret (default: any node may join)',
      clusterSecretsIn,
    )
  return addReturnFlags(addManagementFlags(addDowningFlags(addTlsFlags(addEnvFlag(command)))))
    .addOption(
      new Option('--transport <kind>', 'transport implementation')
        .choices(['auto', 'native', 'net'])
        .default('auto'),
    )
    .option('--no-unix-sockets', 'use TCP even between nodes on the same host')
    .option('--control <path>', "path of the control socket (default: where 'skein members' looks)")
    .option('--no-control', 'do not open a control socket')
    .option('--json', 'print one JSON object per line', false)
    .addHelpText(
      'after',
      `
SIGTERM or SIGINT leaves the cluster gracefully; a second one exits at once.${exitHelp({
        done: 'left',
        failed: 'could not start, join or leave',
        notBegun: 'usage error',
        removed: 'removed from the cluster with --no-rejoin (restart the agent to rejoin)',
      })}`,
    )
    .action(async () => {
      const flags = flagsOf(command)
      const fault = settingsFault(flags, sourcesOf(flags))
      if (fault !== undefined) command.error(`error: ${fault}`)
      const { runAgent } = await importAgent()
      process.exitCode = await runAgent(joinOptions(flags), { ...flags, certificates: sourcesOf(flags) })
    })
}

/** Opt-in, because existing deployments may already use names such as `SKEIN_HOST` for other purposes. */
function addEnvFlag(command: Command): Command {
  return command
    .option(
      '--from-env',
      'read omitted node options from environment variables: SKEIN_CLUSTER, SKEIN_NODE_ID and so on',
    )
    .on('option:from-env', () => {
      for (const option of command.options) option.makeOptionMandatory(false)
    })
}

/** Returns the parsed flags. With `--from-env`, variables override defaults but not explicit flags. */
export function flagsOf(command: Command, env = process.env): AgentFlags {
  const flags = command.opts<AgentFlags>()
  if (flags.fromEnv !== true) return flags
  const explicit = Object.entries(flags).filter(([name]) => command.getOptionValueSource(name) === 'cli')
  return { ...flags, ...settingsFromEnv(env, Object.fromEntries(explicit)) }
}

/** Adds the flags that control joining and rejoining. */
function addReturnFlags(command: Command): Command {
  return command
    .option('--join-timeout-ms <ms>', 'timeout for joining the cluster', whole)
    .option(
      '--found-alone-after-ms <ms>',
      'how long to wait for unresponsive nodes before forming a cluster without them; 0 waits forever. Setting a time also lets units and locks resume without a quorum, which can lose saved state',
      whole,
    )
    .option(
      '--failover-after-ms <ms>',
      'move the units and locks of an unreachable member after a lease of this length, without downing it',
      whole,
    )
    .addOption(
      new Option(
        '--on-other-cluster <what>',
        'what to do on meeting a higher-ranked cluster of the same name: join it, or only report it (tell)',
      ).choices(['join', 'tell']),
    )
    .option('--no-rejoin', 'exit after removal from the cluster instead of rejoining')
    .option('--data-dir <path>', 'directory for state that must survive a restart')
    .addOption(
      new Option(
        '--no-memory',
        'do not persist the member list, which a restarted node uses to find its cluster',
      ).conflicts('dataDir'),
    )
}

/** Keeps empty items, so that option validation reports them. */
function list(value: string): string[] {
  return value.split(',').map((item) => item.trim())
}

function pair(text: string, before: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  return { ...before, ...flagParser(parsePair)(text) }
}
