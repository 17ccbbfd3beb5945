/**
 * Tells a field that a release has added from one that a handler has deleted. Each record has the *digests* of the
 * fields that its writer declared, so a write needs no comparison. A digest is 4 characters of Base64. The first one
 * stands for the source text of a `state` function.
 */
import { hashOf } from '../allocation/placement.js'
import type { Path } from './differences.js'
import type { StoredRecord } from './stored-record.js'
import { type Fields, isObject, isPlainObject } from './values.js'

const DIGEST_LENGTH = 4
/** A nested object with more keys is a dictionary. */
const FIELDS_MAX = 256
/** How many digests a record keeps for deleted fields that only other releases declare. */
const CARRIED_MAX = 256
/** A key such as a number, a date, a UUID or an address, which names an entry of a dictionary. */
const ENTRY_KEY = /^\d|@|^(?=.*\d).*\W|\d\D+\d+\D+\d/
/** A field whose object begins with a computed key, as in `days: { [today()]: 0 }`. A capitalized name is a constant. */
const COMPUTED_KEY = /(?<![\w$])([\w$]+):\s*\{\s*\[(?![A-Z][\w.]*\])/g

/** A declared field that a stored state lacks, and that no handler is known to have deleted. */
export interface Gap {
  readonly path: Path
  readonly initial: unknown
  /** False if the record cannot show whether a handler has deleted it. */
  readonly isAdded: boolean
  /** The other fields of its object. */
  readonly siblings: { readonly declared: number; readonly undeclared: Fields }
}

export interface FieldChanges {
  readonly gaps: readonly Gap[]
  /** Stored fields that their writer declared, and that are no longer declared. */
  readonly retired: readonly Path[]
  /** The digests for the next record. */
  readonly digests: string | undefined
}

function digestOf(path: Path): string {
  const hash = hashOf(JSON.stringify(path))
  const folded = hash ^ (hash >>> 24)
  return Buffer.of(folded >> 16, folded >> 8, folded).toString('base64')
}

export function splitDigests(digests: string): string[] {
  return digests.match(new RegExp(`.{${DIGEST_LENGTH}}`, 'g')) ?? []
}

export function sourceDigestOf(source = ''): string {
  return digestOf(['', source])
}

function hasComputedKey(source: string, field: string): boolean {
  return source.includes('[') && [...source.matchAll(COMPUTED_KEY)].some(([, name]) => name === field)
}

function keysOf(value: Fields): string[] {
  return Object.keys(value).filter((key) => value[key] !== undefined)
}

export function fieldAt(value: unknown, path: Path): unknown {
  let part = value
  for (const key of path) part = isPlainObject(part) && Object.hasOwn(part, key) ? part[key] : undefined
  return part
}

/** True if the object exists, and does not have the field. */
export function lacks(value: unknown, path: Path): boolean {
  const holder = fieldAt(value, path.slice(0, -1))
  return isPlainObject(holder) && !Object.hasOwn(holder, path.at(-1)!)
}

/** The fields of one initial state. */
export class DeclaredFields {
  readonly digests: string
  /** The declared objects, with their declared keys. */
  readonly #objects: { readonly path: Path; readonly initial: Fields; readonly keys: string[] }[] = []

  /** `source` is the text of the function that has returned `initial`. If it `isAsync`, it may have read a database. */
  constructor(
    readonly initial: object,
    private readonly source?: string,
    private readonly isAsync = false,
  ) {
    this.#add(initial, [], [])
    const paths = this.#objects.flatMap(({ path, keys }) => keys.map((key) => [...path, key]))
    this.digests = [sourceDigestOf(source), ...paths.map(digestOf)].join('')
  }

  #add(initial: unknown, path: Path, ancestors: readonly unknown[]): void {
    if (!isPlainObject(initial) || ancestors.includes(initial)) return
    const { source } = this
    const isComputed = source !== undefined && path.length > 0 && hasComputedKey(source, path.at(-1)!)
    const isEntry = (key: string) => ENTRY_KEY.test(key) || (isComputed && !source.includes(key))
    const keys = keysOf(initial).filter((key) => source === undefined || !isEntry(key))
    if (path.length > 0 && (keys.length === 0 || keys.length > FIELDS_MAX)) return
    this.#objects.push({ path, initial, keys })
    for (const key of keys) this.#add(initial[key], [...path, key], [...ancestors, initial])
  }

  /** The declared fields whose value is an object, outermost first. */
  get objectPaths(): Path[] {
    return this.#objects.flatMap(({ path, initial, keys }) =>
      keys.filter((key) => isObject(initial[key])).map((key) => [...path, key]),
    )
  }

  /** `original` is the state of the record, and `stored` the same after `migrate`. */
  compare(stored: unknown, original: unknown, { declared, deleted }: StoredRecord): FieldChanges {
    const known = new Set(splitDigests(declared ?? '').slice(1))
    const [gaps, retired]: [Gap[], Path[]] = [[], []]
    const isDeleted = (path: Path) =>
      (known.has(digestOf(path)) || (path.length === 1 && deleted?.includes(path[0]!))) &&
      lacks(original, path)
    for (const { path, initial, keys } of this.#objects) {
      const holder = fieldAt(stored, path)
      if (!isPlainObject(holder)) continue
      const others = keysOf(holder).filter((key) => fieldAt(initial, [key]) === undefined)
      const former = others.filter((key) => known.delete(digestOf([...path, key])))
      const absent = keys.filter((key) => !Object.hasOwn(holder, key) && !isDeleted([...path, key]))
      if (this.#isOtherBranch(former, declared)) continue
      if (path.length > 0 && this.#isDictionary(absent, former, declared !== undefined)) continue
      const isAdded = declared !== undefined || (path.length === 0 && deleted !== undefined)
      const siblings = {
        declared: keys.filter((key) => Object.hasOwn(holder, key)).length,
        undeclared: Object.fromEntries(others.map((key) => [key, holder[key]])),
      }
      for (const key of absent) gaps.push({ path: [...path, key], initial: initial[key], isAdded, siblings })
      for (const key of former) if (!ENTRY_KEY.test(key)) retired.push([...path, key])
    }
    for (const digest of splitDigests(this.digests)) known.delete(digest)
    return { gaps, retired, digests: this.digests + [...known].slice(0, CARRIED_MAX).join('') }
  }

  /** True if the same function has returned other fields before, which its text still names. */
  #isOtherBranch(former: readonly string[], declared: string | undefined): boolean {
    const { source } = this
    if (source === undefined || former.length === 0) return false
    const words = new Set(source.match(/[\w$]+/g))
    return declared!.startsWith(sourceDigestOf(source)) && former.every((key) => words.has(key))
  }

  /** True if the keys of a nested object are data, which can differ between two starts of the same release. */
  #isDictionary(absent: readonly string[], former: readonly string[], isTracked: boolean): boolean {
    const { source } = this
    if (former.some((key) => ENTRY_KEY.test(key))) return true
    if (source === undefined || !this.isAsync || (isTracked && former.length === 0)) return false
    return !absent.some((key) => source.includes(key))
  }
}
