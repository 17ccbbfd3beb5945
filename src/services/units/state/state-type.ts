/** One declaration of a typed state. It creates initial states, and converts stored ones to the current shape. */
import type { EventOf } from '../../../cluster/events/events.js'
import type { Refuse } from '../../../messaging/codecs/shape.js'
import { textOf } from '../../../messaging/failures.js'
import { callable, flag, integer, oneOf } from '../../../options/checks.js'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import type { Reader } from '../../../options/reader.js'
import type { Logger } from '../../../options/types.js'
import { UNIT_LIMITS } from '../limits.js'
import { lossesBetween } from './losses.js'
import type { StateOptions } from './options.js'
import { invalidState, refusal, StateFormat } from './state-format.js'
import { checkState, StateFunction } from './state-function.js'
import type { StoredRecord } from './stored-record.js'
import { copyOf, type Fields, isObject, isPlainObject, isPlainTree, shareObjects } from './values.js'

type Mismatch = EventOf<'stateMismatch'>

export interface LoadedState {
  readonly value: object
  /** Stored fields that the schema has omitted. The next write drops them. */
  readonly omitted?: readonly string[] | undefined
  /** The schema has omitted fields and added none, so a save has nothing to store. */
  readonly isSubset?: boolean
  /** The next load would differ, as with a random default. It must be stored before a handler sees it. */
  readonly isVolatile?: boolean
  /** It has initial values or defaults, and storing them would neither drop a field nor raise the version. */
  readonly isFilledIn?: boolean
}

const UNCHANGED = 'The snapshot is unchanged, and messages fail until'
const NOT_LOADED = `${UNCHANGED} you deploy a schema that accepts it, or a version whose migrate converts it`

export class StateType {
  readonly format: StateFormat
  readonly version: number
  readonly autoSave: boolean
  readonly undoOnError: boolean
  /** The initial state, if it is a constant that satisfies `isPlainTree`. */
  readonly template: Fields | undefined
  readonly #initial: Fields | StateFunction
  /** The top-level fields of an initial state object. A function is never called for a stored state. */
  readonly #fields: readonly string[] | undefined
  readonly #migrate: StateOptions<object>['migrate']
  readonly #publish: (event: Mismatch) => void
  readonly #warned = new Set<string>()

