/** One declaration of a typed state. It creates initial states, and converts stored ones to the current shape. */
import { callable, flag, integer, oneOf } from '../../../base/options/checks.js'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { Reader } from '../../../base/options/reader.js'
import type { Logger } from '../../../base/options/types.js'
import type { EventOf } from '../../../cluster/events/events.js'
import { isThenable } from '../../../messaging/bytes.js'
import { textOf } from '../../../messaging/failures.js'
import { UNIT_LIMITS } from '../limits.js'
import {
  DeclaredFields,
  type FieldChanges,
  type Gap,
  lacks,
  objectPathsIn,
  splitDigests,
} from './declared-fields.js'
import { type Path, partAt } from './differences.js'
import { compareLoaded } from './losses.js'
import { OmittedFields, omittedBetween } from './omitted-fields.js'
import type { StateOptions } from './options.js'
import { claimInstances, freeze, isForeign, lend } from './shared-objects.js'
import { invalidState, StateFormat } from './state-format.js'
import { loadRefusal, StateUpgrade, UNCHANGED } from './state-upgrade.js'
import type { StoredRecord } from './stored-record.js'
import { copyOf, type Fields, isCopied, isObject, isPlainObject, isPlainTree, objectsIn } from './values.js'

const INITIAL_IS_FROZEN =
  'the declared initial state is frozen. Modify a copy, such as structuredClone(initial)'

type Mismatch = EventOf<'stateMismatch'>

export interface LoadedState {
  readonly value: object
  /** The `declared` of its next record. */
  readonly declared: string | undefined
  /** Defined if the schema has omitted stored fields. */
  readonly omitted?: OmittedFields | undefined
  /** It has defaults of the schema, or fields that a function has added. It must be stored before a handler sees it. */
  readonly isVolatile?: boolean
  /** It has initial values, and storing them would not raise the version. */
  readonly isFilledIn?: boolean
}

export class StateType {
  readonly format: StateFormat
  readonly version: number
  readonly autoSave: boolean
  readonly undoOnError: boolean
  /** The initial state, if it is a constant that satisfies `isPlainTree`. */
  readonly template: Fields | undefined
  readonly #initial: DeclaredFields | StateFunction
  /** The top-level fields of an initial state object. */
  readonly #fields: readonly string[] | undefined
  readonly #migrate: StateOptions<object>['migrate']
  readonly #warned = new Set<string>()
  #objectPaths: readonly Path[] | undefined

  constructor(
    name: string,
    options: StateOptions<object>,
    reader: Reader,
    private readonly publish: (event: Mismatch) => void,
    logger: Logger,
  ) {
    const { state, schema, migrate } = options
    this.#initial =
      typeof state === 'function'
        ? new StateFunction(state as (id: string) => unknown, logger)
        : new DeclaredFields(copyOf(checkState(state)))
    this.template = isPlainTree(this.initial) ? (this.initial as Fields | undefined) : undefined
    this.#fields = isPlainObject(state) ? Object.keys(state).filter((key) => has(state, key)) : undefined
    this.format = new StateFormat(
      name,
      schema,
      reader.optional('encoding', oneOf(['json', 'structured']), 'json'),
    )
    this.version = reader.optional('version', integer(0, Number.MAX_SAFE_INTEGER), 0)
    this.autoSave = reader.optional('autoSave', flag, true)
    this.undoOnError = reader.optional('undoOnError', flag, this.autoSave)
    reader.optional('migrate', callable(), undefined)
    if (migrate !== undefined && this.version === 0)
      throw new InvalidOptionError(
        'version',
        undefined,
        'at least 1, because migrate converts lower versions',
      )
    this.#migrate = migrate
    if (!this.isComputed) freeze(state, INITIAL_IS_FROZEN)
  }

  /** True if the initial state may differ next time, so that it must be stored. */
  get isComputed(): boolean {
    return this.#initial instanceof StateFunction
  }

  async create(id: string, owner: string): Promise<LoadedState> {
    const isComputed = this.#initial instanceof StateFunction
    const { initial, digests } = isComputed ? await this.#initial.call(id) : (this.#initial as DeclaredFields)
    if (isComputed) claimInstances(initial, `the state function of ${owner}`)
    const value = isComputed ? initial : this.template ? copyOf(initial) : structuredClone(initial)
    return { value, declared: this.#keepsMetadata ? digests : undefined, isFilledIn: true }
  }

  /** The declared initial state. Undefined if a function computes it. */
  get initial(): object | undefined {
    return this.#initial instanceof StateFunction ? undefined : this.#initial.initial
  }

  get #keepsMetadata(): boolean {
    return this.format.allowsTrailer || this.version > 0
  }

