/** Defines `skein load`, which runs many real nodes on one or more machines and injects faults. */
import { Command, InvalidArgumentError, Option } from 'commander'
import { parseJson } from '../../../base/options/text-file.js'
import { exitHelp } from '../../../cli/exit.js'
import { printCodedFailure } from '../../../cli/failure.js'
import { clusterSecretsIn, whole } from '../../../cli/flag-parser.js'
import { addSettingFlags } from '../../../cli/setting-flags.js'
import { wrapText } from '../../../cli/wrap-text.js'
import { DOWNING_SETTINGS } from '../../../node/settings/table.js'
import { type HostConfig, serveAsHost } from '../../load/machines/host-agent.js'
import { type NamedScenario, readScenarios, SCENARIO_USAGES } from '../../load/scenarios.js'
import { PROFILES } from '../../load/setup/node-setup.js'
import { LIMIT_USAGE } from '../../load/verdicts/limits.js'
import { FLOW_USAGE, LATE_DEFAULT_MS, readFlow } from '../../load/work/flows.js'
import { expectFolder } from '../expect-folder.js'
import { endingOf } from './ending.js'
import { address, configOf, dilationIn, hostConfigOf, type LoadFlags, limitsIn, settingsIn } from './flags.js'
import { LoadRunner } from './load.js'

export function loadCommand(): Command {
  const command = new Command('load').description(
    'load-test a cluster of real nodes, optionally running your program',
  )
  addTestFlags(command)
  addWorkFlags(command.optionsGroup('Workload:'))
  addSettingsFlags(command.optionsGroup('Node options:'))
  addHostFlags(command.optionsGroup('Multiple machines:'))
  return command.addHelpText('after', HELP).action(async function (this: Command, flags: LoadFlags) {
    if (flags.report !== undefined) expectFolder(this, flags.report, 'report')
    process.exitCode = await (flags.host === undefined
      ? new LoadRunner(configOf(this, flags), flags).run()
      : host(hostConfigOf(this, flags)))
  })
}

function addTestFlags(command: Command): void {
  command
    .option('--nodes <count>', 'number of nodes, each with its own listener and sockets', whole, 1000)
    .option(
      '--processes <count>',
      'number of node processes (default: one per core, more if file descriptors require it)',
      whole,
    )
    .addOption(
      new Option('--scenario <list>', 'scenarios to run in order, such as form,crash:10; may be repeated')
        .argParser(appendScenarios)
        .default(readScenarios('form'), 'form'),
    )
    .option(
      '--timeout <seconds>',
      'time limit for each scenario beyond its planned duration, for recovery, for open calls and for hosts to join',
      whole,
      120,
    )
    .option(
      '--dilate <factor>',
      "slow the nodes' clocks by this whole factor, or by one that fits (auto), to give each node more CPU",
      dilationIn,
    )
    .option(
      '--sweep <counts>',
      'repeat the test at these cluster sizes, such as 50,100,200, and compare the cost per node',
      parseSweepSizes,
    )
    .option(
      '--expect <limit>',
      `fail unless this limit is met, such as '${LIMIT_USAGE}'; may be repeated`,
      append,
    )
    .option('--limits <file>', 'file with one limit per line; may be repeated', orUsageError(limitsIn))
    .option('--details', 'also print the membership work per node, by message type', false)
    .option('--json', 'print one JSON object per scenario', false)
    .option('--report <file.html>', 'write a self-contained HTML report')
    .option('--results <folder>', 'save all measurements in a timestamped JSON file in this directory')
}

function addWorkFlags(command: Command): void {
  command
    .option(
      '--program <module>',
      'module to run in every node; exports setup, traffic, options or a default function',
    )
    .option('--program-options <json>', 'value of context.options in the program', orUsageError(parseJson))
    .option(
      '--traffic <flow>',
      `generate calls at a fixed rate, such as ${FLOW_USAGE}; may be repeated`,
      appendFlow,
    )
    .option('--late-ms <ms>', 'latency above which a call counts as late', whole, LATE_DEFAULT_MS)
    .option('--rest <seconds>', 'time for which calls are measured after each scenario', whole, 5)
}

function addSettingsFlags(command: Command): void {
  command
    .addOption(
      new Option('--profile <name>', 'heartbeat preset; fast sends one every 200 ms')
        .choices(Object.keys(PROFILES))
        .default('default'),
    )
    .option('--settings <file>', 'joinCluster options, as JSON or a module', orUsageError(settingsIn))
    .option('--data-dir <folder>', 'give each node a temporary dataDir under this directory')
  addSettingFlags(command, DOWNING_SETTINGS)
}

function addHostFlags(command: Command): void {
  command
    .option('--hosts <count>', 'coordinate a test on this many hosts', whole)
    .option('--host <host:port>', 'run nodes for the coordinator at this address', address)
    .option(
      '--listen <host:port>',
      "with --hosts, the coordinator's address; with --host, this host's address",
      address,
    )
    .option(
      '--secret-file <path>',
      'secret shared by the coordinator and hosts; required outside loopback',
      clusterSecretsIn,
    )
    .option('--allow-cuts', 'with --host, let partition and loss drop packets using nftables')
}

const HELP = `
Scenarios:
${wrapText(`  ${SCENARIO_USAGES.join(', ')}`, '  ').join('\n')}
  Durations are optional. For crash and silent, a duration sets the minimum downtime.
  A scenario that stops nodes can target a role, as in crash:1@worker.

Traffic:
  KIND:RATE/s[,OPTION=VALUE...], where KIND is request, send, unit, session or publish.
  Options: bytes, to, topic, entities, shards, subscribers, name, lateMs, timeoutMs.
${exitHelp({
  done: 'all scenarios converged, all flows had a successful call and all limits were met',
  failed: 'the test failed or timed out',
  notBegun: 'invalid usage, or the machine is too small',
  SIGINT: 'interrupted',
})}`

function orUsageError<A extends unknown[], T>(read: (...given: A) => T): (...given: A) => T {
  return (...given) => {
    try {
      return read(...given)
    } catch (error) {
      throw new InvalidArgumentError((error as Error).message)
    }
  }
}

function append(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text]
}

/** A repeated `--scenario` appends its steps, without the `form` that starts every parsed list. */
function appendScenarios(text: string, before: readonly NamedScenario[]): readonly NamedScenario[] {
  return [...before, ...orUsageError(readScenarios)(text).slice(1)]
}

function appendFlow(text: string, before?: readonly string[]): readonly string[] {
  orUsageError(readFlow)(text)
  return append(text, before)
}

function parseSweepSizes(text: string): readonly number[] {
  if (/(^|,)\s*0/.test(text))
    throw new InvalidArgumentError(
      'expected sizes of 1 or more without thousands separators, such as 500,1000',
    )
  return text.split(',').map((count) => whole(count.trim()))
}

// Implements `skein load --host`: runs nodes for a coordinator until its test ends.

/** Resolves with the exit code. Only the coordinator reports test results. */
async function host(config: HostConfig): Promise<number> {
  const { exit, failure } = await endingOf((signal) => serveAsHost(config, console.error, signal))
  if (failure !== undefined) printCodedFailure(failure)
  return exit
}
