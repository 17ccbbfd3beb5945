/**
 * Tells a field that a release has added from one that a handler has deleted. Each record has the *digests* of the
 * fields that its writer declared, so a write needs no comparison. A digest is 4 characters of Base64. The first one
 * stands for no field.
 */
import { hashOf } from '../allocation/placement.js'
import { type Path, partAt } from './differences.js'
import { type StoredRecord, TOP_LEVEL_ONLY } from './stored-record.js'
import { type Fields, isObject, isPlainObject } from './values.js'

/** A nested object with more keys declares none. */
const FIELDS_MAX = 256
/** How many digests a record keeps for fields that only other releases declare. */
const CARRIED_MAX = 256
const ALL_LEVELS = digestOf(['', ''])

/** A declared field that a stored state lacks, and that no handler is known to have deleted. */
export interface Gap {
  readonly path: Path
  readonly initial: unknown
  /** `unknown`: the record cannot show whether a handler has deleted it. `replacing`: a retired field may have its value. */
  readonly kind: 'added' | 'unknown' | 'replacing'
  /** True if the stored state has a field that may be its former name. */
  readonly mayBeRenamed: boolean
}

export interface FieldChanges {
  /** The initial state, if there are gaps. */
  readonly initial?: object
  readonly gaps: readonly Gap[]
  /** Stored fields that their writer declared, and that are no longer declared. The top level comes first. */
  readonly retired: readonly Path[]
  /** The digests for the next record. */
  readonly digests: string | undefined
}

function digestOf(path: Path): string {
  const hash = hashOf(JSON.stringify(path))
  const folded = hash ^ (hash >>> 24)
  return Buffer.of(folded >> 16, folded >> 8, folded).toString('base64')
}

/** The digest of each field. */
export function splitDigests(digests = ''): string[] {
  return digests.match(/.{4}/g)?.slice(1) ?? []
}

function keysOf(value: Fields): string[] {
  return Object.keys(value).filter((key) => value[key] !== undefined)
}

/** True if the object exists, and does not have the field. */
export function lacks(value: unknown, path: Path): boolean {
  const holder = partAt(value, path.slice(0, -1))
  return isPlainObject(holder) && !Object.hasOwn(holder, path.at(-1)!)
}

/** The paths of the fields of plain objects, outermost first. */
function pathsIn(value: unknown, path: Path = [], ancestors: readonly unknown[] = []): Path[] {
  const keys = isPlainObject(value) && !ancestors.includes(value) ? keysOf(value) : []
  if (path.length > 0 && keys.length > FIELDS_MAX) return []
  const below = keys.flatMap((key) => pathsIn((value as Fields)[key], [...path, key], [...ancestors, value]))
  return [...keys.map((key) => [...path, key]), ...below]
}

/** The paths of the fields whose value is an object. */
export function objectPathsIn(initial: object): Path[] {
  return pathsIn(initial).filter((path) => isObject(partAt(initial, path)))
}

/** The fields of one initial state. */
export class DeclaredFields {
  readonly digests: string
  readonly #paths: readonly Path[]

  /** If it `isComputed` by a function, all below its top level is data. */
  constructor(
    readonly initial: object,
    private readonly isComputed = false,
  ) {
    this.#paths =
      isComputed && isPlainObject(initial) ? keysOf(initial).map((key) => [key]) : pathsIn(initial)
    this.digests = (isComputed ? TOP_LEVEL_ONLY : ALL_LEVELS) + this.#paths.map(digestOf).join('')
  }

  /** `original` is the state of the record, and `stored` the same after `migrate`. An older version retires no field. */
  compare(stored: unknown, original: unknown, record: StoredRecord, isOlder: boolean): FieldChanges {
    const { declared, deleted } = record
    const known = new Set(splitDigests(declared))
    const isTopLevelOnly = declared?.startsWith(TOP_LEVEL_ONLY) === true
    const isDeleted = (path: Path) =>
      (known.has(digestOf(path)) || (path.length === 1 && deleted?.includes(path[0]!))) &&
      lacks(original, path)
    const undeclared = this.#undeclaredIn(stored)
    const retired = undeclared.filter((path) => !isOlder && known.has(digestOf(path)))
    // A top-level field may have moved to any depth.
    const isBeside = (others: readonly Path[], path: Path) =>
      others.some((other) => other.length === 1 || holderOf(other) === holderOf(path))
    const absent = this.#paths.filter((path) => lacks(stored, path) && !isDeleted(path))
    const gaps = absent.map((path): Gap => {
      const isNoted = path.length === 1 ? (declared ?? deleted) : !isTopLevelOnly && declared
      const kind = isBeside(retired, path) ? 'replacing' : isNoted ? 'added' : 'unknown'
      const mayBeRenamed = kind === 'replacing' || (declared === undefined && isBeside(undeclared, path))
      return { path, initial: partAt(this.initial, path), kind, mayBeRenamed }
    })
    // The next record notes a replacement only once a version has settled it.
    const unsettled = new Set(
      gaps.filter(({ kind }) => kind === 'replacing').map(({ path }) => digestOf(path)),
    )
    if (unsettled.size === 0) for (const path of undeclared) known.delete(digestOf(path))
    const own = splitDigests(this.digests).filter((digest) => !unsettled.has(digest))
    for (const digest of own) known.delete(digest)
    // The digests of nested fields mean nothing to a function.
    const carried = this.isComputed && !isTopLevelOnly ? retired.map(digestOf) : [...known]
    const digests = [this.digests.slice(0, ALL_LEVELS.length), ...own, ...carried.slice(0, CARRIED_MAX)]
    return { initial: this.initial, gaps, retired, digests: digests.join('') }
  }

  /** The other fields of the objects that have declared ones. */
  #undeclaredIn(stored: unknown): Path[] {
    const holders = new Map(this.#paths.map((path) => [holderOf(path), path.slice(0, -1)]))
    return [...holders.values()].flatMap((path) => {
      const holder = partAt(stored, path)
      const paths = isPlainObject(holder) ? keysOf(holder).map((key) => [...path, key]) : []
      return paths.filter((one) => lacks(this.initial, one))
    })
  }
}

function holderOf(path: Path): string {
  return JSON.stringify(path.slice(0, -1))
}
