/** `skein load`: a thousand real nodes on this machine or on several, with the user's program in them, and what is done to them. */
import { Command, InvalidArgumentError, Option } from 'commander'
import { readScenarios, SCENARIO_USAGES } from '../../lab/load/scenarios.js'
import { PROFILES } from '../../lab/load/setup/node-setup.js'
import { LIMIT_USAGE } from '../../lab/load/verdicts/limits.js'
import { FLOW_USAGE, LATE_DEFAULT_MS, readFlow } from '../../lab/load/work/flows.js'
import { parseJson } from '../../options/text-file.js'
import { addDowningFlags } from '../downing-flags.js'
import { exitHelp } from '../exit.js'
import { expectFolder } from '../expect-folder.js'
import { clusterSecretsIn } from '../secret-file.js'
import { whole } from '../whole.js'
import {
  address,
  hostWishesOf,
  type LoadFlags,
  limitsIn,
  settingsIn,
  type WrittenLimit,
  wishesOf,
} from './flags.js'
import { host } from './host.js'
import { load } from './load.js'

export function loadCommand(): Command {
  const command = new Command('load').description(
    'load-test a cluster of many real nodes, with your program in them',
  )
  addTestFlags(command)
  addWorkFlags(command.optionsGroup('What the nodes do:'))
  addSettingsFlags(command.optionsGroup('How they are set up:'))
  addHostFlags(command.optionsGroup('Several machines:'))
  return command.addHelpText('after', HELP).action(async function (this: Command, flags: LoadFlags) {
    if (flags.report !== undefined) expectFolder(this, flags.report, 'report')
    process.exitCode = await (flags.host === undefined
      ? load(wishesOf(this, flags), flags)
      : host(hostWishesOf(this, flags)))
  })
}

function addTestFlags(command: Command): void {
  command
    .option('--nodes <count>', 'nodes, each with a listener, a state and sockets of its own', whole, 1000)
    .option(
      '--processes <count>',
      'processes they share (default: one for each core, or as many as they need)',
      whole,
    )
    .addOption(
      new Option('--scenario <list>', 'what happens, in this order, as form,crash:10')
        .argParser(orUsageError(readScenarios))
        .default(readScenarios('form'), 'form'),
    )
    .option(
      '--timeout <seconds>',
      'for each scenario until all agree, beyond the time it takes by itself; and for hosts to join',
      whole,
      120,
    )
    .option(
      '--sweep <counts>',
      'clusters of so many nodes, one after the other, as 50,100,200: what a node costs in each',
      counts,
    )
    .option('--expect <limit>', `what must hold, as '${LIMIT_USAGE}'; may be repeated`, more)
    .option('--limits <file>', 'the same, one a line; may be repeated', moreLimits)
    .option('--json', 'one JSON object a line: each scenario', false)
    .option('--report <file.html>', 'write a page with plots, which needs no network')
    .option('--results <folder>', 'keep everything that was measured there, in a file named after the date')
}

function addWorkFlags(command: Command): void {
  command
    .option(
      '--program <module>',
      'runs in every node: exports setup, traffic, options, or a default function',
    )
    .option('--program-options <json>', 'what it finds as context.options', orUsageError(parseJson))
    .option('--traffic <flow>', `calls at a steady rate, as ${FLOW_USAGE}; may be repeated`, flows)
    .option('--late-ms <ms>', 'a call that takes longer is late', whole, LATE_DEFAULT_MS)
    .option(
      '--rest <seconds>',
      'how long calls are measured after each scenario, and so before the next',
      whole,
      5,
    )
}

function addSettingsFlags(command: Command): void {
  command
    .addOption(
      new Option('--profile <name>', 'fast: beats five times a second')
        .choices(Object.keys(PROFILES))
        .default('default'),
    )
    .option('--settings <file>', 'options of joinCluster, as JSON or as a module', orUsageError(settingsIn))
    .option('--data-dir <folder>', 'each node gets a dataDir below it, which is removed at the end')
  addDowningFlags(command)
}

function addHostFlags(command: Command): void {
  command
    .option('--hosts <count>', 'wait for so many hosts, and run the nodes there', whole)
    .option('--host <host:port>', 'be a host of the test that listens there', address)
    .option(
      '--listen <host:port>',
      'with --hosts: where they join; with --host: the address of this one',
      address,
    )
    .option(
      '--secret-file <path>',
      'what coordinator and hosts must know; needed beyond loopback',
      clusterSecretsIn,
    )
    .option('--allow-cuts', 'with --host: partition and loss may drop packets of its nodes, by nftables')
}

const HELP = `
Scenarios: ${SCENARIO_USAGES.join(', ')}. Seconds may be left out; after crash and silent they say how long the dead stay away.
Traffic: request, send, unit, session or publish, and a rate; then bytes=, to=, topic=, entities=, shards=, subscribers=, name=, lateMs=, timeoutMs=.${exitHelp(
  {
    done: 'every scenario ended in one view, and every limit holds',
    failed: 'one did not, or broke down',
    notBegun: 'wrong usage, or no room for it on this machine',
    SIGINT: 'interrupted',
  },
)}`

function orUsageError<T>(read: (text: string) => T): (text: string) => T {
  return (text) => {
    try {
      return read(text)
    } catch (error) {
      throw new InvalidArgumentError((error as Error).message)
    }
  }
}

function more(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text]
}

function moreLimits(file: string, before?: readonly WrittenLimit[]): readonly WrittenLimit[] {
  return orUsageError((named) => limitsIn(named, before))(file)
}

function flows(text: string, before?: readonly string[]): readonly string[] {
  orUsageError(readFlow)(text)
  return more(text, before)
}

function counts(text: string): readonly number[] {
  return text.split(',').map((count) => whole(count.trim()))
}