  /** For a message without a capture. It checks only the declared fields, so its cost does not follow the data. */
  copyForeignFields(value: object): void {
    const initial = this.#initial
    this.#objectPaths ??=
      initial instanceof StateFunction ? initial.objectPaths : objectPathsIn(initial.initial)
    for (const path of this.#objectPaths ?? []) {
      const field = partAt(value, path)
      if (isObject(field) && isForeign(field))
        Reflect.set(partAt(value, path.slice(0, -1)) as object, path.at(-1)!, copyOf(field))
    }
  }

  /** True if `migrate` runs when a state of this version loads. */
  migrates(version: number): boolean {
    return this.#migrate !== undefined && version < this.version
  }

  /** Rejects with `ERR_SKEIN_INVALID_STATE`. */
  async load(record: StoredRecord, id: string, owner: string): Promise<LoadedState> {
    const { format } = this
    if (record.version > this.version)
      throw invalidState(
        `the stored state of ${owner} has version ${record.version}, but this node declares version ${this.version}. ${UNCHANGED} a node with that version or a later one runs it`,
      )
    const refuse = loadRefusal(owner)
    const decode = () => format.decode(record.body, refuse)
    const [isOlder, migrates] = [record.version < this.version, this.migrates(record.version)]
    const stored = migrates ? await this.#migrated(decode(), record.version, owner) : decode()
    const changes = await this.#changesOf(stored, migrates ? decode() : stored, record, id, owner)
    const upgrade = new StateUpgrade(format, owner, record.version, stored, changes)
    const first = format.hasShape ? copyOf(await upgrade.validated()) : stored
    if (!isObject(first)) throw refuse([{ message: 'it is not an object', path: [] }])
    // Only the top level of a constant is certain to be no data.
    const isRedeclared = !this.isComputed && changes.retired[0]?.length === 1
    const renameError = isRedeclared ? upgrade.renameError(first) : undefined
    if (renameError !== undefined) throw renameError
    const { defaults, hidden } = this.#effectsOfShape(upgrade.input, first, record, owner)
    const value = defaults.length > 0 ? await this.#recreated(first, owner) : first
    const gaps = changes.gaps.filter(({ path }) => lacks(stored, path))
    await upgrade.fillGaps(value, this.isComputed ? copyOf : structuredClone)
    const migrated = migrates ? { content: stored, version: this.version } : undefined
    const omitted = hidden.length > 0 ? new OmittedFields(format, owner, migrated) : undefined
    const declared = this.#keepsMetadata ? changes.digests : undefined
    // A read must not raise the version.
    if (isOlder) return { value, declared, omitted }
    const isDoubtful = (gap: Gap) => gap.mayBeRenamed || (gap.kind === 'unknown' && lacks(value, gap.path))
    const doubtful = gaps.filter(isDoubtful).map(({ path }) => path)
    // A default beside an omitted field may be its new name.
    this.#warnOfMissing(owner, omitted ? [...doubtful, ...defaults.slice(0, 1)] : doubtful)
    const isFilledIn = gaps.some(({ path }) => !lacks(value, path))
    const isVolatile = defaults.length > 0 || (isFilledIn && this.isComputed)
    return { value, declared, omitted, isVolatile, isFilledIn }
  }

