/** Parses and validates the flags of `skein accuracy` and its subcommands before anything runs. */
import { accessSync, existsSync, statSync } from 'node:fs'
import { resolve } from 'node:path'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { nearest } from '../../../base/options/nearest.js'
import { whole } from '../../../cli/flag-parser.js'
import type { CustomScenario } from '../../accuracy/custom/scenario.js'
import { readScenarioFile } from '../../accuracy/custom/scenario-file.js'
import { ACCURACY_LIMITS } from '../../accuracy/limits.js'
import type { Selection } from '../../accuracy/replay/candidates.js'
import type { EngineName } from '../../accuracy/result.js'
import { SCENARIOS, type ScenarioId } from '../../accuracy/scenarios.js'
import { ZERO_MEANINGS } from '../../accuracy/trace/zero-round-trips.js'
import { expectFolder } from '../expect-folder.js'
import type { AccuracyOutput } from './accuracy.js'
import { detectorNames } from './run-job.js'

export const SCENARIO_IDS = SCENARIOS.map(({ id }) => id)
export const DETECTORS_HELP =
  'detector names, such as fixed,phi-akka (default: all); a path, such as ./mine.mjs, adds your own'
export const TRACE_HELP =
  'a file from `skein accuracy record`, CSV (seq,send_us,recv_us or time,rtt), or the output of `ping -D` (Linux), `ping --apple-time` (macOS) or `tshark -T fields`; may be gzipped'

/** Recognises a path: detector and scenario names contain no dot or slash. */
const FILE = /[./\\]/

/** Returns a parser for a comma-separated, case-insensitive list of known names. */
export function listOf<T extends string>(known: readonly T[]): (value: string) => T[] {
  return (value) => namesIn(value).map((name) => matchKnownName(name, known))
}

export function namesIn(value: string): string[] {
  const names = value.split(',').map((name) => name.trim())
  if (names.includes('')) throw new InvalidArgumentError('expected names separated by commas')
  return names
}

/** Parses a list of built-in scenario ids and scenario files, and reads the files. */
export function scenariosIn(value: string): (ScenarioId | CustomScenario)[] {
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

export function repeats(value: string): number {
  const times = whole(value)
  if (times >= 1 && times <= ACCURACY_LIMITS.repeatMax) return times
  throw new InvalidArgumentError(`expected 1 to ${ACCURACY_LIMITS.repeatMax}`)
}

export interface DetectorSelection extends Selection {
  /** The engines (see `EngineName`) that can run at least one selected detector. */
  readonly engines: readonly EngineName[]
}

/**
 * Resolves `--detectors`, and loads custom modules once to validate them. Imports lazily, because the list of
 * protocols pulls in the simulator.
 */
export async function detectorsNamed(
  command: Command,
  entries: readonly string[] | undefined,
): Promise<DetectorSelection> {
  if (entries === undefined) return { engines: ['A', 'B', 'C'] }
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
    const engines = (['A', 'B', 'C'] as const).filter(
      (engine) =>
        (engine === 'A' && modules.length > 0) || known[engine].some((name) => detectors.includes(name)),
    )
    return { detectors, modules, engines }
  } catch (error) {
    return command.error(`error: option '--detectors <names>': ${(error as Error).message}`)
  }
}

export function zeroRttOption(): Option {
  return new Option(
    '--zero-rtt <meaning>',
    'what a round trip of 0 means in a CSV file (default: what the file shows)',
  ).choices(ZERO_MEANINGS)
}

/** Adds the output flags. */
export function withOutputs(command: Command): Command {
  return command
    .option('--json', 'print one JSON object per result; the last also has the conclusion', false)
    .option('--csv <file.csv>', 'write one CSV row per result')
    .option('--report <file.html>', 'write a self-contained HTML report with all curves')
}

/** Checks the output paths before a long run. `inputs` must not be overwritten. */
export function expectOutputs(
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
