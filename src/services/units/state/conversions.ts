/**
 * Judges a write whose values a schema or a codec changes on load. It may normalize, reorder or reset a value, or
 * replace the one that was just written with a fallback. Its fallback may not erase other values, and it may not
 * change a value further at every load. Neither interface reveals what has happened, so both checks load variants
 * of the state and compare the results.
 */
import { inspect, types } from 'node:util'
import { type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import type { Fallback } from './declared-fallbacks.js'
import {
  type Difference,
  differencesBetween,
  isEqual,
  type Path,
  partAt,
  partsLike,
  withPart,
} from './differences.js'
import { isBlank } from './losses.js'
import { isCollection, isObject, isPlainObject, partsOf } from './values.js'

export interface Conversion {
  readonly written: object
  readonly loaded: unknown
  /** The written state as `load` takes it. */
  input(): unknown
  /** The state before this write, in the same form. */
  previous(): unknown
  load(input: unknown): NowOrLater<unknown>
  /** Encodes a state, and loads the result. */
  reload(state: unknown): NowOrLater<unknown>
  /** Whether it is safe and meaningful to load this invalid input. */
  canProbe(input: unknown): boolean
  readonly fallbacks: readonly Fallback[]
}

export interface HarmfulConversion {
  readonly kind: 'fallback' | 'repeated'
  readonly path: Path
}

/** Yields tasks, and receives their results. A task that fails has the result `undefined`. */
export type Steps<T> = Generator<() => unknown, T, unknown>

/** Each costs at least one validation of the whole state. */
const PROBED_VALUES_MAX = 16
/** A smaller relative change of a fraction is a floating-point error. */
const ROUNDING_ERROR_MAX = 1e-12
/** No type accepts both, and no coercion gives them the same result. */
const INVALID_VALUES = [Number.NaN, Symbol('invalid')]
const WHOLE = { maxArrayLength: null, maxStringLength: null }

/** It is synchronous if the schema is. */
export function findHarm(conversion: Conversion): NowOrLater<HarmfulConversion | undefined> {
  return run(judge(conversion))
}

export function run<T>(steps: Steps<T>, result?: unknown): NowOrLater<T> {
  const step = steps.next(result)
  if (step.done) return step.value
  return whenDone(
    step.value,
    (value) => run(steps, value),
    () => run(steps),
  )
}

function* judge(conversion: Conversion): Steps<HarmfulConversion | undefined> {
  const suspects = suspectsAmong(differencesBetween(conversion.written, conversion.loaded))
  const [written, replaced] = suspects.length === 0 ? [] : [conversion.input(), yield conversion.previous]
  const isNew = ({ path }: Difference) => !isEqual(partAt(written, path), partAt(replaced, path))
  for (const change of worthProbing(suspects, isNew)) {
    const isErased =
      ((yield* isIgnored(conversion, change.path)) && (yield* hasFallback(conversion, change, replaced))) ||
      (yield* losesValidItems(conversion, change))
    if (!isErased || (yield* isValidResult(conversion, change.path))) continue
    if (holdsOtherValues(yield* extentOfFallback(conversion, change.path), written, replaced))
      return { kind: 'fallback', path: change.path }
  }
  const path = yield* changedAtEveryLoad(conversion)
  return path && { kind: 'repeated', path }
}

function fieldOf(path: Path): string {
  return path.join('.').replace(/\b\d+\b/g, '')
}

/** The changes that a fallback may have made. */
function suspectsAmong(changes: readonly Difference[]): Difference[] {
  const keyOf = (path: Path, value: unknown) =>
    `${fieldOf(path)} ${isObject(value) ? Object.keys(value).length + timeOf(value) : String(value)}`
  // A value that appears at another index was only moved, as by a sort.
  const arrived = new Set(changes.map(({ path, after }) => keyOf(path, after)))
  const isMoved = ({ path, before, after }: Difference) =>
    arrived.has(keyOf(path, before)) && keyOf(path, before) !== keyOf(path, after)
  return changes.filter((change) => !isEquivalent(change) && !isMoved(change))
}

/** One of each field comes first, and then the latest items. Values that earlier writes have left rank lower. */
function worthProbing(suspects: readonly Difference[], isNew: (change: Difference) => boolean): Difference[] {
  const oneByField = (changes: readonly Difference[]) =>
    new Map(changes.map((change) => [fieldOf(change.path), change])).values()
  const added = suspects.filter(isNew)
  const ranked = new Set([...oneByField(added), ...oneByField(suspects), ...added.reverse()])
  return [...ranked].slice(0, PROBED_VALUES_MAX)
}

/** The outermost part around an erased value that a fallback replaces as a whole. */
function* extentOfFallback(conversion: Conversion, path: Path): Steps<Path> {
  for (let depth = 0; depth < path.length; depth += 1) {
    const place = path.slice(0, depth)
    if ((yield* isIgnored(conversion, place)) && !(yield* isValidResult(conversion, place))) return place
  }
  return path
}

/**
 * True if this write has modified a list or an object in place, so that its fallback erases more than the written
 * value. An empty one counts too: once it is invalid, the fallback would erase every item that is added later.
 */
function holdsOtherValues(place: Path, written: unknown, replaced: unknown): boolean {
  const [part, earlier] = [partAt(written, place), partAt(replaced, place)]
  if (place.length === 0) return true
  if (!isContainer(part) || isBlank(part) || !isContainer(earlier)) return false
  // The value is unchanged, or items have moved to other indexes.
  if (partsLike(replaced, place).some((one) => isEqual(one, part))) return false
  if (partsLike(written, place).some((one) => isEqual(one, earlier))) return false
  const [values, earlierValues] = [new Set(valuesOf(part)), valuesOf(earlier)]
  return earlierValues.length === 0 || earlierValues.some((value) => isObject(value) || values.has(value))
}

function isContainer(value: unknown): value is object {
  return Array.isArray(value) || isPlainObject(value) || isCollection(value)
}

function valuesOf(container: object): unknown[] {
  return isCollection(container) ? [...container] : Object.values(container)
}

/** 0 if the value cannot be a time. */
function timeOf(value: unknown): number {
  if (typeof value === 'string') return Date.parse(value) || 0
  return typeof value === 'number' || types.isDate(value) ? Number(value) : 0
}

/** True for a default, and for a change that loses no more than trimming, rounding or a change of case. */
function isEquivalent({ before, after }: Difference): boolean {
  if (before === undefined || (isBlank(before) && (after === undefined || after === null))) return true
  if (typeof before === 'number' && typeof after === 'number')
    return after === Math.round(before) || after === Math.floor(before)
  if (isObject(before) || isObject(after)) return false
  return String(before).trim().toLowerCase() === String(after).toLowerCase()
}

/** True if the state loads the same with an invalid value in place of the written one. */
function* isIgnored({ loaded, input, load, canProbe }: Conversion, path: Path): Steps<boolean> {
  const probes: unknown[] = []
  for (const invalid of INVALID_VALUES) {
    const probe = yield () => {
      const variant = withPart(input(), path, invalid)
      return canProbe(variant) ? load(variant) : undefined
    }
    if (probe === undefined) return false
    probes.push(probe)
  }
  // A default or a fallback can be random, or the current time.
  const varying = new Set(differencesBetween(loaded, yield () => load(input())).map(nameOf))
  return probes.every((probe) => differencesBetween(loaded, probe).every((one) => varying.has(nameOf(one))))
}

/**
 * A load also ignores a field that it derives from others, or always resets. This looks for evidence of a
 * fallback: the schema declares one, or another value does load.
 */
function* hasFallback(
  conversion: Conversion,
  { path, before, after }: Difference,
  replaced: unknown,
): Steps<boolean> {
  const { loaded, input, load, fallbacks } = conversion
  const written = partAt(input(), path)
  // Its item may have had another index.
  const isNew = !partsLike(replaced, path).some((part) => isEqual(part, written))
  // An initial value may be a placeholder that relies on its own fallback.
  const depthMax = isNew || isContainer(before) ? path.length : path.length - 1
  for (let depth = 0; depth <= depthMax; depth += 1) {
    const place = path.slice(0, depth)
    const [part, result] = [input(), loaded].map((state) => partAt(state, place))
    for (const fallback of fallbacksAt(fallbacks, place))
      if (yield* replaces(fallback, part, result)) return true
  }
  if (!isNew) return false
  const earlier = partAt(replaced, path)
  for (const other of typeof after === 'number' ? [earlier, after + 1, after - 1] : [earlier]) {
    if (other === undefined || isEqual(other, after)) continue
    const result = partAt(yield () => load(withPart(input(), path, other)), path)
    // The schema may normalize the content of a list or an object.
    const isLoaded = isContainer(other) ? isObject(result) && !isEqual(result, after) : isEqual(result, other)
    // The second load excludes a value that the clock has advanced.
    if (isLoaded && isEqual(partAt(yield () => load(input()), path), after)) return true
  }
  return false
}

/** Excludes the fallbacks of other fields. */
function fallbacksAt(fallbacks: readonly Fallback[], path: Path): Fallback[] {
  return fallbacks.filter(({ field }) => field === undefined || path.includes(field))
}

/** True if the fallback turns `part` into `result`, or into another valid value, as a random one would. */
function* replaces({ parse, parseStrictly }: Fallback, part: unknown, result: unknown): Steps<boolean> {
  if (yield () => parseStrictly(part)) return false
  if (yield () => parseStrictly(result)) return true
  return isEqual(result, partAt(yield () => parse(part), ['value']))
}

/** True if a list loads as empty, although one of its ends would load alone. A filter would keep that item. */
function* losesValidItems({ input, load }: Conversion, { path, after }: Difference): Steps<boolean> {
  if (!Array.isArray(after) || after.length > 0) return false
  const items = partAt(input(), path)
  if (!Array.isArray(items) || items.length < 2) return false
  for (const item of [items[0], items.at(-1)])
    if (!isBlank(partAt(yield () => load(withPart(input(), path, [item])), path))) return true
  return false
}

/** True if the innermost fallback around the path was not needed to get the loaded value. */
function* isValidResult({ input, loaded, fallbacks }: Conversion, path: Path): Steps<boolean> {
  const [state, after] = [input(), partAt(loaded, path)]
  for (let depth = path.length; depth >= 0; depth -= 1) {
    const [part, rest] = [partAt(state, path.slice(0, depth)), path.slice(depth)]
    for (const { parseStrictly: parse } of fallbacksAt(fallbacks, path.slice(0, depth))) {
      const result = yield () => parse(part)
      if (!result || differencesBetween(after, partAt(result, ['value', ...rest])).length > 0) continue
      if ((yield () => parse(withPart(part, rest, INVALID_VALUES[0]))) === undefined) return true
    }
  }
  return false
}

/** A value may settle at the second load, as a text does that is trimmed and then shortened. */
function* changedAtEveryLoad({ loaded, input, load, reload }: Conversion): Steps<Path | undefined> {
  const second = yield () => reload(loaded)
  const changes = second === undefined ? [] : differencesBetween(loaded, second)
  if (changes.length === 0) return undefined
  const third = yield () => reload(second)
  if (third === undefined) return changes[0]!.path
  // Each load may reset a field to the current time, or to a random value.
  const varying = new Set(differencesBetween(loaded, yield () => load(input())).map(nameOf))
  const isReordered = reorderTest(second, third)
  return differencesBetween(second, third).find(
    (change) => !varying.has(nameOf(change)) && !isRoundingError(change) && !isReordered(change.path),
  )?.path
}

/** Tests whether a path leads into a list that has the same content in both states. A sort can swap its ties. */
function reorderTest(first: unknown, second: unknown): (path: Path) => boolean {
  const results = new Map<unknown, boolean>()
  const isReordered = (place: Path) => {
    const list = partAt(first, place)
    if (!Array.isArray(list) && !isCollection(list)) return false
    if (!results.has(list)) results.set(list, contentOf(list) === contentOf(partAt(second, place)))
    return results.get(list)
  }
  return (path) => path.some((_, depth) => isReordered(path.slice(0, depth)))
}

/** The keys and values at any depth, regardless of their order. */
function contentOf(value: unknown): string {
  const textOf = (part: unknown) =>
    isContainer(part) ? '' : isObject(part) ? inspect(part, WHOLE) : String(part)
  return partsOf(value).map(textOf).sort().join()
}

function isRoundingError({ before, after }: Difference): boolean {
  if (typeof before !== 'number' || typeof after !== 'number') return false
  if (Number.isInteger(before) && Number.isInteger(after)) return false
  return Math.abs(after - before) < ROUNDING_ERROR_MAX * Math.abs(before)
}

export function nameOf({ path }: Difference): string {
  return path.join('.')
}
