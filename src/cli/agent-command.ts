/** `skein agent`: the words of the command line, turned into the options of one node. */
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
    .description('run one node until it is told to leave')
    .requiredOption('--cluster <name>', 'name of the cluster')
    .requiredOption('--listen <host:port>', 'where to listen')
    .option('--advertise <host:port>', 'the address others dial (default: --listen)')
    .option(
      '--seeds <list>',
      'addresses to ask for admission, comma-separated (default: found a cluster alone)',
      list,
    )
    .option('--node-id <name>', 'durable name of this node (default: the advertised address)')
    .option('--roles <list>', 'roles, comma-separated', list)
    .option('--zone <name>', 'its rack, room or availability zone')
    .option(
      '--host <name>',
      'the name of its machine; no address (default: nodes at one advertised host share one)',
    )
    .option('--data-center <name>', 'its data centre; seeds are nodes of the same one')
    .option(
      '--data-center-contacts <list>',
      'addresses of nodes in other data centres, comma-separated',
      list,
    )
    .option('--metadata <key=value>', 'what this node tells of itself; may be repeated', pair)
    .option('--min-members <n>', 'the first members come up together, once they are so many', whole)
    .option(
      '--secret-file <path>',
      'a file with the secret that every node must know (default: everybody is let in)',
      clusterSecretsIn,
    )
  return addReturnFlags(addManagementFlags(addDowningFlags(addTlsFlags(addEnvFlag(command)))))
    .addOption(
      new Option('--transport <kind>', 'how to talk').choices(['auto', 'native', 'net']).default('auto'),
    )
    .option('--no-unix-sockets', 'keep messages to nodes on this host on TCP')
    .option('--control <path>', "where its control socket is to be (default: where 'skein members' looks)")
    .option('--no-control', 'without a control socket')
    .option('--json', 'one JSON object a line instead of sentences', false)
    .addHelpText(
      'after',
      `
SIGTERM or SIGINT leaves the cluster gracefully; a second one exits at once.${exitHelp({
        done: 'left',
        failed: 'could not start, join or leave',
        notBegun: 'wrong usage',
        removed: 'the cluster removed this node, which has --no-rejoin (restart it to come back)',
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

/** How it finds its cluster, the first time and again. */
function addReturnFlags(command: Command): Command {
  return command
    .option('--join-timeout-ms <ms>', 'time to become a member', whole)
    .option(
      '--found-alone-after-ms <ms>',
      'how long a node that may found a cluster waits for silent others before it does without them; 0: for ever',
      whole,
    )
    .addOption(
      new Option(
        '--on-other-cluster <what>',
        'where two clusters of this name meet, and this one would give way: join the other one, or only tell',
      ).choices(['join', 'tell']),
    )
    .option('--no-rejoin', 'end when the cluster has removed this node, instead of joining it again')
    .option('--data-dir <path>', 'a folder for all that this node must still know after a restart')
    .addOption(
      new Option(
        '--no-memory',
        'do not remember the other members; a restarted node looks for them before it founds a cluster',
      ).conflicts('dataDir'),
    )
}

/** Empty items are kept: the library names them as what they are, a mistake. */
function list(value: string): string[] {
  return value.split(',').map((item) => item.trim())
}

function pair(text: string, before: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  return { ...before, ...flagParser(parsePair)(text) }
}
