/**
 * Judges a write whose values a schema or a codec changes on load. It may normalize, reorder or reset a value, or
 * replace the one that was just written with a fallback. Two rules limit that:
 *
 * 1. A list or an object that the write has modified must not load as an invalid one does. No interface reveals a
 *    fallback, so this loads the state with `INVALID_PART` in that place.
 * 2. A value must stop changing after two loads.
 */
import { inspect } from 'node:util'
import { type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import {
  type Difference,
  differencesBetween,
  fieldsOf,
  isEqual,
  type Path,
  partAt,
  withPart,
} from './differences.js'
import { isBlank } from './losses.js'
import { isObject } from './values.js'

export interface Conversion {
  readonly loaded: unknown
  /** The state before this write, as `load` takes it. */
  readonly previous: unknown
  /** The written state, in the same form. */
  input(): unknown
  load(input: unknown): NowOrLater<unknown>
  /** Encodes a state, and loads the result. */
  reload(state: unknown): NowOrLater<unknown>
  readonly isCodec: boolean
  /** Speed: what all writes of one schema share. A refusal costs as much as several validations. */
  readonly known: { loadsInvalidState?: boolean }
}

/** Yields tasks, and receives their results. A task that fails has the result `undefined`. */
export type Steps<T> = Generator<() => unknown, T, unknown>

/** Each can cost a validation of the whole state. */
const CHECKED_PARTS_MAX = 16
/** A smaller relative change of a fraction is a floating-point error. */
const ROUNDING_ERROR_MAX = 1e-12
/** It is no list or object, and every encoding keeps it. */
const INVALID_PART = true
const ONE_VALUE_PER_LINE = { compact: false, depth: null, maxArrayLength: null, maxStringLength: null }

/** It is synchronous if the tasks are. */
export function run<T>(steps: Steps<T>, result?: unknown): NowOrLater<T> {
  const step = steps.next(result)
  if (step.done) return step.value
  return whenDone(
    step.value,
    (value) => run(steps, value),
    () => run(steps),
  )
}

/** Returns a test for the differences that are not due to a random value or the current time. `load` repeats `loaded`. */
export function* stabilityTest(loaded: unknown, load: () => unknown): Steps<(one: Difference) => boolean> {
  const varying = new Set(differencesBetween(loaded, yield load).map(({ path }) => path.join('.')))
  return ({ path }) => !varying.has(path.join('.'))
}

/** Rule 1. Returns the path of a value that the fallback would replace. */
export function* erasedByFallback(conversion: Conversion): Steps<Path | undefined> {
  const parts = modifiedParts(conversion.input(), conversion.previous, conversion.loaded)
  // Many items may differ in the same derived field. They must not use up the checks.
  const unlike = new Map(parts.map((part) => [`${part.changes.length} ${part.changes[0]!.path}`, part]))
  for (const part of [...new Set([...unlike.values(), ...parts])].slice(0, CHECKED_PARTS_MAX))
    if (yield* isErased(conversion, part)) return [...part.path, ...part.changes[0]!.path]
  return undefined
}

/** A list or an object that is written as `before`, and loads as `after`. The paths of `changes` start at it. */
interface Part extends Difference {
  readonly changes: readonly Difference[]
}

/** The whole state, and the lists and objects that this write has modified, unless they load as they are written. */
function modifiedParts(
  before: unknown,
  earlier: unknown,
  after: unknown,
  path: Path = [],
  ancestors: readonly unknown[] = [],
): Part[] {
  const [fields = {}, former, results] = [before, earlier, after].map(fieldsOf)
  if (path.length > 0 && (!former || isNew(fields, former) || isEqual(before, earlier))) return []
  const changes = differencesBetween(before, after)
  if (changes.every(isEquivalent) || areMoves(changes) || ancestors.includes(before)) return []
  const keys =
    Array.isArray(fields) && Array.isArray(former) ? editedIndexes(fields, former) : Object.keys(fields)
  const below = keys.flatMap((key) =>
    modifiedParts(fields[key], former?.[key], results?.[key], [...path, key], [...ancestors, before]),
  )
  return [{ path, before, after, changes }, ...below]
}

/** Speed: a default, rounding, trimming or a change of case needs no further load. */
function isEquivalent({ before, after }: Difference): boolean {
  if (typeof before === 'string' && typeof after === 'string')
    return before.trim().toLowerCase() === after.toLowerCase()
  return before === undefined || (typeof before === 'number' && after === Math.round(before))
}

/** Speed: neither do primitive values that have only changed places, as in a sort. */
function areMoves(changes: readonly Difference[]): boolean {
  const sorted = (side: 'before' | 'after') => `${changes.map((one) => String(one[side])).sort()}`
  return (
    !changes.some((one) => isObject(one.before) || isObject(one.after)) &&
    sorted('before') === sorted('after')
  )
}

/**
 * True if a part has kept nothing of the earlier one, so that a fallback replaces only what was just written. A part
 * that was empty is not new: once it is invalid, the fallback would erase every item that is added later.
 */
function isNew(part: object, earlier: object): boolean {
  const [values, former] = [new Set(Object.values(part)), Object.values(earlier)]
  return values.size === 0 || (former.length > 0 && !former.some((one) => isObject(one) || values.has(one)))
}

/** Omits the items that were added at the end, and those that an insertion or a removal has only moved. */
function editedIndexes(items: readonly unknown[], earlier: readonly unknown[]): string[] {
  const common = Math.min(items.length, earlier.length)
  let moved = 0
  while (moved < common && isEqual(items.at(-1 - moved), earlier.at(-1 - moved))) moved += 1
  return Object.keys(items.slice(0, common - moved))
}

function* isErased(conversion: Conversion, { path, before, after, changes }: Part): Steps<boolean> {
  const { input, load, loaded, previous, known } = conversion
  const loadWith = (part: unknown) => () => load(withPart(input(), path, part))
  function* loadsAs(expected: unknown, part: unknown): Steps<boolean> {
    const result = yield loadWith(part)
    if (result === undefined) return false
    return !differencesBetween(expected, result).some(yield* stabilityTest(loaded, () => load(input())))
  }
  const isEmptied = Array.isArray(before) && isEqual(after, [])
  // A filter would not empty a list with an item that loads alone.
  for (const item of isEmptied && before.length > 1 ? [before[0], before.at(-1)] : [])
    if (!isBlank(partAt(yield loadWith([item]), path))) return true
  known.loadsInvalidState ??= (yield () => load(INVALID_PART)) !== undefined
  if (path.length === 0 && !known.loadsInvalidState) return false
  if (!(yield* loadsAs(loaded, INVALID_PART))) return false
  const earlier = partAt(previous, path)
  // A fallback that equals the earlier value loads like a part that is always reset. But a schema resets without
  // reading. A codec gets a copy, so its reads cannot be seen.
  if (yield* loadsAs(loaded, earlier)) {
    const read = new Set<unknown>()
    yield loadWith(new Proxy(before as object, { get: (of, key) => read.add(key) && Reflect.get(of, key) }))
    return read.size > 0 && !conversion.isCodec
  }
  // A filter that has removed the last item would keep the earlier items beside it.
  if (isEmptied && Array.isArray(earlier))
    return !(yield* loadsAs(yield loadWith(earlier), [...before, ...earlier]))
  // The part may equal its fallback, except for fields that a load derives or resets. Their values make no difference.
  const revert = (part: unknown, change: Difference) =>
    withPart(part, change.path, partAt(earlier, change.path))
  return !(yield* loadsAs(loaded, changes.reduce(revert, before)))
}

/** Rule 2. A value may settle at the second load, as a text does that is trimmed and then shortened. */
export function* changedAtEveryLoad({ loaded, input, load, reload }: Conversion): Steps<Path | undefined> {
  const second = yield () => reload(loaded)
  const changes = second === undefined ? [] : differencesBetween(loaded, second)
  if (changes.length === 0) return undefined
  const third = yield () => reload(second)
  if (third === undefined) return changes[0]!.path
  const isStable = yield* stabilityTest(loaded, () => load(input()))
  const drifts = differencesBetween(second, third).filter((one) => isStable(one) && !isRoundingError(one))
  // A sort can swap its ties, so the order within a list does not count.
  const reordered = new Set<string>()
  for (const { path } of drifts) {
    const depth = path.findIndex((key) => /^\d+$/.test(key))
    const list = path.slice(0, depth)
    if (depth >= 0 && reordered.has(list.join('.'))) continue
    if (depth < 0 || linesOf(partAt(second, list)) !== linesOf(partAt(third, list))) return path
    reordered.add(list.join('.'))
  }
  return undefined
}

/** The keys and values at any depth, regardless of their order. */
function linesOf(value: unknown): string {
  return inspect(value, ONE_VALUE_PER_LINE).split(/,?\n/).sort().join()
}

function isRoundingError({ before, after }: Difference): boolean {
  if (typeof before !== 'number' || typeof after !== 'number') return false
  if (Number.isInteger(before) && Number.isInteger(after)) return false
  return Math.abs(after - before) < ROUNDING_ERROR_MAX * Math.abs(before)
}
