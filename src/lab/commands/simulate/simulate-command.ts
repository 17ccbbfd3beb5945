/** `skein simulate`: runs clusters in virtual time, injects faults and checks rules. */
import { availableParallelism } from 'node:os'
import { Command, InvalidArgumentError, Option } from 'commander'
import { BadText, parseJson, readJsonText } from '../../../base/options/text-file.js'
import { exitHelp } from '../../../cli/exit.js'
import { whole } from '../../../cli/flag-parser.js'
import { linePrinter } from '../../../cli/line-printer.js'
import { tableLines } from '../../../cli/table.js'
import { PLAN_LIMITS, type Plan } from '../../sim/plan/plan.js'
import { BadPlan, changeSettings, readPlan } from '../../sim/plan/read-plan.js'
import { PLAN_DEFAULTS, SCENARIOS, type Scenario } from '../../sim/plan/scenarios.js'
import { expectFolder } from '../expect-folder.js'
import { planCommand } from './report.js'
import { simulateScale } from './scale/scale.js'
import { type Plans, simulate } from './simulate.js'

// Parsers for the flags of `skein simulate`.

interface NodeRange {
  readonly min: number
  readonly max: number
}

function atLeastOne(value: string): number {
  const count = whole(value)
  if (count < 1) throw new InvalidArgumentError('expected at least 1')
  return count
}

/** `5`, or `3..9`. */
function nodeRange(value: string): NodeRange {
  const [, from, to] = /^(\d{1,9})(?:\.\.(\d{1,9}))?$/.exec(value) ?? []
  const [min, max] = [Number(from), Number(to ?? from)]
  if (!(min >= 1 && min <= max && max <= PLAN_LIMITS.nodesMax))
    throw new InvalidArgumentError(`expected N or MIN..MAX, from 1 to ${PLAN_LIMITS.nodesMax}`)
  return { min, max }
}

function rangeText({ min, max }: NodeRange): string {
  return min === max ? `${min}` : `${min}..${max}`
}

/** Parses a repeatable `--set observersMax=2`. Values other than numbers and booleans stay strings. */
function setting(
  value: string,
  before: Readonly<Record<string, unknown>> = {},
): Readonly<Record<string, unknown>> {
  const [, name, text] = /^(\w+)=(.+)$/.exec(value) ?? []
  if (name === undefined || text === undefined)
    throw new InvalidArgumentError('expected NAME=VALUE, as observersMax=2')
  if (text === 'true' || text === 'false') return { ...before, [name]: text === 'true' }
  return { ...before, [name]: /^\d*\.?\d+$/.test(text) ? Number(text) : text }
}

/** Longest first, so that a time is written with the largest one that fits. */
const UNITS_MS = { h: 3_600_000, m: 60_000, s: 1000, ms: 1 } as const

/** `10m`, `90s`, `1h`, `500ms`. */
function duration(value: string): number {
  const [, count, unit] = /^(\d{1,9})(h|ms|m|s)$/.exec(value) ?? []
  const ms = Number(count) * UNITS_MS[unit as keyof typeof UNITS_MS]
  if (!(ms > 0 && ms <= PLAN_LIMITS.faultsMsMax))
    throw new InvalidArgumentError('expected a time like 90s, 10m or 1h, at most 6h')
  return ms
}

function durationFlag(ms: number): string {
  const [unit, size] = Object.entries(UNITS_MS).find(([, unitMs]) => ms % unitMs === 0) as [string, number]
  return `${ms / size}${unit}`
}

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
/** One large cluster, which runs without a plan and without rules. */
const SCALE = 'scale'
/** From this size on, `scale` is the default scenario. */
const SCALE_FROM_NODES = 1000
/** The default share of nodes that `scale` crashes. */
const CRASH_SHARE = 0.01
const PLAN_BYTES_MAX = 64 * 1024 * 1024
/** Flags that conflict with `--plan`. */
const GENERATOR_FLAGS = ['seed', 'seeds', 'firstSeed', 'nodes', 'scenario', 'duration', 'set']
const NOT_FOR_SCALE = ['seeds', 'firstSeed', 'duration', 'set', 'diagram']

