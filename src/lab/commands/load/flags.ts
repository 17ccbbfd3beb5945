/** Validates the flags of `skein load` and turns them into test plans. */

import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { type Address, parseAddress } from '../../../base/address.js'
import { isLoopback, isUnspecified } from '../../../base/options/checks.js'
import { parseJson, readTextFile } from '../../../base/options/text-file.js'
import { type DowningFlags, downingNameOf, misplacedFlag } from '../../../node/settings/downing.js'
import { LOAD_BOUNDS } from '../../load/bounds.js'
import { plannedMs } from '../../load/durations.js'
import type { LoadPlan } from '../../load/load.js'
import type { CoordinatorConfig } from '../../load/machines/coordinator.js'
import type { HostConfig } from '../../load/machines/host-agent.js'
import { type NamedScenario, readScenarios } from '../../load/scenarios.js'
import type { NamedDowning, NodeSetup } from '../../load/setup/node-setup.js'
import { limitLines } from '../../load/verdicts/limits.js'

/** An unparsed pass criterion from `--expect` or `--limits`, with its file and line if it has one. */
export interface WrittenLimit {
  readonly text: string
  readonly place?: string
}

export interface LoadFlags extends DowningFlags, Omit<NodeSetup, 'downing' | 'traffic'> {
  readonly nodes: number
  readonly processes?: number
  readonly scenario: readonly NamedScenario[]
  readonly timeout: number
  readonly dilate?: number | 'auto'
  readonly json: boolean
  readonly details: boolean
  readonly sweep?: readonly number[]
  readonly report?: string
  readonly results?: string
  readonly expect?: readonly string[]
  readonly limits?: readonly WrittenLimit[]
  readonly traffic?: readonly string[]
  readonly rest: number
  readonly hosts?: number
  readonly host?: Address
  readonly listen?: Address
  readonly secretFile?: readonly string[]
  readonly allowCuts?: boolean
}

export interface LoadConfig {
  /** The plans run in sequence, each with a new cluster. */
  readonly plans: readonly LoadPlan[]
  readonly limits: readonly WrittenLimit[]
  readonly dilation: number | 'auto' | undefined
  /** Undefined if the nodes run on this machine. */
  readonly coordinator: CoordinatorConfig | undefined
}

/** A sweep compares the cost per node in an idle cluster. */
const QUIET = 'quiet:10s'
const HOST_FLAGS = ['host', 'listen', 'secretFile', 'allowCuts', 'timeout', 'json']

/** Exits with a usage error if flags conflict. */
export function configOf(command: Command, flags: LoadFlags): LoadConfig {
  const limits = [...(flags.limits ?? []), ...(flags.expect ?? []).map((text) => ({ text }))]
  const usageError =
    misplacedFlag(flags) ??
    hostFlagError(flags) ??
    outputError(flags) ??
    (flags.programOptions !== undefined && flags.program === undefined
      ? '--program-options requires --program'
      : undefined) ??
    (flags.rest < 1 || flags.lateMs < 1 ? '--rest and --late-ms must be 1 or more' : undefined) ??
    secondsError(flags) ??
    dilationError(flags) ??
    (limits.length > LOAD_BOUNDS.limitsMax
      ? `at most ${LOAD_BOUNDS.limitsMax} limits are allowed`
      : undefined)
  if (usageError !== undefined) command.error(`error: ${usageError}`)
  const { hosts, listen, secretFile: secret, timeout } = flags
  const coordinator =
    hosts === undefined ? undefined : { hosts, listen: listen!, secret, timeoutMs: 1000 * timeout }
  return { plans: plansOf(flags), limits, dilation: flags.dilate, coordinator }
}

/** Validates the flags of `--host`. Only the coordinator accepts flags that define the test. */
export function hostConfigOf(command: Command, flags: LoadFlags): HostConfig {
  const coordinatorOnlyFlag = command.options.find((option) => {
    const name = option.attributeName()
    return !HOST_FLAGS.includes(name) && command.getOptionValueSource(name) === 'cli'
  })
  const usageError =
    coordinatorOnlyFlag === undefined
      ? addressError(flags, [flags.host, flags.listen])
      : `${coordinatorOnlyFlag.long} cannot be used with --host. Pass it to the coordinator`
  if (usageError !== undefined) command.error(`error: ${usageError}`)
  const { host, listen, secretFile: secret, allowCuts = false, timeout } = flags
  return { coordinator: host!, listen, secret, allowsCuts: allowCuts, timeoutMs: 1000 * timeout }
}

/** Parses an address. A missing port becomes 0, which means any free port. */
export function address(text: string): Address {
  const parsed = parseAddress(text) ?? parseAddress(`${text}:1`)
  if (parsed === undefined) throw new InvalidArgumentError('expected host:port')
  return parseAddress(text) ?? { host: parsed.host, port: 0 }
}

/** Parses `--dilate`. The factor may be written as the output shows it, such as `16x`. */
export function dilationIn(text: string): number | 'auto' {
  if (text === 'auto') return text
  const factor = Number(/^(\d+)x?$/.exec(text)?.[1])
  if (factor >= 1 && factor <= LOAD_BOUNDS.dilationMax) return factor
  throw new InvalidArgumentError(`expected auto, or a whole number from 1 to ${LOAD_BOUNDS.dilationMax}`)
}

