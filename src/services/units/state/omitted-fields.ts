/**
 * Keeps the stored fields that a schema omits, such as those of a later release. Handlers never see them, and each
 * write adds them again. They belong to their object: they end when a handler removes it, and a write that
 * replaces it is refused.
 *
 * This file compares *contents*: decoded bodies, to which no schema has been applied.
 */
import { inspect, isDeepStrictEqual, types } from 'node:util'
import { andThen, type NowOrLater } from '../../../base/platform/now-or-later.js'
import { run, type Steps, stabilityTest } from './conversions.js'
import { differencesBetween, isEqual, isPartOf, type Path } from './differences.js'
import { invalidState, NOT_SAVED, refusal, type StateFormat } from './state-format.js'
import type { StoredRecord } from './stored-record.js'
import { defineField, type Fields, isObject, isPlainObject } from './values.js'

/** Ends the matching of items with cycles. */
const MATCH_DEPTH_MAX = 4
/** Each costs up to three validations. Further names are kept or dropped together. */
const SEPARATE_NAMES_MAX = 32

/** What one object, map or list has lost. */
interface Omission {
  readonly fields: readonly (readonly [key: string, value: unknown])[]
  /** By the name of a field, the key of a map, or the index of a visible item. */
  readonly parts: ReadonlyMap<unknown, Omission>
  /** The object that handlers had at the last capture. */
  live?: unknown
  /** The index that each item of that list had then. It finds the items that a handler has modified in place. */
  indexes?: ReadonlyMap<unknown, number>
}

/** An omitted field, and the object of the next content that it belongs to. */
type Addition = readonly [holder: Fields, key: string, value: unknown]

/** The paths of the fields that only `full` has. */
export function omittedBetween(full: unknown, visible: unknown): Path[] {
  const found: Path[] = []
  omissionOf(full, visible, found)
  return found
}

export class OmittedFields {
  /** What to store after a successful `check`. */
  fullBody: Uint8Array | undefined
  #full: unknown
  #omission: Omission | undefined
  #visible: unknown

  /** `migrated` stands for the content of a record below `version`. */
  constructor(
    private readonly format: StateFormat,
    private readonly owner: string,
    private readonly migrated?: { readonly content: unknown; readonly version: number },
  ) {}

  /** Call it whenever `value` equals its encoding `body`, and `record` is its stored form. */
  follow(record: StoredRecord, body: Uint8Array, value: object): void {
    const { format, migrated } = this
    const isMigrated = migrated !== undefined && record.version < migrated.version
    this.fullBody = undefined
    this.#full = isMigrated ? migrated.content : format.parse(record.body)
    this.#visible = format.parse(body)
    this.#omission = omissionOf(this.#full, this.#visible)
    if (this.#omission !== undefined) noteObjects(this.#omission, value)
  }

  /** True if the record already has every value of the last capture. */
  get isSubset(): boolean {
    return isPartOf(this.#visible, this.#full)
  }

  /** `StateFormat.check` for a change. It also throws or rejects if an omitted field would be lost. */
  check(value: object, body: Uint8Array, replaces: Uint8Array): NowOrLater<boolean> {
    const { format, owner } = this
    if (this.#omission === undefined) return format.check(value, body, replaces, owner)
    const content = format.parse(body)
    const additions = this.#additions(this.#omission, this.#visible, content, value, [], false)
    const load = () => format.loadContent(content, refusal(`the state of ${owner}`, NOT_SAVED))
    return andThen(format.check(value, body, replaces, owner), (isPlain) =>
      andThen(run(addUnconverted(additions, load)), () => {
        this.fullBody = format.encodeContent(content, owner)
        return isPlain
      }),
    )
  }

  /**
   * `after` is the content of `live`. An equal copy counts as its original, unless it `isInNew`: a part of an object
   * that has replaced another.
   */
  #additions(
    omission: Omission,
    before: unknown,
    after: unknown,
    live: unknown,
    path: Path,
    isInNew: boolean,
  ): Addition[] {
    const { fields, parts } = omission
    const isReplaced = path.length > 0 && live !== omission.live
    const isNew = isReplaced && (isInNew || (isPlainObject(after) && !isEqual(before, after)))
    const [earlier, items, liveItems] = [itemsOf(before), itemsOf(after), itemsOf(live)]
    if (earlier !== undefined)
      return this.#match(earlier, items ?? [], liveItems, omission, path).flatMap((from, index) => {
        const [part, at] = [parts.get(from), [...path, `${index}`]]
        return part ? this.#additions(part, earlier[from!], items![index], liveItems?.[index], at, isNew) : []
      })
    const own = isPlainObject(after) ? fields.filter(([key]) => childOf(after, key) === undefined) : []
    if (isNew && own.length > 0) throw this.#replaced(path, omission)
    const below = [...parts].flatMap(([key, part]) => {
      const [was, is, child] = [before, after, live].map((holder) => childOf(holder, key))
      return this.#additions(part, was, is, child, [...path, String(key)], isNew)
    })
    return [...below, ...own.map((field): Addition => [after as Fields, ...field])]
  }