export function simulateCommand(): Command {
  return new Command('simulate')
    .description('run simulated clusters under faults, and check safety and liveness rules')
    .addOption(
      new Option('--seed <number>', 'run only this seed; a seed always gives the same run')
        .argParser(whole)
        .conflicts(['seeds', 'firstSeed']),
    )
    .option('--seeds <count>', 'number of seeds to run', atLeastOne, 100)
    .option('--first-seed <number>', 'first seed to run', whole, 1)
    .option('--workers <count>', 'maximum number of parallel runs (default: one per core)', atLeastOne)
    .addOption(
      new Option('--nodes <n|min..max>', 'nodes at the start')
        .argParser(nodeRange)
        .default(NODES, rangeText(NODES)),
    )
    .addOption(
      new Option('--scenario <name>', 'kind of faults to inject; see --list')
        .choices([...Object.keys(SCENARIOS), SCALE])
        .default(undefined, `swarm; ${SCALE} from ${SCALE_FROM_NODES} nodes on`),
    )
    .option('--crash <count>', `${SCALE}: nodes to crash at once (default: one in ${1 / CRASH_SHARE})`, whole)
    .addOption(
      new Option('--duration <time>', 'virtual time with faults, as 90s or 10m; then all faults heal')
        .argParser(duration)
        .default(FAULTS_MS, durationFlag(FAULTS_MS)),
    )
    .addOption(
      new Option('--set <name=value>', 'fix a plan setting instead of choosing it at random; repeatable')
        .argParser(setting)
        .default({}, 'none'),
    )
    .addOption(
      new Option('--plan <file|json>', 'run this plan, in the format that failure reports print').conflicts(
        GENERATOR_FLAGS,
      ),
    )
    .option(
      '--diagram <file.svg>',
      'draw the first run that breaks a rule, after shrinking; a single run is always drawn',
    )
    .option('--no-shrink', 'report failing plans without searching for smaller ones')
    .option('--json', 'print JSON lines: each failing seed, then the summary', false)
    .option('--verbose', 'also print a line for each passing seed', false)
    .option('--list', 'list the scenarios')
    .addHelpText(
      'after',
      exitHelp({
        done: 'all rules kept',
        failed: 'a rule was broken',
        notBegun: 'wrong usage',
        SIGINT: 'interrupted; partial results were printed',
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
    if (nodes.max < seeds) command.error(`error: --nodes is at least ${seeds} for the scenario ${SCALE}`)
    if (crash > nodes.max - seeds)
      command.error(
        `error: --crash is at most ${nodes.max - seeds} for ${nodes.max} nodes, because the seeds keep running`,
      )
    process.exitCode = await simulateScale({ seed, nodes: nodes.max, killed: crash }, { json })
    return
  }
  warnIgnored(command, ['crash'], `is ignored without --scenario ${SCALE}`)
  const plans = flags.plan === undefined ? generatedPlans(command, flags) : userPlan(command, flags.plan)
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

function generatedPlans(
  command: Command,
  { seed, seeds, firstSeed, nodes, scenario = 'swarm', duration: faultsMs, set }: SimulateFlags,
): Plans {
  const { draw } = SCENARIOS[scenario] as Scenario
  const first = seed ?? firstSeed
  const count = seed === undefined ? seeds : 1
  const sets = Object.entries(set).map(([name, value]) => ` --set ${name}=${value}`)
  const flags = `--nodes ${rangeText(nodes)} --scenario ${scenario} --duration ${durationFlag(faultsMs)}${sets.join('')}`
  // Refuse invalid settings before the first run.
  orError(command, 'the settings cannot be used', () => changeSettings(PLAN_DEFAULTS, set))
  const options = {
    nodesMin: nodes.min,
    nodesMax: nodes.max,
    faultsMs,
    isDeadlineGiven: 'downAllWhenUnstableMs' in set,
  }
  const sample = draw({ ...options, seed: first })
  if (scenario !== 'quiet' && sample.faults.length === 0)
    console.error(
      `warning: seed ${first} of the scenario ${scenario} has no fault; raise --duration or --nodes`,
    )
  return {
    count,
    *all() {
      for (let next = first; next < first + count; next++)
        yield withSettings(draw({ ...options, seed: next }), set)
    },
    replay: (plan) => `skein simulate --seed ${plan.seed} ${flags}`,
  }
}

function userPlan(command: Command, fileOrJson: string): Plans {
  const isJson = fileOrJson.trimStart().startsWith('{')
  const plan = orError(command, `${isJson ? '' : `${fileOrJson}: `}the plan cannot be used`, () => {
    const json = isJson ? fileOrJson.trim() : readJsonText(fileOrJson, PLAN_BYTES_MAX)
    // Its syntax errors name the line.
    parseJson(json)
    return readPlan(json)
  })
  return { count: 1, isGiven: true, all: () => [plan].values(), replay: planCommand }
}

/** Applies `--set`. If that conflicts with the generated settings, applies it to the defaults instead. */
function withSettings(plan: Plan, set: SimulateFlags['set']): Plan {
  if (Object.keys(set).length === 0) return plan
  try {
    return { ...plan, settings: changeSettings(plan.settings, set) }
  } catch (error) {
    if (!(error instanceof BadPlan)) throw error
    return { ...plan, settings: changeSettings(PLAN_DEFAULTS, set) }
  }
}

/** Returns the parsed input, or exits with a usage error. */
function orError<T>(command: Command, what: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof BadPlan || error instanceof BadText)) throw error
    return command.error(`error: ${what}: ${error.message}`)
  }
}
