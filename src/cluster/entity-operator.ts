/** The types of `cluster.operator.entities(name)`, and the validation of an entity to import. */
import { integer, text } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { namesOf, Reader } from '../base/options/reader.js'

/** An entity's saved state, as plain JSON data. It has either `state` or `base64`. */
export interface StoredEntity {
  readonly id: string
  /** The state, if it is stored as compact JSON. */
  readonly state?: unknown
  /** The bytes of a state in any other encoding. */
  readonly base64?: string | undefined
  /** The `version` of the declaration that saved it. */
  readonly version?: number | undefined
  /** When its alarm is due, in Unix milliseconds. */
  readonly alarmAtMs?: number | undefined
  /** The fields of the initial state that a handler has deleted. */
  readonly deletedFields?: readonly string[] | undefined
  /** Digests of the fields that its release declared. They show which absent fields a later release has added. */
  readonly declaredFields?: string | undefined
  /** The paths of the texts in `state` that stand for a `Date`. Each must be an ISO 8601 time with an offset. */
  readonly dateFields?: readonly (readonly string[])[] | undefined
}

export interface EntityScanOptions {
  /** Continues an earlier iteration after this id. */
  readonly after?: string | undefined
}

/**
 * Reads and replaces the saved states of one sharded type, through the owners of its shards. No entity starts.
 * A singleton or job counts as one entity, whose id is its name. An import restarts it, and it cannot be deleted.
 * Methods reject like a request to an entity, or with `ERR_SKEIN_INVALID_OPTION`.
 */
export interface EntityOperator {
  /** Yields each entity that runs or has a saved state, by shard and then by id. */
  list(options?: EntityScanOptions): AsyncIterable<{ readonly id: string; readonly isRunning: boolean }>
  /** Saves a running entity first. Resolves with undefined if the entity has no saved state. */
  show(id: string): Promise<StoredEntity | undefined>
  /** Stops the entity after its queued messages, and deletes its state and alarm. False if it had no saved state. */
  delete(id: string): Promise<boolean>
  /** Yields each state as `show` does, in the order of `list`. This is not an atomic snapshot. */
  export(options?: EntityScanOptions): AsyncIterable<StoredEntity>
  /**
   * Replaces the states of these ids, and resolves with their number once they are saved. Running entities stop
   * first. After a failure some may be saved, and the import can be repeated.
   *
   * It refuses a typed state of the wrong kind, and logs a warning for states that will be migrated. It checks a
   * whole array before it writes, and any other iterable as it goes.
   */
  import(entities: Iterable<StoredEntity> | AsyncIterable<StoredEntity>): Promise<number>
}

/** What a shard's owner reports of an entity that is about to be imported. */
export interface ImportFinding {
  /** The entity's position in the list. */
  readonly index: number
  /** Why it is refused. */
  readonly fault?: string | undefined
  /** The version to which `migrate` will convert it. */
  readonly migratesTo?: number | undefined
}

/** What the `entities` command needs in addition. It is not public. */
export interface CheckingEntityOperator extends EntityOperator {
  /** Writes nothing. The findings are sorted, and may be incomplete after the first fault. */
  check(entities: readonly StoredEntity[]): Promise<readonly ImportFinding[]>
  /** Like `export`, but reads the snapshots, for a name that no member declares. */
  exportStored(options: EntityScanOptions): AsyncIterable<StoredEntity>
  /** Called for each running entity of which `show` or `export` has only the last snapshot. */
  onStale: (id: string) => void
}

/** A sharded type, singleton or job that may have stored state. */
export interface StoredName {
  readonly name: string
  /** False if no available member declares it. */
  readonly isDeclared: boolean
}

/** What the `entities` command needs of `cluster.operator` in addition. It is not public. */
export interface NamingOperator {
  storedNames(): Promise<readonly StoredName[]>
}

export function staleText(id: string): string {
  return `entity ${JSON.stringify(id)} is busy or cannot be serialized, so the output lacks its changes since the last snapshot; see the unitFailed event on its node`
}

/** The length of an entity id in UTF-8. */
const ID_BYTES_MAX = 256
export const entityIdCheck = text(ID_BYTES_MAX)

const FIELDS = namesOf<StoredEntity>({
  id: true,
  state: true,
  base64: true,
  version: true,
  alarmAtMs: true,
  deletedFields: true,
  declaredFields: true,
  dateFields: true,
})
const count = integer(0, Number.MAX_SAFE_INTEGER)

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function checkStoredEntity(given: unknown): StoredEntity {
  const reader = new Reader(given, 'entity.', FIELDS)
  reader.required('id', entityIdCheck)
  reader.optional('version', count, undefined)
  reader.optional('alarmAtMs', count, undefined)
  const { id, state, base64, deletedFields = [], declaredFields, dateFields = [] } = given as StoredEntity
  if ((state === undefined) === (base64 === undefined))
    throw new InvalidOptionError('entity', id, 'either state or base64')
  if (base64 !== undefined && !isBase64(base64))
    throw new InvalidOptionError('entity.base64', '(not shown)', 'Base64 text with padding')
  if (!isNames(deletedFields))
    throw new InvalidOptionError('entity.deletedFields', deletedFields, 'a list of field names')
  if (declaredFields !== undefined && !(isBase64(declaredFields) && /^[^=]+$/.test(declaredFields)))
    throw new InvalidOptionError(
      'entity.declaredFields',
      declaredFields,
      'the text that an export has printed',
    )
  if (!Array.isArray(dateFields) || !dateFields.every(isNames))
    throw new InvalidOptionError(
      'entity.dateFields',
      dateFields,
      'a list of paths, such as [["bids", "0", "at"]]',
    )
  return given as StoredEntity
}

function isNames(value: unknown): boolean {
  return Array.isArray(value) && value.every((name) => typeof name === 'string')
}

function isBase64(value: unknown): boolean {
  return typeof value === 'string' && Buffer.from(value, 'base64').toString('base64') === value
}