/** Reads a JSON settings file. For a module, returns the path for the node processes to import. */
export function settingsIn(file: string): NodeSetup['settings'] {
  if (/\.[cm]?[jt]s$/.test(file)) return file
  const settings = parseJson(readTextFile(file, LOAD_BOUNDS.fileBytesMax))
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
    throw new Error('expected an object of joinCluster options')
  return settings as Record<string, unknown>
}

/** Appends the limits in `file` to those of earlier files. */
export function limitsIn(file: string, before: readonly WrittenLimit[] = []): readonly WrittenLimit[] {
  const lines = limitLines(readTextFile(file, LOAD_BOUNDS.fileBytesMax))
  if (lines.length === 0) throw new Error('the file contains no limits')
  return [...before, ...lines.map(([line, text]) => ({ text, place: `${file}, line ${line}` }))]
}

function secondsError({ timeout, rest }: LoadFlags): string | undefined {
  const { secondsMax } = LOAD_BOUNDS
  if (Math.max(timeout, rest) <= secondsMax) return undefined
  return `--timeout and --rest are in seconds, up to ${secondsMax}`
}

function dilationError({ dilate = 1, scenario, timeout, rest }: LoadFlags): string | undefined {
  if (dilate === 1) return undefined
  const steps = scenario.map((named) => named.scenario)
  if (steps.some(({ kind }) => kind === 'hogs' || kind === 'quota'))
    return 'hogs and quota cannot be used with --dilate, which would hide the CPU shortage that they test'
  const seconds = Math.max(timeout, rest, ...steps.map((step) => plannedMs(step) / 1000))
  if (dilate === 'auto' || dilate * seconds <= LOAD_BOUNDS.secondsMax) return undefined
  return `at --dilate ${dilate}, ${seconds} s would take over a week. Shorten the scenario, --timeout or --rest`
}

/** Checks the output paths before a long run. */
function outputError({ report, results }: LoadFlags): string | undefined {
  if (report !== undefined && existsSync(report) && statSync(report).isDirectory())
    return `the report cannot be written: ${report} is a directory. Pass a file name, such as load.html`
  if (results === undefined) return undefined
  // Missing directories are created later, so check the nearest existing one.
  let folder = resolve(results)
  while (!existsSync(folder) && dirname(folder) !== folder) folder = dirname(folder)
  try {
    accessSync(folder, constants.W_OK)
    if (statSync(folder).isDirectory()) return undefined
    return `the results cannot be written: ${folder} is a file, but --results requires a directory`
  } catch (error) {
    return `the results cannot be written: ${(error as Error).message}`
  }
}

function hostFlagError(flags: LoadFlags): string | undefined {
  const { hosts, listen, secretFile, allowCuts } = flags
  if (allowCuts !== undefined) return '--allow-cuts requires --host. Pass it on each host'
  if (hosts === undefined)
    return (listen ?? secretFile) === undefined
      ? undefined
      : '--listen and --secret-file require --hosts or --host'
  if (hosts < 1 || hosts > LOAD_BOUNDS.hostsMax) return `--hosts must be from 1 to ${LOAD_BOUNDS.hostsMax}`
  if (listen === undefined)
    return '--hosts requires --listen with an address at which the hosts can reach this machine'
  return addressError(flags, [listen])
}

function addressError(
  { secretFile, host }: LoadFlags,
  given: readonly (Address | undefined)[],
): string | undefined {
  const names = given.flatMap((address) => address?.host ?? [])
  if (host?.port === 0) return "--host requires the coordinator's port"
  if (names.some(isUnspecified)) return 'use an address that other machines can connect to, not 0.0.0.0 or ::'
  return names.every(isLoopback) || secretFile !== undefined
    ? undefined
    : '--secret-file is required outside loopback, because a host runs any program that its coordinator names. Make a secret with `openssl rand -hex 32`'
}

function plansOf(flags: LoadFlags): readonly LoadPlan[] {
  const { nodes, sweep, scenario, timeout, processes, rest } = flags
  const { profile, program, programOptions, settings, dataDir, traffic = [], lateMs } = flags
  const downing = namedDowning(flags)
  const setup = { profile, program, programOptions, settings, dataDir, traffic, lateMs, downing }
  const hasLimits = flags.expect !== undefined || flags.limits !== undefined
  const plan = { processes, setup, hasLimits, timeoutMs: 1000 * timeout, restMs: 1000 * rest }
  if (sweep === undefined) return [{ ...plan, nodes, scenarios: scenario }]
  const isQuiet = scenario.at(-1)?.scenario.kind === 'quiet'
  const scenarios = isQuiet ? scenario : [...scenario, ...readScenarios(QUIET).slice(1)]
  return sweep.map((count) => ({ ...plan, nodes: count, scenarios }))
}

function namedDowning(flags: DowningFlags): NamedDowning | undefined {
  const { stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs, countRole: role } = flags
  const name = downingNameOf(flags)
  if (name === undefined) return undefined
  const { quorumSize, referee, downIfAlone, leaseFile, leaseTtlMs } = flags
  const downAllIfLessThanNodes = flags.downAllIfLessThan
  const times = { stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs }
  const others = { role, quorumSize, referee, downAllIfLessThanNodes, downIfAlone, leaseFile, leaseTtlMs }
  return { name, ...times, ...others }
}
