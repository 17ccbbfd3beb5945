/** Defines `skein accuracy`, which compares failure detectors. */
import { accessSync, createWriteStream, existsSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { Command, InvalidArgumentError, Option } from 'commander'
import { SkeinError } from '../../../base/errors.js'
import { nearest } from '../../../base/options/nearest.js'
import { TIMER_DELAY_MAX_MS } from '../../../base/time/clock.js'
import { EXIT, exitHelp, onEndingSignal } from '../../../cli/exit.js'
import { printCodedFailure } from '../../../cli/failure.js'
import { whole } from '../../../cli/flag-parser.js'
import { linePrinter, type Print } from '../../../cli/line-printer.js'
import { findAgent } from '../../../cli/operate/find-agent.js'
import { localCommand, type OperatorFlags } from '../../../cli/operate/operator-command.js'
import { OperatorError, wrongUsage } from '../../../cli/operate/operator-error.js'
import type { SocketClient } from '../../../cli/operate/socket-client.js'
import { tableLines } from '../../../cli/table.js'
import type { RecordedBeats } from '../../../operate/control-socket/recording.js'
import type { CustomScenario } from '../../accuracy/custom/scenario.js'
import { readScenarioFile } from '../../accuracy/custom/scenario-file.js'
import { ACCURACY_LIMITS } from '../../accuracy/limits.js'
import type { Selection } from '../../accuracy/replay/candidates.js'
import type { EngineName } from '../../accuracy/result.js'
import { SCENARIOS, type ScenarioId, SHIPPED } from '../../accuracy/scenarios.js'
import { caseText } from '../../accuracy/summary/format.js'
import { TraceRecorder, traceCsv } from '../../accuracy/trace/encode-trace.js'
import type { LinkTrace } from '../../accuracy/trace/trace.js'
import { readTraceFile, TraceWriter } from '../../accuracy/trace/trace-file.js'
import { ZERO_MEANINGS, type ZeroMeaning } from '../../accuracy/trace/zero-round-trips.js'
import { expectFolder } from '../expect-folder.js'
import { type AccuracyOutput, accuracy } from './accuracy.js'
import { jobsOf } from './jobs.js'
import { detectorNames } from './run-job.js'

interface AccuracyFlags extends Omit<AccuracyOutput, 'origin'> {
  readonly quick: boolean
  readonly scenarios?: readonly (ScenarioId | CustomScenario)[]
  readonly engines?: readonly EngineName[]
  readonly detectors?: readonly string[]
  readonly seed: number
  readonly repeat: number
  readonly list?: boolean
}

const ENGINES: readonly EngineName[] = ['A', 'B', 'C']

export function accuracyCommand(): Command {
  const command = new Command('accuracy')
    .description('compare failure detectors by detection time and false-positive rate')
    .enablePositionalOptions()
    .option(
      '--quick',
      'compare five systems with their defaults and at equal detection time, in about a minute; with a selection or an output flag, sample each scenario',
      false,
    )
    .option(
      '--scenarios <ids>',
      'scenario ids or files, such as S0,S5a,./wifi.json (default: all)',
      scenariosIn,
    )
    .option(
      '--engines <names>',
      'A replays heartbeats, B simulates clusters, C runs live processes (default: all)',
      (value) => namesIn(value).map((name) => matchKnownName(name, ENGINES)),
    )
    .option('--detectors <names>', DETECTORS_HELP, namesIn)
    .option('--seed <number>', 'random seed', whole, 1)
    .option('--repeat <times>', 'multiply the number of runs, for narrower confidence intervals', repeats, 1)
  return withOutputs(command)
    .option('--details', 'print the result tables as well as the conclusion', false)
    .option('--list', 'list the scenarios')
    .addHelpText('after', HELP)
    .addCommand(replayCommand())
    .addCommand(recordCommand())
    .addCommand(exportCommand())
    .action(async function (this: Command, flags: AccuracyFlags) {
      if (flags.list === true) return printScenarios(flags.json)
      const scenarios = flags.scenarios ?? (showsOnlyShipped(flags) ? [SHIPPED.id] : SCENARIO_IDS)
      const { engines = ENGINES, quick, seed, repeat } = flags
      expectOutputs(this, flags)
      const { engines: capableEngines, ...chosen } = await detectorsNamed(this, flags.detectors)
      const all = jobsOf({ scenarios, engines, quick, seed, repeat, ...chosen })
      if (all.length === 0)
        this.error('error: the selected engines run none of the selected scenarios. See --list')
      const jobs = all.filter(({ engine }) => capableEngines.includes(engine))
      if (jobs.length === 0)
        this.error(
          `error: only engine ${capableEngines.join(', ')} runs these detectors, and none of its scenarios is selected. See --list`,
        )
      const origin = { seed, ...(quick ? { isQuick: true } : {}) }
      process.exitCode = await accuracy(jobs, { ...flags, origin })
    })
}

/** A plain quick run prints only the comparison of systems, so it skips the other scenarios. */
function showsOnlyShipped({ quick, details, json, csv, report, engines, detectors }: AccuracyFlags): boolean {
  return quick && !details && !json && [csv, report, engines, detectors].every((flag) => flag === undefined)
}

const HELP = exitHelp({
  done: 'done',
  failed: 'a job failed; the other results are reported',
  notBegun: 'invalid usage or input',
  SIGINT: 'interrupted; partial results are reported',
})

function printScenarios(json: boolean): void {
  const rows = SCENARIOS.map(({ id, title, engines, happens }) => [id, title, engines.join(' '), happens])
  const lines = json
    ? SCENARIOS.map(({ id, title, engines, happens }) => JSON.stringify({ id, title, engines, happens }))
    : tableLines(['', 'SCENARIO', 'ENGINES', 'WHAT HAPPENS'], rows)
  const print = linePrinter()
  for (const line of lines) print(line)
}

interface ExportFlags {
  readonly trace?: string
  readonly allowTruncated: boolean
  readonly zeroRtt?: ZeroMeaning
  readonly scenario?: readonly (string | CustomScenario)[]
  readonly case?: number
  readonly seed: number
  readonly out: string
}

/** Defines `skein accuracy export`, which writes a trace or a scenario's heartbeats as CSV. */
function exportCommand(): Command {
  return new Command('export')
    .description('write the heartbeats of a trace or an engine A scenario as CSV')
    .addOption(new Option('--trace <file>', TRACE_HELP).conflicts(['scenario', 'case', 'seed']))
    .option('--allow-truncated', 'accept a truncated file', false)
    .addOption(zeroRttOption().conflicts('scenario'))
    .option('--scenario <id>', 'an engine A scenario, such as S5a, or a scenario file', scenariosIn)
    .option('--case <number>', 'case of the scenario, starting at 1', whole)
    .option('--seed <number>', 'random seed', whole, 1)
    .requiredOption('--out <file.csv>', 'output file; must not exist')
    .action(async function (this: Command, flags: ExportFlags) {
      const { trace, out } = flags
      expectFolder(this, out, 'trace')
      try {
        const read = trace === undefined ? undefined : await readTraceFile(trace, flags)
        const links = read?.links ?? (await generateLinks(this, flags))
        await pipeline(traceCsv(links), createWriteStream(out, { flags: 'wx' }))
        linePrinter()(summaryOf(out, links))
        for (const note of [...(read?.assumptions ?? []), ...(read?.doubts ?? [])]) console.error(note)
      } catch (error) {
        const { message } = error as Error
        if (!(error instanceof SkeinError)) this.error(`error: cannot write the trace: ${message}`)
        printCodedFailure(error)
        process.exitCode = EXIT.notBegun
      }
    })
}

/** Generates the same heartbeats that the benchmark uses with this seed. */
async function generateLinks(
  command: Command,
  { scenario = [], seed, ...flags }: ExportFlags,
): Promise<LinkTrace[]> {
  const [wanted] = scenario
  if (wanted === undefined || scenario.length > 1)
    command.error('error: pass --trace or exactly one --scenario')
  const { linksOf, scenariosOf } = await import('../../accuracy/replay/engine.js')
  const options = {
    quick: false,
    seed,
    ...(typeof wanted === 'string' ? { scenarios: [wanted] } : { own: wanted }),
  }
  const [{ name, cases } = { name: '', cases: [] }] = scenariosOf(options)
  if (cases.length === 0)
    command.error('error: only engine A scenarios can be exported. See `skein accuracy --list`')
  const chosenCase = cases[(flags.case ?? (cases.length === 1 ? 1 : 0)) - 1]
  if (chosenCase === undefined) {
    const names = cases.map(({ parameters }, i) => `${i + 1} (${caseText(parameters)})`)
    command.error(`error: choose a --case of ${name}: ${names.join(', ')}`)
  }
  // Replicates are independent, so each gets its own observer.
  return (await linksOf(name, chosenCase, options)).map((link, i) => ({
    ...link,
    observer: `${link.observer}-${i + 1}`,
  }))
}

function summaryOf(out: string, links: readonly LinkTrace[]): string {
  const beats = links.reduce((sum, { sentMs }) => sum + sentMs.length, 0)
  const inferred = links.reduce((sum, { inferredLosses = 0 }) => sum + inferredLosses, 0)
  return [
    `${out}: ${beats} heartbeats on ${links.length} link(s)`,
    ...(inferred > 0 ? [`${inferred} of its losses are only inferred from gaps in the times`] : []),
    ...(links.every(({ oneClock }) => oneClock)
      ? ['all times use one clock, so replay it with --one-clock']
      : []),
    ...(links.some(({ pausesMs }) => pausesMs.length > 0) ? ['observer pauses were omitted'] : []),
  ].join('; ')
}

interface RecordFlags extends OperatorFlags {
  readonly seconds: number
  readonly out: string
}

const SECONDS_MAX = Math.floor(TIMER_DELAY_MAX_MS / 1000)

/** Defines `skein accuracy record`, which saves the heartbeats that a running node receives as a trace. */
export function recordCommand(): Command {
  return localCommand<RecordFlags>(
    'record',
    'record the heartbeats that a running node receives, for `skein accuracy replay`',
    recordBeats,
  )
    .option('--seconds <seconds>', 'duration; Ctrl-C stops early and keeps the recording', whole, 60)
    .requiredOption('--out <file>', 'output file; must not exist (gzipped, about 5 bytes per heartbeat)')
}

async function recordBeats(_: string | undefined, flags: RecordFlags, print: Print): Promise<void> {
  if (flags.seconds > SECONDS_MAX) throw wrongUsage(`--seconds must be at most ${SECONDS_MAX} (24 days)`)
  const client = await findAgent(flags.agent)
  const { place: path, who } = client
  const observer = who?.nodeId ?? path
  const writer = await TraceWriter.create(flags.out, {
    title: who === undefined ? `heartbeats at ${path}` : `heartbeats at ${who.nodeId} of ${who.cluster}`,
    recordedBy: 'skein accuracy record',
    recordedAt: new Date().toISOString(),
  })
  const recorder = new TraceRecorder(writer)
  let missed = 0
  try {
    await take(client, flags.seconds, (batch) => {
      recorder.note(batch)
      missed += batch.missed
    })
  } finally {
    await writer.close()
  }
  const { beats, subjects } = recorder
  if (beats === 0)
    throw new OperatorError(
      `${observer} received no heartbeats, so ${flags.out} is empty. Check that it has peers`,
    )
  if (flags.json) return print(JSON.stringify({ file: flags.out, observer, beats, subjects, missed }))
  const lost = missed === 0 ? '' : `; ${missed} more were dropped because the recorder fell behind`
  print(`${flags.out}: ${beats} heartbeats from ${subjects} members, received by ${observer}${lost}`)
}

/** Receives heartbeats until the time is up, a signal arrives or the node ends. */
async function take(
  client: SocketClient,
  seconds: number,
  onBatch: (batch: RecordedBeats) => void,
): Promise<void> {
  const stop = new AbortController()
  const onSignal = () => stop.abort()
  const timer = setTimeout(onSignal, seconds * 1000)
  const unhook = onEndingSignal(onSignal)
  try {
    for await (const batch of client.record(stop.signal)) onBatch(batch)
  } finally {
    clearTimeout(timer)
    unhook()
  }
}

interface ReplayFlags extends Pick<AccuracyFlags, 'detectors' | 'json' | 'csv' | 'report'> {
  readonly trace: string
  readonly allowTruncated: boolean
  readonly oneClock: boolean
  readonly zeroRtt?: ZeroMeaning
}

/** Defines `skein accuracy replay`, which runs detectors on a trace of the user's network. */
function replayCommand(): Command {
  const command = new Command('replay')
    .description('compare detectors on a recorded trace and recommend joinCluster options')
    .requiredOption('--trace <file>', TRACE_HELP)
    .option('--detectors <names>', DETECTORS_HELP, namesIn)
    .option('--allow-truncated', 'accept a truncated file', false)
    .option(
      '--one-clock',
      'send and arrival times use the same clock, so their difference is the delay',
      false,
    )
    .addOption(zeroRttOption())
  return withOutputs(command).action(async function (this: Command, flags: ReplayFlags) {
    const { trace, allowTruncated, oneClock, zeroRtt } = flags
    expectOutputs(this, flags, [trace])
    const { detectors, modules } = await detectorsNamed(this, flags.detectors)
    const { A: replayed } = detectors === undefined ? { A: [] } : await detectorNames()
    const protocol = detectors?.find((name) => !(replayed as readonly string[]).includes(name))
    if (protocol !== undefined)
      this.error(
        `error: ${protocol} is a membership protocol and cannot replay a trace. Choose from ${replayed.join(', ')}`,
      )
    const job = { name: trace, trace, detectors, modules, allowTruncated, oneClock, zeroRtt }
    process.exitCode = await accuracy([job], { ...flags, details: true, origin: { trace } })
  })
}

// Parses and validates the flags of `skein accuracy` and its subcommands before anything runs.

const SCENARIO_IDS = SCENARIOS.map(({ id }) => id)
const DETECTORS_HELP =
  'detector names, such as fixed,phi-akka (default: all); a path, such as ./mine.mjs, adds your own'
const TRACE_HELP =
  'a file from `skein accuracy record`, CSV (seq,send_us,recv_us or time,rtt), or the output of `ping -D` (Linux), `ping --apple-time` (macOS) or `tshark -T fields`; may be gzipped'

/** Recognises a path: detector and scenario names contain no dot or slash. */
const FILE = /[./\\]/

function namesIn(value: string): string[] {
  const names = value.split(',').map((name) => name.trim())
  if (names.includes('')) throw new InvalidArgumentError('expected names separated by commas')
  return names
}

/** Parses a list of built-in scenario ids and scenario files, and reads the files. */
function scenariosIn(value: string): (ScenarioId | CustomScenario)[] {
  const taken = new Set<string>([...SCENARIO_IDS, 'trace'])
  return [...new Set(namesIn(value))].map((name) => {
    if (!FILE.test(name)) return matchKnownName(name, SCENARIO_IDS)
    try {
      const custom = readScenarioFile(name)
      if (taken.has(custom.name)) throw new Error(`${name}: a scenario named '${custom.name}' already exists`)
      taken.add(custom.name)
      return custom
    } catch (error) {
      throw new InvalidArgumentError((error as Error).message)
    }
  })
}

function repeats(value: string): number {
  const times = whole(value)
  if (times >= 1 && times <= ACCURACY_LIMITS.repeatMax) return times
  throw new InvalidArgumentError(`expected 1 to ${ACCURACY_LIMITS.repeatMax}`)
}

interface DetectorSelection extends Selection {
  /** The engines (see `EngineName`) that can run at least one selected detector. */
  readonly engines: readonly EngineName[]
}

/**
 * Resolves `--detectors`, and loads custom modules once to validate them. Imports lazily, because the list of
 * protocols pulls in the simulator.
 */
async function detectorsNamed(
  command: Command,
  entries: readonly string[] | undefined,
): Promise<DetectorSelection> {
  if (entries === undefined) return { engines: ENGINES }
  const known = await detectorNames()
  try {
    const files = entries.filter((entry) => FILE.test(entry))
    const names = entries.filter((entry) => !FILE.test(entry))
    const detectors = names.map((name) => matchKnownName(name, [...new Set(Object.values(known).flat())]))
    for (const file of files) accessSync(file)
    const modules = files.map((file) => resolve(file))
    const { candidatesOf } = await import('../../accuracy/replay/candidates.js')
    await candidatesOf({ modules }, known.B)
    if (names.length === 0) return { modules, engines: ['A'] }
    const engines = ENGINES.filter(
      (engine) =>
        (engine === 'A' && modules.length > 0) || known[engine].some((name) => detectors.includes(name)),
    )
    return { detectors, modules, engines }
  } catch (error) {
    return command.error(`error: option '--detectors <names>': ${(error as Error).message}`)
  }
}

function zeroRttOption(): Option {
  return new Option(
    '--zero-rtt <meaning>',
    'what a round trip of 0 means in a CSV file (default: what the file shows)',
  ).choices(ZERO_MEANINGS)
}

/** Adds the output flags. */
function withOutputs(command: Command): Command {
  return command
    .option('--json', 'print one JSON object per result; the last also has the conclusion', false)
    .option('--csv <file.csv>', 'write one CSV row per result')
    .option('--report <file.html>', 'write a self-contained HTML report with all curves')
}

/** Checks the output paths before a long run. `inputs` must not be overwritten. */
function expectOutputs(
  command: Command,
  { csv, report }: Pick<AccuracyOutput, 'csv' | 'report'>,
  inputs: readonly string[] = [],
): void {
  const taken = inputs.map((file) => resolve(file))
  for (const [what, file] of Object.entries({ table: csv, report })) {
    if (file === undefined) continue
    expectFolder(command, file, what)
    if (taken.includes(resolve(file)) || (existsSync(file) && statSync(file).isDirectory()))
      command.error(
        `error: the ${what} cannot be written: ${file} is a directory or another file of this run`,
      )
    taken.push(resolve(file))
  }
}

function matchKnownName<T extends string>(name: string, known: readonly T[]): T {
  const found = known.find((candidate) => candidate.toLowerCase() === name.toLowerCase())
  if (found !== undefined) return found
  const near = nearest(name, known)
  const hint = near === undefined ? `Choose from ${known.join(', ')}` : `Did you mean ${near}?`
  throw new InvalidArgumentError(`Unknown name '${name}'. ${hint}`)
}
