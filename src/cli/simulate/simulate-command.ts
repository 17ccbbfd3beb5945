/** `skein simulate`: clusters in virtual time, under faults and rules. */
import { availableParallelism } from 'node:os'
import { Command, Option } from 'commander'
import type { Plan } from '../../lab/sim/plan/plan.js'
import { BadPlan, changeSettings, readPlan } from '../../lab/sim/plan/read-plan.js'
import { PLAN_DEFAULTS, SCENARIOS, type Scenario } from '../../lab/sim/plan/scenarios.js'
import { BadText, parseJson, readTextFile } from '../../options/text-file.js'
import { exitHelp } from '../exit.js'
import { expectFolder } from '../expect-folder.js'
import { linePrinter } from '../line-printer.js'
import { tableLines } from '../table.js'
import { whole } from '../whole.js'
import { atLeastOne, duration, durationFlag, type NodeRange, nodeRange, rangeText, setting } from './flags.js'
import { planCommand } from './report.js'
import { simulateScale } from './scale/scale.js'
import { type Plans, simulate } from './simulate.js'

interface SimulateFlags {
  readonly seed?: number
  readonly seeds: number
  readonly firstSeed: number
  readonly workers?: number
  readonly nodes: NodeRange
  readonly scenario?: string
  readonly crash?: number
  readonly duration: number
  readonly set: Readonly<Record<string, unknown>>
  readonly plan?: string
  readonly diagram?: string
  readonly shrink: boolean
  readonly json: boolean
  readonly verbose: boolean
  readonly list?: boolean
}

const NODES: NodeRange = { min: 3, max: 9 }
const FAULTS_MS = 120_000
/** Not a plan: one large cluster, which no rule could watch. */
const SCALE = 'scale'
/** With so many nodes that is what is meant, unless another scenario is named. */
const SCALE_FROM_NODES = 1000
/** Of the nodes of a large cluster, unless it is said how many. */
const CRASH_SHARE = 0.01
const PLAN_BYTES_MAX = 64 * 1024 * 1024
/** What a plan settles already. */
const DRAWN = ['seed', 'seeds', 'firstSeed', 'nodes', 'scenario', 'duration', 'set']
const NOT_FOR_SCALE = ['seeds', 'firstSeed', 'duration', 'set', 'diagram']

export function simulateCommand(): Command {
  return new Command('simulate')
    .description('run simulated clusters under faults, and check that they keep all rules')
    .addOption(
      new Option('--seed <number>', 'one run: the seed decides everything in it')
        .argParser(whole)
        .conflicts(['seeds', 'firstSeed']),
    )
    .option('--seeds <count>', 'so many runs', atLeastOne, 100)
    .option('--first-seed <number>', 'the first of them', whole, 1)
    .option('--workers <count>', 'at most so many at once (default: one for each core)', atLeastOne)
    .addOption(
      new Option('--nodes <n|min..max>', 'nodes at the start')
        .argParser(nodeRange)
        .default(NODES, rangeText(NODES)),
    )
    .addOption(
      new Option('--scenario <name>', 'what happens to them')
        .choices([...Object.keys(SCENARIOS), SCALE])
        .default(undefined, `swarm; ${SCALE} from ${SCALE_FROM_NODES} nodes on`),
    )
    .option('--crash <count>', `${SCALE}: killed at once (default: one in ${1 / CRASH_SHARE})`, whole)
    .addOption(
      new Option('--duration <time>', 'virtual time with faults, as 90s or 10m; healing and rest follow')
        .argParser(duration)
        .default(FAULTS_MS, durationFlag(FAULTS_MS)),
    )
    .addOption(
      new Option(
        '--set <name=value>',
        'a setting that is not to be drawn, as a plan names it; may be repeated',
      )
        .argParser(setting)
        .default({}, 'none'),
    )
    .addOption(
      new Option('--plan <file|json>', 'run exactly this, as a report has printed it').conflicts(DRAWN),
    )
    .option(
      '--diagram <file.svg>',
      'draw the first run that breaks a rule, shrunk; of a single run also when it breaks none',
    )
    .option('--no-shrink', 'report failing plans without searching for smaller ones')
    .option('--json', 'one JSON object a line: each violated seed, then the summary', false)
    .option('--verbose', 'a line for every seed', false)
    .option('--list', 'list the scenarios')
    .addHelpText(
      'after',
      exitHelp({
        done: 'all rules kept',
        failed: 'a rule was broken',
        notBegun: 'wrong usage',
        SIGINT: 'interrupted, with what was known by then',
      }),
    )
    .action(function (this: Command, flags: SimulateFlags) {
      return run(this, flags)
    })
}

