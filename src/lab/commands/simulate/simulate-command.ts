/** `skein simulate`: runs clusters in virtual time, injects faults and checks rules. */

import { writeFileSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { Command, InvalidArgumentError, Option } from 'commander'
import { BadText, readJsonText } from '../../../base/options/text-file.js'
import { type EndingSignal, EXIT, exitHelp } from '../../../cli/exit.js'
import { whole } from '../../../cli/flag-parser.js'
import { linePrinter } from '../../../cli/line-printer.js'
import { type Paint, painter, wantsColours } from '../../../cli/style.js'
import { tableLines } from '../../../cli/table.js'
import { durationText } from '../../../cluster/text/duration.js'
import { PLAN_LIMITS, type Plan } from '../../sim/plan/plan.js'
import { changeSettings, readPlan } from '../../sim/plan/read-plan.js'
import { PLAN_DEFAULTS, SCENARIOS, type Scenario } from '../../sim/plan/scenarios.js'
import type { OwnerExemption } from '../../sim/rules/owner-exemptions.js'
import { expectFolder } from '../expect-folder.js'
import { StatusLine } from '../status-line.js'
import { workLines } from '../work-lines.js'
import { WorkerPool } from '../worker-pool.js'
import { counted, planCommand, type SeedReport, seedJson, seedLines, summaryLine } from './report.js'
import { simulateScale } from './scale/scale.js'
import { Totals, type TwoOwnersTotal } from './totals.js'
import type { Answer, Job, Smaller, WorkerMessage } from './worker.js'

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
  /** The path of the SVG diagram to write. */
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
  const plan = orError(command, `${isJson ? '' : `${fileOrJson}: `}the plan cannot be used`, () =>
    readPlan(isJson ? fileOrJson.trim() : readJsonText(fileOrJson, PLAN_BYTES_MAX)),
  )
  return { count: 1, isGiven: true, all: () => [plan], replay: planCommand }
}

/** Applies `--set`. If that conflicts with the generated settings, applies it to the defaults instead. */
function withSettings(plan: Plan, set: SimulateFlags['set']): Plan {
  if (Object.keys(set).length === 0) return plan
  try {
    return { ...plan, settings: changeSettings(plan.settings, set) }
  } catch (error) {
    if (!(error instanceof BadText)) throw error
    return { ...plan, settings: changeSettings(PLAN_DEFAULTS, set) }
  }
}

/** Returns the parsed input, or exits with a usage error. */
function orError<T>(command: Command, what: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    if (!(error instanceof BadText)) throw error
    return command.error(`error: ${what}: ${error.message}`)
  }
}

// Runs the plans of `skein simulate` on worker threads, and prints each violation and a summary. A plan
// describes one run: its seed, nodes, settings and faults. Shrinking searches for a smaller plan that breaks
// the same rule.

interface Plans {
  readonly count: number
  /** The user wrote the plan, so a fault without effect deserves a warning. Random plans have many. */
  readonly isGiven?: boolean
  /** Generates plans lazily, so that memory does not grow with their number. */
  all(): Iterable<Plan>
  /** The command that runs this plan again. */
  replay(plan: Plan): string
}

interface SimulateOptions extends Pick<SimulateFlags, 'json' | 'verbose' | 'shrink' | 'diagram'> {
  readonly workers: number
}

/** Resolves with the exit code. A signal stops the search and prints partial results. */
async function simulate(plans: Plans, options: SimulateOptions): Promise<number> {
  const { json, verbose, diagram } = options
  const startedMs = performance.now()
  const totals = new Totals((plan) => plans.replay(plan))
  const progress = new SimulationProgress(totals, plans.count)
  const printLine = linePrinter()
  const paint = painter(wantsColours(process.stdout))
  const print = (lines: readonly string[]): void => {
    progress.clear()
    for (const line of lines) printLine(line)
  }
  const report = (seed: SeedReport): void => print(json ? [seedJson(seed)] : seedLines(seed, paint))
  // The first plan whose violation is reported, shrunk if possible. A single run is drawn even if it passes.
  let diagramPlan: Plan | undefined
  const interrupted = await runPlans(plans.all(), options, {
    answered: (plan, answer, isShrinking) => {
      totals.add(plan, answer)
      for (const skipped of plans.isGiven === true ? answer.skippedFaults : []) {
        progress.clear()
        console.error(`warning: ${skipped}`)
      }
      if (plans.count === 1 && answer.finding === undefined) diagramPlan = plan
      if (isShrinking) progress.shrinking.add(plan)
      if (verbose && answer.finding === undefined)
        report({ plan, answer, smaller: undefined, replay: plans.replay(plan) })
    },
    found: (plan, answer, smaller) => {
      progress.shrinking.delete(plan)
      diagramPlan ??= smaller?.plan ?? plan
      report({ plan, answer, smaller, replay: plans.replay(plan) })
    },
  })
  progress.close()
  if (interrupted !== undefined)
    console.error(`interrupted: ${totals.counts.seeds} of ${counted(plans.count)} completed`)
  const summary = totals.summary(performance.now() - startedMs)
  if (json) print([JSON.stringify(summary)])
  else
    print([
      ...workLines(summary.perNode),
      ...twoOwnersLines(summary.twoOwners, paint),
      summaryLine(summary, paint),
    ])
  if (interrupted !== undefined) return EXIT[interrupted]
  if (diagram !== undefined) await writeDiagram(diagram, diagramPlan)
  return totals.violated > 0 ? EXIT.failed : EXIT.done
}

