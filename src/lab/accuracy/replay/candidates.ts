/** Selects the detectors to replay from the catalogue, and loads and validates custom modules. */
import { pathToFileURL } from 'node:url'
import { SkeinError } from '../../../base/errors.js'
import { type Check, callable, listOf, real } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import { namesOf, Reader } from '../../../base/options/reader.js'
import { DETECTORS } from '../../detectors/catalogue.js'
import type { Detector, DetectorDefinition, OwnSettings, SweptSettings } from '../../detectors/definition.js'
import { ACCURACY_LIMITS } from '../limits.js'

export interface Candidate {
  readonly name: string
  defaultThreshold(intervalMs: number): number
  /** Ascending, including the default. */
  thresholds(intervalMs: number): readonly number[]
  /** The values of each other setting, its default first. */
  readonly settings?: Readonly<Record<string, readonly OwnSettings[string][]>>
  create(settings: SweptSettings): Detector
  /** The path of a custom detector's module. */
  readonly module?: string
}

export interface Selection {
  /** Names from the catalogue. Default: all. */
  readonly detectors?: readonly string[] | undefined
  /** Files whose default export is a `DetectorDefinition`, or a list of them. */
  readonly modules?: readonly string[] | undefined
}

const KEYS = namesOf<DetectorDefinition>({
  name: true,
  thresholds: true,
  defaultThreshold: true,
  settings: true,
  create: true,
})
const NAME = /^[a-z][a-z0-9-]{0,39}$/
const THRESHOLD = real(-Number.MAX_VALUE, Number.MAX_VALUE)
const THRESHOLDS = listOf(THRESHOLD, 1, ACCURACY_LIMITS.thresholdsMax, Number)

/**
 * A custom detector may not use a catalogue name or one of `reservedNames`. Throws `ERR_SKEIN_INVALID_OPTION`
 * with the path of an invalid module.
 */
export async function candidatesOf(
  { detectors, modules = [] }: Selection,
  reservedNames: readonly string[] = [],
): Promise<Candidate[]> {
  const names = new Set([...reservedNames, ...DETECTORS.map(({ name }) => name)])
  const all: Candidate[] = DETECTORS.filter(({ name }) => detectors?.includes(name) ?? true)
  for (const module of new Set(modules))
    for (const candidate of await load(module)) {
      if (names.has(candidate.name))
        throw moduleError(module, `a detector named '${candidate.name}' already exists. Choose another name`)
      names.add(candidate.name)
      all.push(candidate)
    }
  return all
}

/** Returns every combination of the custom settings, defaults first. */
export function combinationsOf({ settings = {} }: Candidate): OwnSettings[] {
  return Object.entries(settings).reduce<OwnSettings[]>(
    (all, [name, values]) => all.flatMap((others) => values.map((value) => ({ ...others, [name]: value }))),
    [{}],
  )
}

/** Wraps an error from a custom module with its path and, if the stack has it, the line number. */
export function moduleError(module: string, cause: unknown, during = ''): SkeinError {
  const { message = String(cause), stack = '' } = Object(cause) as Partial<Error>
  const lineNumber = /^\d+/.exec(stack.split(`${pathToFileURL(module).href}:`)[1] ?? '')?.[0]
  const where = lineNumber === undefined ? module : `${module}:${lineNumber}`
  return new SkeinError('ERR_SKEIN_INVALID_OPTION', `${where}: ${during}${message}`, { cause })
}

async function load(module: string): Promise<Candidate[]> {
  try {
    const { default: exported } = (await import(pathToFileURL(module).href)) as { default?: unknown }
    const definitions = [exported].flat()
    if (definitions.length === 0 || definitions.some((one) => typeof one !== 'object'))
      throw new Error('the default export must be { name, thresholds, create } or an array of these')
    return definitions.map((definition) => candidateOf(definition as DetectorDefinition, module))
  } catch (cause) {
    throw moduleError(module, cause)
  }
}

function candidateOf(definition: DetectorDefinition, module: string): Candidate {
  const reader = new Reader(definition, '', KEYS, new Map())
  const name = reader.required('name', detectorName)
  const listed = reader.required('thresholds', byInterval(THRESHOLDS, module))
  const middle = (intervalMs: number): number => {
    const all = listed(intervalMs).toSorted((a, b) => a - b)
    return all[Math.floor(all.length / 2)]!
  }
  const defaultThreshold = reader.optional('defaultThreshold', byInterval(THRESHOLD, module), middle)
  reader.required('create', callable())
  return {
    name,
    module,
    defaultThreshold,
    thresholds: (intervalMs) =>
      [...new Set([...listed(intervalMs), defaultThreshold(intervalMs)])].sort((a, b) => a - b),
    settings: reader.optional('settings', ownSettings, {}),
    create: (settings) => {
      const detector: Partial<Detector> | undefined = definition.create({ ...settings })
      if (typeof detector?.heartbeat === 'function' && typeof detector.suspectAtMs === 'function')
        return detector as Detector
      throw new Error('create() must return an object with heartbeat() and suspectAtMs()')
    },
  }
}

/** Accepts a value or a function of the interval. A function's result is validated on each call. */
function byInterval<T>(check: Check<T>, module: string): Check<(intervalMs: number) => T> {
  return (value, path) => {
    if (typeof value !== 'function') {
      const checked = check(value, path)
      return () => checked
    }
    return (intervalMs) => {
      try {
        return check(value(intervalMs), `${path}(${intervalMs})`)
      } catch (cause) {
        throw moduleError(module, cause)
      }
    }
  }
}

const detectorName: Check<string> = (value, path) => {
  if (typeof value === 'string' && NAME.test(value)) return value
  throw new InvalidOptionError(
    path,
    value,
    'up to 40 lowercase letters, digits and hyphens, starting with a letter',
  )
}

const settingValue: Check<OwnSettings[string]> = (value, path) => {
  if (typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value))
    return value as OwnSettings[string]
  throw new InvalidOptionError(path, value, 'a number, string or boolean')
}

const ownSettings: Check<NonNullable<Candidate['settings']>> = (value, path) => {
  const { curvesMax } = ACCURACY_LIMITS
  const names = Object.keys(Object(value))
  const reader = new Reader(value, `${path}.`, names, new Map())
  if (names.includes('threshold') || names.includes('intervalMs'))
    throw new InvalidOptionError(path, value, 'names other than threshold and intervalMs')
  const values = listOf(settingValue, 1, curvesMax, (one) => one)
  const entries = names.map((name) => [name, reader.required(name, values)] as const)
  if (entries.reduce((curves, [, { length }]) => curves * length, 1) > curvesMax)
    throw new InvalidOptionError(path, value, `at most ${curvesMax} combinations`)
  return Object.fromEntries(entries)
}
