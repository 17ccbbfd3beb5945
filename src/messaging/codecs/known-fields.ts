/**
 * Applies a schema at the sender, and removes the fields that it does not know.
 *
 * The receiver applies the schema too, so the schema's result cannot be sent: a transform would run twice. The
 * sender therefore keeps its own values. It removes a field if the result lacks that field, and if the schema has
 * the same result without it. A field that a transform renames fails the second test, and stays.
 */

import { isDeepStrictEqual } from 'node:util'
import { andThen, type NowOrLater } from '../../base/platform/now-or-later.js'
import type { MessageIssue } from '../invalid-message.js'
import { JSON_DEPTH_MAX } from './json-form.js'

/** The most fields that are tested one by one for one value, and the most that are remembered as needed. */
const TESTED_PATHS_MAX = 256
/** A generated default, such as a random choice of two, may repeat itself for some runs of the schema. */
const RERUNS_MAX = 8

const RESHAPED: MessageIssue = {
  message:
    'the schema reshapes the value, so its unknown fields cannot be removed. Move that transform out of the schema',
  path: [],
}

export interface SchemaSteps {
  /** Returns a value as the receiver would decode it. It may share objects with `value`, unless `mustCopy` is set. */
  decoded(value: unknown, mustCopy: boolean): unknown
  /** Returns the schema's result. Throws or rejects if the value is invalid. */
  validate(value: unknown): NowOrLater<unknown>
  refuse(issues: readonly MessageIssue[]): Error
  /** True if the schema never changes its input, and if it ignores every field that its result lacks. */
  onlyDropsFields(): boolean
  /** An `undefined` field counts as absent, as in JSON. */
  readonly isJson: boolean
}

/** Yields each result of the schema, and gets it back once it has settled. */
type Validations<T> = Generator<NowOrLater<unknown>, T, unknown>

export class KnownFields {
  readonly #steps: SchemaSteps
  /** The paths that the schema has needed although its result lacked them. Speed: they are not tested again. */
  readonly #needed = new Set<string>()

  constructor(steps: SchemaSteps) {
    this.#steps = steps
  }

  /** Returns the value without unknown fields. Throws or rejects if it is invalid. */
  readonly conform = (value: unknown): NowOrLater<unknown> => {
    const steps = this.#steps
    if (!steps.onlyDropsFields()) return this.#conformCopy(steps.decoded(value, true))
    const given = steps.decoded(value, false)
    return andThen(steps.validate(given), (result) =>
      steps.isJson && isJsonPart(result, given) ? result : prune(given, result, () => true).value,
    )
  }