interface RunListener {
  /** Called when a run ends. If `isShrinking`, `found` follows once the plan is minimised. */
  answered(plan: Plan, answer: Answer, isShrinking: boolean): void
  /** Called once per violation. `smaller` is undefined if the plan was not, or could not be, shrunk. */
  found(plan: Plan, answer: Answer, smaller: Smaller | undefined): void
}

/** Resolves with the signal that has stopped the runs, if any. Violations already found are still reported. */
function runPlans(
  plans: Iterable<Plan>,
  { workers, shrink }: SimulateOptions,
  listener: RunListener,
): Promise<EndingSignal | undefined> {
  // Runs that start later do not shrink a violation of these rules, because each has an example already.
  const violatedRules = new Set<string>()
  const outcomes = new Map<Job, { readonly answer: Answer; smaller?: Smaller | undefined }>()
  const answered = (job: Job, answer: Answer, isShrinking: boolean): void => {
    outcomes.set(job, { answer })
    listener.answered(job.plan, answer, isShrinking)
  }
  function* jobs(): Generator<Job> {
    for (const plan of plans) yield { plan, known: [...violatedRules], mayShrink: shrink }
  }
  const program = new URL('./worker.js', import.meta.url)
  return new WorkerPool<Job, WorkerMessage>(
    { program },
    {
      message: (job, message) => {
        if (message.type === 'smaller') outcomes.get(job)!.smaller = message.smaller
        else {
          if (message.answer.finding !== undefined) violatedRules.add(message.answer.finding.rule)
          answered(job, message.answer, message.isShrinking)
        }
      },
      failed: (job, error) => {
        // If the worker crashed while shrinking, the violation that it found stays the answer.
        if (!outcomes.has(job)) answered(job, crashAnswer(error), false)
      },
      ended: (job) => {
        const { answer, smaller } = outcomes.get(job) ?? {}
        outcomes.delete(job)
        if (answer?.finding !== undefined) listener.found(job.plan, answer, smaller)
      },
    },
  ).run({ jobs: jobs(), workers })
}

/** The usual cause is running out of memory. */
function crashAnswer({ message }: Error): Answer {
  const detail = `the worker thread crashed: ${message}`
  return {
    steps: 0,
    virtualMs: 0,
    survivors: 0,
    clusters: 0,
    twoClustersMs: 0,
    work: {},
    nodesStarted: 0,
    skippedFaults: [],
    excusedMs: 0,
    twoOwnersMs: 0,
    finding: { rule: 'neverThrows', kind: 'safety', atMs: 0, detail },
  }
}

/** Reruns the plan to draw it. Reports on stderr, so that the summary stays the last line of stdout. */
async function writeDiagram(file: string, plan: Plan | undefined): Promise<void> {
  if (plan === undefined) return console.error('no diagram: no rule was broken')
  // Loaded lazily: otherwise only the workers need the simulator.
  const { diagramOf } = await import('../../sim/diagram/diagram.js')
  writeFileSync(file, await diagramOf(plan))
  console.error(`the diagram of seed ${plan.seed} is in ${file}`)
}

/** The progress line of `skein simulate`. */
class SimulationProgress extends StatusLine {
  /** Failing plans that are being shrunk. */
  readonly shrinking = new Set<Plan>()

  constructor(totals: Totals, seeds: number) {
    const startedMs = performance.now()
    super(() => {
      const passedMs = performance.now() - startedMs
      const parts = [`${totals.counts.seeds} of ${counted(seeds)}`, durationText(passedMs)]
      if (totals.violated > 0) parts.push(`${totals.violated} violated`)
      if (this.shrinking.size > 0) parts.push('shrinking a failing plan')
      else if (totals.counts.seeds > 0)
        parts.push(`${durationText((passedMs / totals.counts.seeds) * (seeds - totals.counts.seeds))} left`)
      return parts.join(', ')
    })
  }
}

/** What happened, and how a user prevents it. */
const EXEMPTIONS: Readonly<Record<OwnerExemption, readonly [situation: string, remedy: string]>> = {
  noDataDir: [
    'nodes without a dataDir started a second history, because they could not reach the first',
    'give every node a dataDir, or use an arbiter',
  ],
  lostDataDir: [
    'nodes that had lost their dataDir started a second history, because they could not reach the first',
    'keep each dataDir on a lasting disk, and list three or more seeds; or use an arbiter',
  ],
  unstoredHistory: [
    'seeds that had not yet stored the first history started a second one',
    'let every seed join before you rely on units or locks, or use an arbiter',
  ],
  override: [
    'an operator overrode a wait while the missing nodes ran',
    'stop the missing nodes before you run skein found',
  ],
}

/** Explains the time for which a unit or lock had two owners without breaking a rule. */
function twoOwnersLines(totals: Readonly<Record<string, TwoOwnersTotal>>, paint: Paint): string[] {
  return Object.entries(totals).flatMap(([exemption, { runs, ms, replay }]) => {
    const [situation, remedy] = EXEMPTIONS[exemption as OwnerExemption]
    return [
      `${paint('yellow', 'a unit or lock had two owners')} in ${counted(runs)} for ${durationText(ms)}, which the guarantees allow`,
      `  ${paint('bold', 'exemption')}  ${exemption}: ${situation}`,
      `  ${paint('bold', 'remedy')}     ${remedy}`,
      `  ${paint('bold', 'replay')}     ${replay}`,
    ]
  })
}
