/** The flags of `skein load`, and what they ask for together. */
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { type Command, InvalidArgumentError } from 'commander'
import { type Address, parseAddress } from '../../core/model/address.js'
import { LOAD_BOUNDS } from '../../lab/load/bounds.js'
import type { LoadPlan } from '../../lab/load/load.js'
import type { CoordinatorWishes } from '../../lab/load/machines/coordinator.js'
import type { HostWishes } from '../../lab/load/machines/host-agent.js'
import { type NamedScenario, readScenarios } from '../../lab/load/scenarios.js'
import type { NamedDowning, NodeSetup, PROFILES } from '../../lab/load/setup/node-setup.js'
import { limitLines } from '../../lab/load/verdicts/limits.js'
import { parseJson, readTextFile } from '../../options/text-file.js'
import { type DowningFlags, misplacedFlag } from '../downing-flags.js'

/** A limit as it was written, and where, if that was in a file. */
export interface WrittenLimit {
  readonly text: string
  readonly place?: string
}

export interface LoadFlags extends DowningFlags {
  readonly nodes: number
  readonly processes?: number
  readonly scenario: readonly NamedScenario[]
  readonly profile: keyof typeof PROFILES
  readonly timeout: number
  readonly json: boolean
  readonly sweep?: readonly number[]
  readonly report?: string
  readonly results?: string
  readonly expect?: readonly string[]
  readonly limits?: readonly WrittenLimit[]
  readonly program?: string
  readonly programOptions?: unknown
  readonly traffic?: readonly string[]
  readonly lateMs: number
  readonly rest: number
  readonly settings?: NodeSetup['settings']
  readonly dataDir?: string
  readonly hosts?: number
  readonly host?: Address
  readonly listen?: Address
  readonly secretFile?: readonly string[]
  readonly allowCuts?: boolean
}

export interface LoadWishes {
  /** One test after the other, each with a cluster of its own. */
  readonly plans: readonly LoadPlan[]
  readonly limits: readonly WrittenLimit[]
  /** Undefined: on this machine. */
  readonly coordinator: CoordinatorWishes | undefined
}

/** What a node costs is compared while nothing happens. */
const QUIET = 'quiet:10s'
const OF_A_HOST = ['host', 'listen', 'secretFile', 'allowCuts', 'timeout', 'json']

/** Ends the command where flags do not fit together. */
export function wishesOf(command: Command, flags: LoadFlags): LoadWishes {
  const limits = [...(flags.limits ?? []), ...(flags.expect ?? []).map((text) => ({ text }))]
  const wrong =
    misplacedFlag(flags) ??
    wrongHostFlag(flags) ??
    wrongOutput(flags) ??
    (flags.programOptions !== undefined && flags.program === undefined
      ? '--program-options goes with --program'
      : undefined) ??
    (flags.rest < 1 || flags.lateMs < 1 ? '--rest and --late-ms must be 1 or more' : undefined) ??
    wrongSeconds(flags) ??
    (limits.length > LOAD_BOUNDS.limitsMax ? `there may be ${LOAD_BOUNDS.limitsMax} limits` : undefined)
  if (wrong !== undefined) command.error(`error: ${wrong}`)
  const { hosts, listen, secretFile: secret, timeout } = flags
  const coordinator =
    hosts === undefined ? undefined : { hosts, listen: listen!, secret, timeoutMs: 1000 * timeout }
  return { plans: plansOf(flags), limits, coordinator }
}

/** The same for a host: what is tested is the coordinator's to say. */
export function hostWishesOf(command: Command, flags: LoadFlags): HostWishes {
  const stray = command.options.find((option) => {
    const name = option.attributeName()
    return !OF_A_HOST.includes(name) && command.getOptionValueSource(name) === 'cli'
  })
  const wrong =
    stray === undefined
      ? wrongAddress(flags, [flags.host, flags.listen])
      : `${stray.long} does not go with --host: give it to the coordinator`
  if (wrong !== undefined) command.error(`error: ${wrong}`)
  const { host, listen, secretFile: secret, allowCuts = false, timeout } = flags
  return { coordinator: host!, listen, secret, allowsCuts: allowCuts, timeoutMs: 1000 * timeout }
}

/** Without a port, any. */
export function address(text: string): Address {
  const parsed = parseAddress(text) ?? parseAddress(`${text}:1`)
  if (parsed === undefined) throw new InvalidArgumentError('expected host:port')
  return parseAddress(text) ?? { host: parsed.host, port: 0 }
}

