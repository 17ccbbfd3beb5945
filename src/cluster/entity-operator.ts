/** The types of `cluster.operator.entities(name)`, and the validation of an entity to import. */
import { flag, integer, text } from '../base/options/checks.js'
import { InvalidOptionError } from '../base/options/invalid-option.js'
import { namesOf, Reader } from '../base/options/reader.js'
import { encodeHeaders } from '../messaging/headers.js'
import * as json from '../wire/json.js'
import { WITHOUT_RECEIPTS } from '../wire/previous-release.js'
import type { EntityQuery, EntitySurvey } from './diagnostics/entity-load.js'

/** An entity's saved state, as plain JSON data. It has `state` or `base64`, unless it has only messages or keys. */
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
  /** The pending and parked messages that it has sent, in their order. */
  readonly messages?: readonly StoredMessage[] | undefined
  /** The idempotency keys of the requests that it has handled. */
  readonly keys?: readonly StoredKey[] | undefined
  /** `show` sets it in place of `messages` and `keys`. An import of the line then leaves the stored ones alone. */
  readonly keepsMessages?: boolean | undefined
}

export interface StoredMessage {
  /** The recipient's sharded type, singleton or job. Default: that of the sender. */
  readonly name?: string | undefined
  /** The recipient, if it is an entity. */
  readonly id?: string | undefined
  /** The message's type and value. */
  readonly base64: string
  /** Its idempotency key. The export adds one if the sender has passed none. */
  readonly key: string
  /** When it was sent, in Unix milliseconds. */
  readonly atMs: number
  readonly headers?: Readonly<Record<string, string>> | undefined
  /** What outgoing interceptors have derived from the async context of its handler. */
  readonly contextHeaders?: Readonly<Record<string, string>> | undefined
  /** The names of all headers that it had in that context. */
  readonly headerNames?: readonly string[] | undefined
  readonly isRequest?: boolean | undefined
  /** Why it is parked. */
  readonly error?: string | undefined
}

export interface StoredKey {
  readonly key: string
  /** The time, a digest of the request, and the response. */
  readonly base64: string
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
  /** Yields the entities as they were at one consistent cut, in the order of `list`. No call waits for it. */
  export(options?: EntityScanOptions): AsyncIterable<StoredEntity>
  /**
   * Replaces the states, messages and keys of these ids, and resolves with their number once they are saved. Running
   * entities stop first. Messages and alarms start last. After a failure some may be saved, and the import can be repeated.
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

/** A message that an entity has stored, and that is not known to be handled. */
export interface ListedMessage {
  readonly id: string
  /** The entity that has sent it, or the recipient that has parked it. */
  readonly entity: string
  readonly to: { readonly name: string; readonly id?: string | undefined }
  /** Its handler has thrown, so later messages overtake it. */
  readonly isParked: boolean
  /** The topic of its `message()` type. */
  readonly type?: string | undefined
  /** In Unix milliseconds. */
  readonly storedAtMs: number
  /** Why its last attempt has failed. */
  readonly error?: string | undefined
  /** The size of its payload. One of up to 4 KiB is in `payload`, or in `base64` if it is not text. */
  readonly bytes: number
  readonly payload?: string | undefined
  readonly base64?: string | undefined
}

export interface MessageOperator {
  /** Resolves with one page, by shard and then by age. `after` is the `next` of the previous page. */
  list(
    entity?: string,
    after?: string,
  ): Promise<{ count: number; messages: ListedMessage[]; next?: string | undefined }>
  /** Resolves once the deletion is saved. False if the message was not stored. */
  delete(id: string): Promise<boolean>
}

/** What the `entities` command needs in addition. It is not public. */
export interface CheckingEntityOperator extends EntityOperator {
  readonly messages: MessageOperator
  /** Writes nothing. The findings are sorted, and may be incomplete after the first fault. */
  check(entities: readonly StoredEntity[]): Promise<readonly ImportFinding[]>
  /** False while a member is `WITHOUT_RECEIPTS`. It is known after a `check`. */
  readonly canPost: boolean
  /** Stores the messages of a line. A line with an empty list sets its alarm, or else sends the stored ones. */
  post(entities: readonly StoredEntity[]): Promise<void>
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

/** What the `entities` command and the dashboard need of `cluster.operator` in addition. It is not public. */
export interface NamingOperator {
  /** Rejects like `ownership`. */
  survey(query: EntityQuery): Promise<EntitySurvey>
  storedNames(): Promise<readonly StoredName[]>
  /** Exports all those names as one cut. */
  exportAll(onStale: (id: string) => void): AsyncIterable<StoredEntity & { readonly name: string }>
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
  messages: true,
  keys: true,
  keepsMessages: true,
})
const count = integer(0, Number.MAX_SAFE_INTEGER)
const nameCheck = text(255)
const keyCheck = text(256)
const BASE64 = json.checked<string>(isBase64)
export const STORED_KEYS = json.list(json.object<StoredKey>({ key: json.text, base64: BASE64 }))
const MESSAGES = json.list(
  json.object<StoredMessage>({
    name: json.optional(json.text),
    id: json.optional(json.text),
    base64: BASE64,
    key: json.text,
    atMs: json.finite,
    headers: json.unchecked(),
    contextHeaders: json.unchecked(),
    headerNames: json.optional(json.list(json.text)),
    isRequest: json.optional(json.flag),
    error: json.optional(json.text),
  }),
)

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function checkStoredEntity(given: unknown): StoredEntity {
  const reader = new Reader(given, 'entity.', FIELDS)
  const { messages, keys } = given as StoredEntity
  if (String((given as StoredEntity).id).startsWith('\x01'))
    throw new InvalidOptionError(
      'entity.id',
      '(not shown)',
      `an id that does not begin with \\u0001. Such a line is a message or key that ${WITHOUT_RECEIPTS} has exported; export again with this release, or remove these lines to go without them`,
    )
  reader.required('id', entityIdCheck)
  reader.optional('version', count, undefined)
  reader.optional('alarmAtMs', count, undefined)
  reader.optional('keepsMessages', flag, undefined)
  const { id, state, base64, deletedFields = [], declaredFields, dateFields = [] } = given as StoredEntity
  if ((state === undefined) === (base64 === undefined) && (state !== undefined || !(messages ?? keys)))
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
  if (!json.read(STORED_KEYS, keys ?? []) || !json.read(MESSAGES, messages ?? []))
    throw new InvalidOptionError('entity', id, 'messages and keys as an export has printed them')
  for (const { key } of [...(keys ?? []), ...(messages ?? [])]) keyCheck(key, 'entity.key')
  for (const message of messages ?? []) {
    if (message.name !== undefined) nameCheck(message.name, 'entity.messages.name')
    if (message.id !== undefined) entityIdCheck(message.id, 'entity.messages.id')
    encodeHeaders(message.headers)
    encodeHeaders(message.contextHeaders)
  }
  return given as StoredEntity
}

function isNames(value: unknown): boolean {
  return Array.isArray(value) && value.every((name) => typeof name === 'string')
}

function isBase64(value: unknown): boolean {
  return typeof value === 'string' && Buffer.from(value, 'base64').toString('base64') === value
}