async function run(command: Command, flags: SimulateFlags): Promise<void> {
  if (flags.list === true) return printScenarios(flags.json)
  if (flags.diagram !== undefined) expectFolder(command, flags.diagram, 'diagram')
  const { seed = 1, nodes, scenario, crash = Math.floor(nodes.max * CRASH_SHARE), json } = flags
  if (scenario === SCALE || (scenario === undefined && nodes.min >= SCALE_FROM_NODES)) {
    warnIgnored(command, NOT_FOR_SCALE, `is ignored by the scenario ${SCALE}`)
    const seeds = 3
    if (crash > nodes.max - seeds)
      command.error(`error: of ${nodes.max} nodes ${nodes.max - seeds} can be killed: the seeds stay`)
    process.exitCode = await simulateScale({ seed, nodes: nodes.max, killed: crash }, { json })
    return
  }
  warnIgnored(command, ['crash'], `is ignored without --scenario ${SCALE}`)
  const plans = flags.plan === undefined ? drawn(command, flags) : given(command, flags.plan)
  process.exitCode = await simulate(plans, {
    ...flags,
    workers: Math.min(availableParallelism(), plans.count, flags.workers ?? plans.count),
  })
}

function warnIgnored(command: Command, names: readonly string[], text: string): void {
  for (const option of command.options) {
    const name = option.attributeName()
    if (names.includes(name) && command.getOptionValueSource(name) === 'cli')
      console.error(`warning: ${option.long} ${text}`)
  }
}

function printScenarios(json: boolean): void {
  const rows = Object.entries(SCENARIOS).map(([name, { description }]) => [name, description])
  rows.push([SCALE, 'thousands of nodes start at once; then some are killed at once'])
  const lines = json
    ? rows.map(([scenario, happens]) => JSON.stringify({ scenario, happens }))
    : tableLines(['SCENARIO', 'WHAT HAPPENS'], rows)
  const print = linePrinter()
  for (const line of lines) print(line)
}

function drawn(
  command: Command,
  { seed, seeds, firstSeed, nodes, scenario = 'swarm', duration: faultsMs, set }: SimulateFlags,
): Plans {
  const { draw } = SCENARIOS[scenario] as Scenario
  const first = seed ?? firstSeed
  const count = seed === undefined ? seeds : 1
  const sets = Object.entries(set).map(([name, value]) => ` --set ${name}=${value}`)
  const flags = `--nodes ${rangeText(nodes)} --scenario ${scenario} --duration ${durationFlag(faultsMs)}${sets.join('')}`
  // What no plan could have is refused before the first run.
  orError(command, 'the settings cannot be used', () => changeSettings(PLAN_DEFAULTS, set))
  const sample = draw({ seed: first, nodesMin: nodes.min, nodesMax: nodes.max, faultsMs })
  if (scenario !== 'quiet' && sample.faults.length === 0)
    console.error(
      `warning: seed ${first} of the scenario ${scenario} has no fault; raise --duration or --nodes`,
    )
  return {
    count,
    *all() {
      for (let next = first; next < first + count; next++)
        yield withSettings(draw({ seed: next, nodesMin: nodes.min, nodesMax: nodes.max, faultsMs }), set)
    },
    replay: (plan) => `skein simulate --seed ${plan.seed} ${flags}`,
  }
}

function given(command: Command, fileOrJson: string): Plans {
  const isJson = fileOrJson.trimStart().startsWith('{')
  const plan = orError(command, `${isJson ? '' : `${fileOrJson}: `}the plan cannot be used`, () => {
    const json = isJson ? fileOrJson.trim() : readTextFile(fileOrJson, PLAN_BYTES_MAX)
    // For its message, which names the line.
    parseJson(json)
    return readPlan(json)
  })
  return { count: 1, isGiven: true, all: () => [plan].values(), replay: planCommand }
}

/** Where one does not go with the others of this seed, these are the default ones. */
function withSettings(plan: Plan, set: SimulateFlags['set']): Plan {
  if (Object.keys(set).length === 0) return plan
  try {
    return { ...plan, settings: changeSettings(plan.settings, set) }
  } catch (error) {
    if (!(error instanceof BadPlan)) throw error
    return { ...plan, settings: changeSettings(PLAN_DEFAULTS, set) }
  }
}

/** What a user has written, or what is wrong with it. */
function orError<T>(command: Command, what: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof BadPlan || error instanceof BadText)) throw error
    return command.error(`error: ${what}: ${error.message}`)
  }
}