  /** The fields that the schema or codec has added, and those that it has omitted. */
  #effectsOfShape(input: unknown, loaded: object, record: StoredRecord, owner: string) {
    const { format } = this
    const migrates = this.migrates(record.version)
    // `migrate` gets the result of a codec, so it has dropped what the codec omits.
    const isComparable = format.hasSchema || (format.hasShape && format.allowsTrailer && !migrates)
    const body = isComparable ? format.encode(loaded, owner) : undefined
    if (body === undefined || (!migrates && Buffer.compare(body, record.body) === 0))
      return { defaults: [], hidden: [] }
    const [full, visible] = [format.hasSchema ? input : format.parse(record.body), format.parse(body)]
    return { defaults: omittedBetween(visible, full), hidden: omittedBetween(full, visible) }
  }

  async #changesOf(
    stored: unknown,
    original: unknown,
    record: StoredRecord,
    id: string,
    owner: string,
  ): Promise<FieldChanges> {
    const initial = this.#initial
    const isTrackable = isPlainObject(stored) && (this.#keepsMetadata || record.deleted !== undefined)
    const fields =
      initial instanceof StateFunction
        ? isTrackable && (await initial.callAgain(id, owner, record.declared))
        : initial
    if (!fields || (fields.digests === record.declared && stored === original))
      return { gaps: [], retired: [], digests: record.declared }
    return fields.compare(stored, original, record, record.version < this.version)
  }

  /** A default may be a shared instance of a class. If the schema cannot copy it, the next write is refused. */
  async #recreated(value: Fields, owner: string): Promise<Fields> {
    if ([...objectsIn(value)].every(isCopied)) return value
    try {
      const copy = await this.format.restore(this.format.encode(value, owner), false, owner)
      return compareLoaded(value, copy).losses.length === 0 ? (copy as Fields) : value
    } catch {
      return value
    }
  }

  /** The `deleted` of a new record. `earlier` may name fields that only another deployment declares. */
  deletedIn(value: object, earlier: readonly string[] | undefined): readonly string[] | undefined {
    if (!this.#keepsMetadata) return undefined
    const known = this.#fields && earlier?.length ? [...new Set([...earlier, ...this.#fields])] : this.#fields
    return known?.filter((key) => !has(value, key))
  }

  /** Emits `stateMismatch` for the fields that it has not named before. */
  #warnOfMissing(unit: string, paths: readonly Path[]): void {
    const warned = this.#warned
    const isNew = (field: string) =>
      !warned.has(field) && warned.size < UNIT_LIMITS.mismatchesMax && warned.add(field)
    const fields = paths.map((path) => path.join('.')).filter(isNew)
    if (fields.length > 0) this.publish({ type: 'stateMismatch', unit, reason: 'missing', fields })
  }

  async #migrated(stored: unknown, from: number, owner: string): Promise<unknown> {
    const migrate = this.#migrate!
    try {
      const migrated = await migrate(stored, from)
      if (!isObject(migrated)) throw new TypeError('it must return the new state')
      claimInstances(migrated, 'it')
      return copyOf(migrated)
    } catch (error) {
      const what = `migrate failed for the stored state of ${owner}, from version ${from} to ${this.version}`
      throw invalidState(`${what}: ${textOf(error)}. ${UNCHANGED} migrate succeeds`, error)
    }
  }
}

function has(value: object, key: string): boolean {
  return Object.hasOwn(value, key) && (value as Fields)[key] !== undefined
}

/**
 * Calls a `state` function. The instance gets a copy of the result, and no change flows in either direction: the
 * result may be a constant, through which one entity's data would reach another.
 */
class StateFunction {
  /** Those of the first result. */
  objectPaths: readonly Path[] | undefined
  /** The digests that all results have had. */
  #common: readonly string[] | undefined

  constructor(
    private readonly compute: (id: string) => unknown,
    private readonly logger: Logger,
  ) {}

  async call(id: string): Promise<DeclaredFields> {
    const { compute } = this
    const returned = compute(id)
    // Safety: a function may reuse its result, so a synchronous one is copied before any other call.
    const result = checkState(isThenable(returned) ? await returned : returned)
    const fields = new DeclaredFields(copyOf(result), true)
    lend(result)
    this.objectPaths ??= objectPathsIn(result)
    const digests = new Set(splitDigests(fields.digests))
    this.#common = (this.#common ?? [...digests]).filter((digest) => digests.has(digest))
    return fields
  }

  /** Calls the function for a stored state, unless the `declared` digests of its record cover every known field. */
  async callAgain(
    id: string,
    owner: string,
    declared: string | undefined,
  ): Promise<DeclaredFields | undefined> {
    const known = new Set(splitDigests(declared))
    const isComplete = declared === undefined ? undefined : this.#common?.every((digest) => known.has(digest))
    if (isComplete) return undefined
    return this.call(id).catch((err) => {
      const what = `the stored state of ${owner} lacks a field of the state function's result, and that function has failed`
      if (isComplete === false)
        throw invalidState(`${what}: ${textOf(err)}. ${UNCHANGED} it returns a value for this id`, err)
      // Nothing shows that a field is missing, so the stored state must not depend on this call.
      this.logger.warn(
        { unit: owner, err },
        `the state function has failed, so ${owner} loads as it was stored`,
      )
      return undefined
    })
  }
}

function checkState(state: unknown): Fields {
  if (isObject(state)) return state
  throw new InvalidOptionError('state', state, 'an object that handlers modify, such as { count: 0 }')
}