  /** The earlier index of each item, or undefined for a new one. */
  #match(earlier: unknown[], items: unknown[], live: unknown[] | undefined, list: Omission, path: Path) {
    const unmatched = new Map(earlier.map((item, index) => [index, textOf(item)]))
    const origins = items.map((_, at) => {
      const index = isObject(live?.[at]) ? list.indexes?.get(live[at]) : undefined
      return unmatched.delete(index!) ? index : undefined
    })
    const byText = new Map<string, number[]>()
    for (const [index, text] of [...unmatched].reverse())
      byText.set(text, (byText.get(text) ?? []).concat(index))
    for (const [at, item] of items.entries()) {
      origins[at] ??= byText.get(textOf(item))?.pop()
      unmatched.delete(origins[at]!)
    }
    // A new item in the place of a removed one may be its modified copy.
    const [added, removed] = [
      placesOf(origins.map((from) => from === undefined)),
      placesOf(earlier.map((_, index) => unmatched.has(index))),
    ]
    const places = new Set(added.values())
    for (const [index, place] of removed)
      if (list.parts.has(index) && places.has(place))
        throw this.#replaced([...path, `${index}`], list.parts.get(index)!)
    return origins
  }

  #replaced(path: Path, omission: Omission): Error {
    const keyOf = ({ fields, parts }: Omission): string => fields[0]?.[0] ?? keyOf([...parts.values()][0]!)
    return invalidState(
      `the state of ${this.owner} has a new object in place of ${path.join('.')}, whose stored field ${keyOf(omission)} the schema omits. ${NOT_SAVED}. Modify the object in place, add the field to the schema, or raise version and delete the field in migrate`,
    )
  }
}

function noteObjects(omission: Omission, live: unknown): void {
  const items = itemsOf(live)
  omission.live = live
  if (items !== undefined) omission.indexes = new Map(Array.from(items, (item, index) => [item, index]))
  for (const [key, part] of omission.parts) noteObjects(part, childOf(items ?? live, key))
}

/** A schema that has converted a field would convert it again, and so overwrite later changes. That field ends here. */
function* addUnconverted(additions: readonly Addition[], load: () => unknown): Steps<void> {
  if (yield* addIfIgnored(additions, load)) return
  const names = [...new Set(additions.map(([, key]) => key))].slice(0, SEPARATE_NAMES_MAX)
  const groupOf = (index: number) => additions.filter(([, key]) => names.indexOf(key) === index)
  for (const index of [...names.keys(), -1]) yield* addIfIgnored(groupOf(index), load)
}

