/** `skein agent`: the words of the command line, turned into the options of one node. */
import { Command, InvalidArgumentError, Option } from 'commander'
import type { JoinOptions } from '../node/join-cluster.js'
import type { AgentSources } from './agent-certificates.js'
import { addDowningFlags, type DowningFlags, downingOf, misplacedFlag } from './downing-flags.js'
import { exitHelp } from './exit.js'
import { importAgent } from './import-agent.js'
import {
  addManagementFlags,
  entranceFault,
  entranceOptions,
  type ManagementFlags,
} from './management-flags.js'
import { clusterSecretsIn } from './secret-file.js'
import { addTlsFlags, managementSources, nodeSources, type TlsFlags } from './tls-flags.js'
import { whole } from './whole.js'

/** As commander hands them over; the library checks them. */
export interface AgentFlags extends DowningFlags, ManagementFlags, TlsFlags {
  readonly cluster: string
  readonly listen: string
  readonly advertise?: string
  readonly seeds?: readonly string[]
  readonly nodeId?: string
  readonly roles?: readonly string[]
  readonly zone?: string
  readonly host?: string
  readonly dataCenter?: string
  readonly dataCenterContacts?: readonly string[]
  readonly metadata?: Readonly<Record<string, string>>
  readonly minMembers?: number
  readonly secretFile?: readonly string[]
  readonly joinTimeoutMs?: number
  readonly foundAloneAfterMs?: number
  readonly onOtherCluster?: 'join' | 'tell'
  /** Commander's default is true. */
  readonly rejoin?: boolean
  readonly dataDir?: string
  /** Commander's default is true. */
  readonly memory?: boolean
  readonly transport: 'auto' | 'native' | 'net'
  /** Commander's default is true. */
  readonly unixSockets?: boolean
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
  return addReturnFlags(addManagementFlags(addDowningFlags(addTlsFlags(command))))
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
    .action(async (flags: AgentFlags) => {
      const fault = misplacedFlag(flags) ?? entranceFault(flags) ?? certificateFault(flags)
      if (fault !== undefined) command.error(`error: ${fault}`)
      const { runAgent } = await importAgent()
      process.exitCode = await runAgent(joinOptions(flags), { ...flags, certificates: sourcesOf(flags) })
    })
}

function sourcesOf(flags: AgentFlags): AgentSources {
  const folder = flags.managementTls
  return {
    node: nodeSources(flags),
    management: typeof folder === 'string' ? managementSources(folder) : undefined,
  }
}

function certificateFault(flags: AgentFlags): string | undefined {
  if (flags.managementTls !== true || nodeSources(flags) !== undefined) return undefined
  return '--management-tls goes with certificates: those of the node (--tls-dir), or a folder of its own after it'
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

/** Unset flags stay unset, so that the library's defaults and their origins stand. */
export function joinOptions(flags: AgentFlags): JoinOptions {
  return {
    name: flags.cluster,
    listen: flags.listen,
    advertise: flags.advertise,
    seeds: flags.seeds,
    nodeId: flags.nodeId,
    roles: flags.roles,
    zone: flags.zone,
    host: flags.host,
    dataCenter: flags.dataCenter,
    dataCenterContacts: flags.dataCenterContacts,
    metadata: flags.metadata,
    minMembers: flags.minMembers,
    secret: flags.secretFile,
    downing: downingOf(flags),
    ...entranceOptions(flags),
    joinTimeoutMs: flags.joinTimeoutMs,
    foundAloneAfterMs: flags.foundAloneAfterMs === 0 ? false : flags.foundAloneAfterMs,
    onOtherCluster: flags.onOtherCluster,
    rejoin: flags.rejoin,
    dataDir: flags.dataDir,
    transport: flags.transport,
    unixSockets: flags.unixSockets === false ? false : undefined,
  }
}

/** Empty items are kept: the library names them as what they are, a mistake. */
function list(value: string): string[] {
  return value.split(',').map((item) => item.trim())
}

function pair(text: string, before: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  const at = text.indexOf('=')
  if (at < 1) throw new InvalidArgumentError('expected key=value')
  return { ...before, [text.slice(0, at)]: text.slice(at + 1) }
}