  constructor(
    name: string,
    { state, schema, migrate }: StateOptions<object>,
    reader: Reader,
    publish: (event: Mismatch) => void,
    logger: Logger,
  ) {
    this.#initial =
      typeof state === 'function'
        ? new StateFunction(name, state as (id: string) => unknown, logger)
        : copyOf(checkState(state))
    this.template = isPlainTree(this.#initial) ? (this.#initial as Fields) : undefined
    this.#fields = isPlainObject(state) ? Object.keys(state).filter((key) => has(state, key)) : undefined
    this.format = new StateFormat(
      name,
      schema,
      reader.optional('encoding', oneOf(['json', 'structured']), 'json'),
    )
    this.version = reader.optional('version', integer(0, Number.MAX_SAFE_INTEGER), 0)
    this.autoSave = reader.optional('autoSave', flag, true)
    this.undoOnError = reader.optional('undoOnError', flag, false)
    reader.optional('migrate', callable(), undefined)
    if (migrate !== undefined && this.version === 0)
      throw new InvalidOptionError(
        'version',
        undefined,
        'at least 1, because migrate converts lower versions',
      )
    this.#migrate = migrate
    this.#publish = publish
  }

  /** True if the initial state may differ next time, so that it must be stored. */
  get isComputed(): boolean {
    return this.#initial instanceof StateFunction
  }

  async create(id: string): Promise<LoadedState> {
    if (this.template !== undefined) return { value: copyOf(this.template), isFilledIn: true }
    const initial = this.#initial
    if (initial instanceof StateFunction) return { value: await initial.call(id), isFilledIn: true }
    return { value: structuredClone(initial), isFilledIn: true }
  }

  /** The declared initial state. Undefined if a function computes it. */
  get initial(): object | undefined {
    return this.isComputed ? undefined : this.#initial
  }

  /** True if `migrate` runs when a state of this version loads. */
  migrates(version: number): boolean {
    return this.#migrate !== undefined && version < this.version
  }

  /** Rejects with `ERR_SKEIN_INVALID_STATE`. */
  async load(record: StoredRecord, owner: string): Promise<LoadedState> {
    const { format } = this
    if (record.version > this.version)
      throw invalidState(
        `the stored state of ${owner} has version ${record.version}, but this node declares version ${this.version}. ${UNCHANGED} a node with that version or a later one runs it`,
      )
    const refuse = refusal(`the stored state of ${owner}`, NOT_LOADED)
    const decoded = format.decode(record.body, refuse)
    const isOlder = record.version < this.version
    const stored = isOlder ? await this.#migrated(decoded, record.version, owner) : decoded
    const validated = () => this.#validated(stored, record, refuse, owner)
    const first = format.hasShape ? copyOf(await validated()) : stored
    if (!isObject(first)) throw refuse([{ message: 'it is not an object', path: [] }])
    let [value, isVolatile] = [first, false]
    const body = format.hasSchema ? format.encode(first, owner) : record.body
    const isConverted = Buffer.compare(body, record.body) !== 0
    if (isConverted) {
      // Defaults may have applied. A second result shows whether they vary, or are shared instances of a class.
      const second = (await validated()) as object
      isVolatile = Buffer.compare(body, format.encode(second, owner)) !== 0
      if (shareObjects(first, second)) value = await this.#recreated(first, body, owner)
    }
    const missing = this.#missingIn(value, record)
    if (record.deleted === undefined) this.warn(owner, 'missing', missing)
    else for (const key of missing) value[key] = structuredClone((this.#initial as Fields)[key])
    // A read must neither raise the version nor drop a field.
    if (isOlder) return { value }
    const omitted = droppedBetween(stored, value)
    const mayHaveDefaults = isConverted || omitted.length > 0
    const added = mayHaveDefaults ? droppedBetween(value, stored).filter((key) => !missing.includes(key)) : []
    if (omitted.length > 0) return { value, omitted, isSubset: added.length === 0 }
    return { value, isVolatile, isFilledIn: added.length > 0 || missing.some((key) => has(value, key)) }
  }

  /** Only the schema can copy an instance of a class. If it cannot, the next write is refused. */
  async #recreated(value: Fields, body: Uint8Array, owner: string): Promise<Fields> {
    try {
      const copy = await this.format.restore(body, false, owner)
      return lossesBetween(value, copy).length === 0 ? (copy as Fields) : value
    } catch {
      return value
    }
  }

  /** The `deleted` of a new record. `earlier` may name fields that only another deployment declares. */
  deletedIn(value: object, earlier: readonly string[] | undefined): readonly string[] | undefined {
    if (!this.format.allowsTrailer && this.version === 0) return undefined
    const known = this.#fields && earlier?.length ? [...new Set([...earlier, ...this.#fields])] : this.#fields
    return known?.filter((key) => !has(value, key))
  }

  /** Emits `stateMismatch` for the fields that it has not named before. */
  warn(unit: string, reason: Mismatch['reason'], found: readonly string[]): void {
    const fields = found.filter((field) => {
      const key = `${reason} ${field.replace(/\.\d+/g, '')}`
      if (this.#warned.has(key) || this.#warned.size >= UNIT_LIMITS.mismatchesMax) return false
      this.#warned.add(key)
      return true
    })
    if (fields.length > 0) this.#publish({ type: 'stateMismatch', unit, reason, fields })
  }

  async #migrated(stored: unknown, from: number, owner: string): Promise<unknown> {
    const migrate = this.#migrate
    if (migrate === undefined) return stored
    try {
      const migrated = await migrate(stored, from)
      if (isObject(migrated)) return copyOf(migrated)
      throw new TypeError('it must return the new state')
    } catch (error) {
      const what = `migrate failed for the stored state of ${owner}, from version ${from} to ${this.version}`
      throw invalidState(`${what}: ${textOf(error)}. ${UNCHANGED} migrate succeeds`, error)
    }
  }

  /**
   * The schema sees the stored state first, so that its defaults and conversions take precedence. It gets the
   * initial value of an added field only if it fails without it.
   */
  async #validated(stored: unknown, record: StoredRecord, refuse: Refuse, owner: string): Promise<unknown> {
    const { format } = this
    let named: unknown[] = []
    try {
      // Some schemas modify their input.
      return await format.validate(copyOf(stored), (issues, cause) => {
        named = issues.map(({ path }) => path[0])
        return refuse(issues, cause)
      })
    } catch (error) {
      const missing = record.deleted === undefined ? [] : this.#missingIn(stored, record)
      if (missing.length === 0) throw error
      const required = missing.filter((key) => named.includes(key))
      const initial = format.decode(format.encode(this.#initial, owner), refuse) as Fields
      const added = (required.length > 0 ? required : missing).map((key) => [key, initial[key] ?? null])
      return this.#validated({ ...(stored as Fields), ...Object.fromEntries(added) }, record, refuse, owner)
    }
  }

  #missingIn(value: unknown, { deleted }: StoredRecord): readonly string[] {
    if (this.#fields === undefined || !isPlainObject(value)) return []
    return this.#fields.filter((key) => !Object.hasOwn(value, key) && !deleted?.includes(key))
  }
}

function droppedBetween(before: unknown, after: unknown): string[] {
  return lossesBetween(before, after).flatMap(({ path, value }) =>
    value === undefined ? path.join('.') : [],
  )
}

function has(value: object, key: string): boolean {
  return Object.hasOwn(value, key) && (value as Fields)[key] !== undefined
}