/** The path of a module as it is: that is loaded where the nodes are. */
export function settingsIn(file: string): NodeSetup['settings'] {
  if (/\.[cm]?[jt]s$/.test(file)) return file
  const settings = parseJson(readTextFile(file, LOAD_BOUNDS.fileBytesMax))
  if (typeof settings !== 'object' || settings === null || Array.isArray(settings))
    throw new Error('expected an object with options of joinCluster')
  return settings as Record<string, unknown>
}

/** `before`: those of the files that were named earlier. */
export function limitsIn(file: string, before: readonly WrittenLimit[] = []): readonly WrittenLimit[] {
  const lines = limitLines(readTextFile(file, LOAD_BOUNDS.fileBytesMax))
  if (lines.length === 0) throw new Error('there is no limit in it')
  return [...before, ...lines.map(([line, text]) => ({ text, place: `${file}, line ${line}` }))]
}

function wrongSeconds({ timeout, rest }: LoadFlags): string | undefined {
  const { secondsMax } = LOAD_BOUNDS
  if (Math.max(timeout, rest) <= secondsMax) return undefined
  return `--timeout and --rest are in seconds, up to ${secondsMax}`
}

/** Before a long run, not after it. */
function wrongOutput({ report, results }: LoadFlags): string | undefined {
  if (report !== undefined && existsSync(report) && statSync(report).isDirectory())
    return `the report cannot be written: ${report} is a folder; name a file, as load.html`
  if (results === undefined) return undefined
  // What is missing of it is made at the end.
  let folder = resolve(results)
  while (!existsSync(folder) && dirname(folder) !== folder) folder = dirname(folder)
  try {
    accessSync(folder, constants.W_OK)
    if (statSync(folder).isDirectory()) return undefined
    return `the results cannot be written: ${folder} is a file, and --results takes a folder`
  } catch (error) {
    return `the results cannot be written: ${(error as Error).message}`
  }
}

function wrongHostFlag(flags: LoadFlags): string | undefined {
  const { hosts, listen, secretFile, allowCuts } = flags
  if (allowCuts !== undefined) return '--allow-cuts goes with --host: each host says it for itself'
  if (hosts === undefined)
    return (listen ?? secretFile) === undefined
      ? undefined
      : '--listen and --secret-file go with --hosts or --host'
  if (hosts < 1 || hosts > LOAD_BOUNDS.hostsMax) return `--hosts must be from 1 to ${LOAD_BOUNDS.hostsMax}`
  if (listen === undefined) return '--hosts needs --listen: an address of this machine that they reach'
  return wrongAddress(flags, [listen])
}

function wrongAddress(
  { secretFile, host }: LoadFlags,
  given: readonly (Address | undefined)[],
): string | undefined {
  const names = given.flatMap((address) => address?.host ?? [])
  if (host?.port === 0) return '--host needs the port on which the coordinator listens'
  if (names.some((name) => name === '0.0.0.0' || name === '::'))
    return 'give an address that the others can dial, not 0.0.0.0 or ::'
  const isHere = names.every((name) => /^(127\.[\d.]+|::1|localhost)$/.test(name))
  return isHere || secretFile !== undefined
    ? undefined
    : 'beyond loopback --secret-file is needed: a host runs the program that its coordinator names'
}

function plansOf(flags: LoadFlags): readonly LoadPlan[] {
  const { nodes, sweep, scenario, timeout, processes, rest } = flags
  const { profile, program, programOptions, settings, dataDir, traffic = [], lateMs } = flags
  const setup = {
    profile,
    program,
    programOptions,
    settings,
    dataDir,
    traffic,
    lateMs,
    downing: namedDowning(flags),
  }
  const plan = { processes, setup, timeoutMs: 1000 * timeout, restMs: 1000 * rest }
  if (sweep === undefined) return [{ ...plan, nodes, scenarios: scenario }]
  const isQuiet = scenario.at(-1)?.scenario.kind === 'quiet'
  const scenarios = isQuiet ? scenario : [...scenario, ...readScenarios(QUIET).slice(1)]
  return sweep.map((count) => ({ ...plan, nodes: count, scenarios }))
}

/** A quiet time alone means the default strategy. */
function namedDowning(flags: DowningFlags): NamedDowning | undefined {
  const { downing, stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs, countRole: role } = flags
  if (downing === undefined && stableAfterMs === undefined) return undefined
  const {
    quorumSize,
    referee,
    downAllIfLessThan: downAllIfLessThanNodes,
    downIfAlone,
    leaseFile,
    leaseTtlMs,
  } = flags
  const times = { stableAfterMs, downAllWhenUnstableMs, downRemovalMarginMs }
  const others = { role, quorumSize, referee, downAllIfLessThanNodes, downIfAlone, leaseFile, leaseTtlMs }
  return { name: downing ?? 'keepMajority', ...times, ...others }
}