/** Adds the fields if the content loads the same with them. */
function* addIfIgnored(additions: readonly Addition[], load: () => unknown): Steps<boolean> {
  const without = yield load
  for (const addition of additions) defineField(...addition)
  const changes = differencesBetween(without, yield load)
  if (changes.length === 0) return true
  for (const [holder, key] of additions) delete holder[key]
  return !changes.some(yield* stabilityTest(without, load)) && additions.every((one) => defineField(...one))
}

/** For the index of each flagged item, the number of other items before it. */
function placesOf(flags: readonly boolean[]): Map<number, number> {
  const places = new Map<number, number>()
  for (const [index, flag] of flags.entries()) if (flag) places.set(index, index - places.size)
  return places
}

function omissionOf(
  full: unknown,
  visible: unknown,
  found: Path[] = [],
  path: Path = [],
  ancestors: readonly unknown[] = [],
): Omission | undefined {
  if (!isObject(full) || !isObject(visible) || ancestors.includes(full)) return undefined
  const [fields, parts] = [[] as [string, unknown][], new Map<unknown, Omission>()]
  const enter = (key: unknown, child: unknown, shown: unknown, ...steps: string[]) => {
    const part = isObject(child) && omissionOf(child, shown, found, [...path, ...steps], [...ancestors, full])
    if (part) parts.set(key, part)
  }
  const [items, shownItems] = [itemsOf(full), itemsOf(visible)]
  if (items !== undefined && shownItems !== undefined)
    for (const [index, from] of align(items, shownItems))
      enter(index, items[from], shownItems[index], `${from}`)
  else if (types.isMap(full) && types.isMap(visible))
    for (const [at, [key, child]] of [...full].entries()) enter(key, child, visible.get(key), `${at}`, '1')
  else if (isPlainObject(full) && isPlainObject(visible))
    for (const [key, value] of Object.entries(full)) {
      const shown = childOf(visible, key)
      if (shown !== undefined) enter(key, value, shown, key)
      else if (value !== undefined) fields.push([key, value])
    }
  for (const [key] of fields) found.push([...path, key])
  return fields.length + parts.size > 0 ? { fields, parts } : undefined
}

/** The index in `items` of each shown object. A schema may have sorted, filtered or normalized them. */
function align(items: readonly unknown[], shown: readonly unknown[]): Map<number, number> {
  const [pairs, free] = [new Map<number, number>(), new Set(items.keys())]
  const pair = (index: number, from: number | undefined) =>
    from !== undefined && free.delete(from) && pairs.set(index, from)
  const open = () => [...shown.keys()].filter((index) => isObject(shown[index]) && !pairs.has(index))
  const isSameLength = items.length === shown.length
  if (isSameLength) for (const index of open()) if (agrees(items[index], shown[index])) pair(index, index)
  for (const index of open())
    for (const from of free) if (agrees(items[from], shown[index]) && pair(index, from)) break
  const rest = [...free].filter((from) => isObject(items[from]))
  if (isSameLength) for (const [at, index] of open().entries()) pair(index, rest[at])
  return pairs
}

/** True if the fields that both have are equal. */
function agrees(a: unknown, b: unknown, depth = 0): boolean {
  if (!isObject(a) || !isObject(b)) return Object.is(a, b)
  if (!(isPlainObject(a) || Array.isArray(a))) return !types.isDate(a) || isDeepStrictEqual(a, b)
  return (
    depth > MATCH_DEPTH_MAX ||
    Object.keys(a).every((key) => b[key] === undefined || agrees(a[key], b[key], depth + 1))
  )
}

function itemsOf(value: unknown): unknown[] | undefined {
  return Array.isArray(value) ? value : types.isSet(value) ? [...value] : undefined
}

function childOf(value: unknown, key: unknown): unknown {
  if (types.isMap(value)) return value.get(key)
  return isObject(value) && Object.hasOwn(value, key as string) ? value[key as string] : undefined
}

function textOf(item: unknown): string {
  try {
    return JSON.stringify(item)
  } catch {
    return inspect(item, { depth: null, maxArrayLength: null, maxStringLength: null })
  }
}