  /** Speed: most results keep every field. They need no generator, which V8 is slow to compile. */
  #conformCopy(given: unknown): NowOrLater<unknown> {
    return andThen(this.#validateCopy(given), (result) =>
      this.#steps.isJson && isJsonPart(given, result) ? given : run(this.#conformByTests(given, result)),
    )
  }

  *#conformByTests(given: unknown, result: unknown): Validations<unknown> {
    const trial = { given, result, generated: new Set<string>() }
    const isUnneeded = (path: string) => !this.#needed.has(path)
    let pruned = prune(given, result, isUnneeded)
    if (pruned.hasRemoved && !(yield* this.#canOmit(isUnneeded, pruned.value, trial))) {
      const unknown = yield* this.#findUnknown(trial)
      pruned = prune(given, result, (path) => unknown.has(path))
    }
    if (pruned.isUncertain) throw this.#steps.refuse([RESHAPED])
    return pruned.hasRemoved ? pruned.value : given
  }

  /** Removes one path after another, and returns those that the schema can do without. */
  *#findUnknown(trial: Trial): Validations<Set<string>> {
    const { given, result } = trial
    const unknown = new Set<string>()
    const isUnknown = (path: string) => unknown.has(path)
    let { absent } = prune(given, result, isUnknown)
    let tests = 0
    for (const path of [...absent]) {
      // A path is gone once a field around it is removed.
      if (this.#needed.has(path) || !absent.has(path)) continue
      if (++tests > TESTED_PATHS_MAX) throw this.#steps.refuse([RESHAPED])
      unknown.add(path)
      const pruned = prune(given, result, isUnknown)
      if (yield* this.#canOmit(isUnknown, pruned.value, trial)) absent = pruned.absent
      else {
        unknown.delete(path)
        if (this.#needed.size < TESTED_PATHS_MAX) this.#needed.add(path)
      }
    }
    return unknown
  }

  /**
   * True if the schema can do without the fields that `candidate` lacks. A private field or a closure may have taken
   * an optional one unseen. So for such a result, the schema must also accept an invalid value in their place, and
   * must not read them by name.
   */
  *#canOmit(omits: (path: string) => boolean, candidate: unknown, trial: Trial): Validations<boolean> {
    if (!(yield* this.#hasSameResult(candidate, trial))) return false
    const { given, result } = trial
    if (!mayHideData(result)) return true
    if (!(yield* this.#hasSameResult(prune(given, result, omits, Number.NaN).value, trial))) return false
    const watched = this.#steps.decoded(prune(given, result, omits, WATCHED).value, true)
    const wasRead = watchReads(watched)
    try {
      yield this.#steps.validate(watched)
    } catch {
      // A strict schema refuses the decoy. The reads so far still count.
    }
    return !wasRead()
  }

  /** Ignores the parts of the result that also differ between two runs on the same value. */
  *#hasSameResult(candidate: unknown, { given, result, generated }: Trial): Validations<boolean> {
    let changed: string[]
    try {
      changed = [...differences(result, yield this.#validateCopy(candidate))]
    } catch {
      return false
    }
    for (let reruns = 0; !changed.every((path) => generated.has(path)); reruns++) {
      if (reruns === RERUNS_MAX) return false
      for (const path of differences(result, yield this.#validateCopy(given))) generated.add(path)
    }
    return true
  }

  /** Some libraries and transforms change their input. */
  #validateCopy(value: unknown): NowOrLater<unknown> {
    return this.#steps.validate(this.#steps.decoded(value, true))
  }
}

interface Trial {
  readonly given: unknown
  readonly result: unknown
  /** The paths at which the schema generates values, such as ids and times. */
  readonly generated: Set<string>
}

/** Stays synchronous as long as the schema does. */
function run<T>(validations: Validations<T>, first = validations.next()): NowOrLater<T> {
  let step = first
  while (step.done !== true && !(step.value instanceof Promise)) step = validations.next(step.value)
  if (step.done === true) return step.value
  return (step.value as Promise<unknown>).then(
    (result) => run(validations, validations.next(result)),
    (error) => run(validations, validations.throw(error)),
  )
}

// Compares a decoded value with a schema's result for it. A *path* names a field, with `*` for any position in
// an array, a set or a map. A pair of objects is visited once, so shared objects and cycles cost once.

type Fields = Record<string, unknown>

/** True if `part` is the JSON value `whole`, except that its objects may lack fields. */
function isJsonPart(part: unknown, whole: unknown, depth = 0): boolean {
  if (part === whole) return true
  if (!isObject(part) || !isObject(whole) || depth > JSON_DEPTH_MAX) return false
  if (Array.isArray(part)) {
    if (!Array.isArray(whole) || part.length !== whole.length) return false
    for (let at = 0; at < part.length; at++) if (!isJsonPart(part[at], whole[at], depth + 1)) return false
    return true
  }
  if (Object.getPrototypeOf(part) !== Object.prototype || Array.isArray(whole)) return false
  for (const name in part) {
    const field = (part as Fields)[name]
    const given = (whole as Fields)[name]
    if (field !== given && !isJsonPart(field, given, depth + 1)) return false
  }
  return true
}

interface Pruned {
  readonly value: unknown
  /** The paths of the fields that the result lacks, outer ones first. It ends at the fields that were removed. */
  readonly absent: ReadonlySet<string>
  readonly hasRemoved: boolean
  /** A field was removed from an object that the schema turns into an instance with hidden content. */
  readonly isUncertain: boolean
}

/**
 * Copies `given` without each field that `result` lacks and whose path `removes` accepts. If `standIn` is set, it
 * replaces those fields instead.
 */
function prune(
  given: unknown,
  result: unknown,
  removes: (path: string) => boolean,
  standIn?: unknown,
): Pruned {
  const copies = new Pairs<unknown>()
  const absent = new Set<string>()
  let [hasRemoved, isUncertain] = [false, false]

  function visit(value: unknown, kept: unknown, path: string, isHidden: boolean): unknown {
    if (!isObject(value) || !(isList(value) || hasFields(value))) return value
    const known = copies.get(value, kept)
    if (known !== undefined) return known
    const isInHidden = isHidden || hidesContent(kept)
    if (isList(value)) return visitList(value, kept, `${path}/*`, isInHidden)
    const copy = copies.set(value, kept, {}) as Fields
    for (const name of Object.keys(value)) {
      const isKept = isObject(kept) && Object.hasOwn(kept, name)
      const place = `${path}/${name}`
      if (!isKept) absent.add(place)
      if (isKept || !removes(place)) {
        const field = visit(
          (value as Fields)[name],
          isKept ? (kept as Fields)[name] : undefined,
          place,
          isInHidden,
        )
        if (name === '__proto__') Object.defineProperty(copy, name, { value: field, enumerable: true })
        else copy[name] = field
      } else if (standIn !== undefined) copy[name] = standIn
      else [hasRemoved, isUncertain] = [true, isUncertain || isInHidden]
    }
    return copy
  }

  function visitList(list: List, kept: unknown, path: string, isHidden: boolean): List {
    const copy = list instanceof Map ? new Map() : list instanceof Set ? new Set() : []
    copies.set(list, kept, copy)
    const keptItems = isObject(kept) && isList(kept) ? [...kept] : []
    let at = 0
    for (const given of list) {
      const item = visit(given, keptItems[at++], path, isHidden)
      if (copy instanceof Map) copy.set(...(item as [unknown, unknown]))
      else if (copy instanceof Set) copy.add(item)
      else (copy as unknown[]).push(item)
    }
    return copy
  }

  return { value: visit(given, result, '', false), absent, hasRemoved, isUncertain }
}

/** Returns the paths at which two results differ. */
function differences(first: unknown, second: unknown): Set<string> {
  const visited = new Pairs<true>()
  const paths = new Set<string>()

  function visit(one: unknown, other: unknown, path: string): void {
    if (Object.is(one, other)) return
    if (!isObject(one) || !isObject(other)) return void paths.add(path)
    if (visited.get(one, other)) return
    visited.set(one, other, true)
    if (isList(one) && isList(other)) {
      const [items, others] = [[...one], [...other]]
      if (items.length !== others.length) paths.add(path)
      else for (let at = 0; at < items.length; at++) visit(items[at], others[at], `${path}/*`)
    } else if (hasFields(one) && hasFields(other)) {
      for (const name in { ...one, ...other })
        visit((one as Fields)[name], (other as Fields)[name], `${path}/${name}`)
    } else if (!isDeepStrictEqual(one, other)) paths.add(path)
  }

  visit(first, second, '')
  return paths
}

/** True if a value has a function or an instance of a class. Both can hold data that `differences` does not see. */
function mayHideData(value: unknown, visited = new Set<object>()): boolean {
  if (!isObject(value) || visited.has(value)) return typeof value === 'function'
  visited.add(value)
  if (!isList(value) && !hasFields(value)) return false
  if (isInstance(value)) return true
  return (isList(value) ? [...value] : Object.values(value)).some((part) => mayHideData(part, visited))
}

/** The stand-in for a field whose reads `watchReads` follows, and the name of its decoy. */
const WATCHED = 'skein:watched'

/**
 * Turns each field of `value` that holds `WATCHED` into a getter. The returned function tells whether one was read
 * by name. A reader that also reads a decoy beside it only copies all fields.
 */
function watchReads(value: unknown): () => boolean {
  const [read, copied, objects] = [new Set<object>(), new Set<object>(), new Set([value])]
  for (const holder of objects) {
    if (!isObject(holder)) continue
    if (isList(holder)) for (const item of holder.values()) objects.add(item)
    if (!hasFields(holder)) continue
    const notingIn = (readers: Set<object>) => ({
      get: () => void readers.add(holder),
      enumerable: true,
      configurable: true,
    })
    for (const [name, field] of Object.entries(holder)) {
      objects.add(field)
      if (field === WATCHED)
        Object.defineProperties(holder, { [name]: notingIn(read), [WATCHED]: notingIn(copied) })
    }
  }
  return () => [...read].some((holder) => !copied.has(holder))
}

/** A map from an object and its counterpart. */
class Pairs<Value> {
  readonly #values = new Map<object, Map<unknown, Value>>()

  get(object: object, counterpart: unknown): Value | undefined {
    return this.#values.get(object)?.get(counterpart)
  }

  set(object: object, counterpart: unknown, value: Value): Value {
    this.#values.set(object, (this.#values.get(object) ?? new Map()).set(counterpart, value))
    return value
  }
}

type List = unknown[] | Set<unknown> | Map<unknown, unknown>

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

function isList(value: object): value is List {
  return Array.isArray(value) || value instanceof Set || value instanceof Map
}

/** False for a date, an error or bytes. */
function hasFields(value: object): boolean {
  return Object.prototype.toString.call(value) === '[object Object]'
}

/** True for a function, and for an instance of a class that has only private fields. */
function hidesContent(value: unknown): boolean {
  if (!isObject(value)) return typeof value === 'function'
  return isInstance(value) && Object.keys(value).length === 0
}

function isInstance(value: object): boolean {
  const prototype = Object.getPrototypeOf(value)
  return prototype !== Object.prototype && prototype !== null && hasFields(value)
}
