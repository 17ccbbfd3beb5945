/** Parses and validates a plan in JSON. */
import { BadText, jsonExcerpt, parseJson } from '../../../base/options/text-file.js'
import { DOWNING_NAMES } from '../../../membership/downing/by-name.js'
import {
  FAULT_KINDS,
  type Fault,
  PLAN_LIMITS,
  type Plan,
  type PlanSettings,
  SEED_ORDERS,
  TRIGGER_EVENTS,
} from './plan.js'
import { PLAN_DEFAULTS } from './scenarios.js'

/** The allowed values of enum settings. */
const CHOICES: Readonly<Partial<Record<keyof PlanSettings, readonly string[]>>> = {
  engine: ['native', 'typescript'],
  aggregation: ['quorum', 'any'],
  strategy: DOWNING_NAMES,
  seedOrder: SEED_ORDERS,
  dataDir: ['kept', 'lost', 'none'],
}

/** Settings that are left out have their defaults. Throws `BadText`. */
export function readPlan(json: string): Plan {
  const plan = readObject(parseJson(json), 'the plan', ['seed', 'nodes', 'settings', 'faults', 'faultsMs'])
  const faults = plan['faults'] ?? []
  if (!Array.isArray(faults) || faults.length > PLAN_LIMITS.faultsMax)
    throw new BadText(`faults: expected a list of at most ${PLAN_LIMITS.faultsMax}`)
  return {
    seed: readInteger(plan['seed'], 'seed', 0, 2 ** 32 - 1),
    nodes: readInteger(plan['nodes'], 'nodes', 1, PLAN_LIMITS.nodesMax),
    settings: changeSettings(PLAN_DEFAULTS, plan['settings'] ?? {}),
    faults: faults.map((fault, i) => readFault(fault, `faults[${i}]`)),
    faultsMs: readInteger(plan['faultsMs'], 'faultsMs', 0, PLAN_LIMITS.faultsMsMax),
  }
}

/** Returns `before` with the given overrides. Throws `BadText`. */
export function changeSettings(before: PlanSettings, value: unknown): PlanSettings {
  const given = readObject(value, 'settings', Object.keys(PLAN_DEFAULTS))
  for (const [name, setting] of Object.entries(given)) {
    const choices = CHOICES[name as keyof PlanSettings]
    if (choices !== undefined) oneOf(setting, `settings.${name}`, choices)
    else if (typeof PLAN_DEFAULTS[name as keyof PlanSettings] === 'boolean') {
      if (typeof setting !== 'boolean')
        throw new BadText(`settings.${name} is ${jsonExcerpt(setting)}: expected true or false`)
    } else if (typeof setting !== 'number' || !(setting >= 0 && setting <= PLAN_LIMITS.faultsMsMax))
      throw new BadText(`settings.${name} is ${jsonExcerpt(setting)}: expected a number from 0`)
  }
  const settings = { ...before, ...given }
  if (!isConsistent(settings))
    throw new BadText(
      'settings: tombstoneKeepMs must be longer than joinTimeoutMs, and latencyMaxMs not below latencyMinMs',
    )
  readInteger(settings.seeds, 'settings.seeds', 1, PLAN_LIMITS.seedsMax)
  readInteger(settings.explicitDownAllHosts, 'settings.explicitDownAllHosts', 0, 0xffff)
  readInteger(settings.zones, 'settings.zones', 0, PLAN_LIMITS.nodesMax)
  readInteger(settings.otherCenters, 'settings.otherCenters', 0, PLAN_LIMITS.otherCentersMax)
  readInteger(settings.fewPeersMax, 'settings.fewPeersMax', 1, PLAN_LIMITS.nodesMax)
  return settings
}

/** Checks the two constraints between settings. It does not check the range of each. */
export function isConsistent(settings: PlanSettings): boolean {
  return settings.tombstoneKeepMs > settings.joinTimeoutMs && settings.latencyMaxMs >= settings.latencyMinMs
}

function readFault(value: unknown, path: string): Fault {
  const fault = readObject(value, path, ['kind', 'atMs', 'on', 'forMs', 'nodes', 'others'])
  const { on, kind } = fault
  return {
    kind: oneOf(kind, `${path}.kind`, Object.keys(FAULT_KINDS) as Fault['kind'][]),
    atMs: readInteger(fault['atMs'], `${path}.atMs`, 0, PLAN_LIMITS.faultsMsMax),
    ...(on === undefined ? {} : { on: oneOf(on, `${path}.on`, TRIGGER_EVENTS) }),
    forMs: readInteger(fault['forMs'] ?? 0, `${path}.forMs`, 0, PLAN_LIMITS.faultsMsMax),
    nodes: readNodeNumbers(fault['nodes'], `${path}.nodes`),
    others: readNodeNumbers(fault['others'] ?? [], `${path}.others`),
  }
}

function readObject(
  value: unknown,
  path: string,
  names: readonly string[],
): Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    throw new BadText(`${path}: expected an object`)
  const unknown = Object.keys(value).find((name) => !names.includes(name))
  if (unknown !== undefined) throw new BadText(`${path} has "${unknown}": expected only ${names.join(', ')}`)
  return value as Readonly<Record<string, unknown>>
}

function readInteger(value: unknown, path: string, min: number, max: number): number {
  if (Number.isInteger(value) && (value as number) >= min && (value as number) <= max) return value as number
  throw new BadText(`${path} is ${jsonExcerpt(value)}: expected a whole number from ${min} to ${max}`)
}

function oneOf<T extends string>(value: unknown, path: string, choices: readonly T[]): T {
  const found = choices.find((choice) => choice === value)
  if (found !== undefined) return found
  throw new BadText(`${path} is ${jsonExcerpt(value)}: expected one of ${choices.join(', ')}`)
}

/** Accepts numbers of nodes that never start, as in shrunk plans. The run reports them. */
function readNodeNumbers(value: unknown, path: string): readonly number[] {
  if (!Array.isArray(value)) throw new BadText(`${path}: expected a list of node numbers`)
  return value.map((n, i) => readInteger(n, `${path}[${i}]`, 1, 2 * PLAN_LIMITS.faultsMax))
}
