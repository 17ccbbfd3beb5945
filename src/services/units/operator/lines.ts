/** Converts between the entries of a table and the lines of an export, without loss (E15). */
import { createHash } from 'node:crypto'
import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { StoredEntity, StoredKey, StoredMessage } from '../../../cluster/entity-operator.js'
import { textOf } from '../../../messaging/failures.js'
import * as json from '../../../wire/json.js'
import { type Sliced, visitAll } from '../../snapshots/changes/slices.js'
import { type Entry, isOwn } from '../../snapshots/format/entity-table.js'
import { SNAPSHOT_LIMITS } from '../../snapshots/limits.js'
import { unitLabel } from '../delivery/call-labels.js'
import { namesIn, readOutgoing } from '../exactly-once/entries.js'
import {
  convertAt,
  dateFromIso,
  dateMarksOf,
  datePathsIn,
  isPlainDate,
  reviveDates,
} from '../state/json-dates.js'
import { lostInJson } from '../state/losses.js'
import { readRecord, writeRecord } from '../state/stored-record.js'
import { copyOf } from '../state/values.js'
import { base64Of } from './commands.js'

type NumberedMessage = ReturnType<typeof readOutgoing> & { readonly number: string }

/** The entries that belong to one entity. */
interface Draft {
  readonly id: string
  record?: Uint8Array
  readonly outgoing: NumberedMessage[]
  readonly keys: StoredKey[]
}

/** Returns them by id. */
export function* draftsOf(entries: Iterable<Entry>): Sliced<Draft[]> {
  const drafts = new Map<string, Draft>()
  const draftOf = (id: string) => drafts.get(id) ?? drafts.set(id, { id, outgoing: [], keys: [] }).get(id)!
  yield* visitAll(entries, SNAPSHOT_LIMITS.sliceEntries, ({ id, state }) => {
    if (state === undefined) return
    const [key, outgoing] = [namesIn(id, 'key'), namesIn(id, 'outgoing')]
    const message = outgoing && { ...readOutgoing(state), number: outgoing[0] }
    if (message !== undefined) draftOf(message.head.sender).outgoing.push(message)
    else if (key !== undefined) draftOf(key[0]).keys.push({ key: key[1], base64: base64Of(state) })
    else if (!isOwn(id)) draftOf(id).record = state
  })
  return [...drafts.keys()].sort().map((id) => drafts.get(id)!)
}

/** Returns undefined if the line would be empty. */
export function lineOf(
  name: string,
  unit: string,
  { id, record, outgoing, keys }: Draft,
): StoredEntity | undefined {
  if (record === undefined && outgoing.length + keys.length === 0) return undefined
  const inOrder = outgoing.sort((a, b) => (a.number < b.number ? -1 : 1))
  return {
    ...(record === undefined ? { id } : entityOf(id, record)),
    ...(outgoing.length > 0 && { messages: inOrder.map((message) => messageOf(name, unit, message)) }),
    ...(keys.length > 0 && { keys }),
  }
}

function messageOf(name: string, unit: string, { head, bytes, number }: NumberedMessage): StoredMessage {
  const { sender, unit: toUnit, entity, key: ownKey, ...rest } = head
  const to = entity === undefined ? toUnit : unitLabel(toUnit)
  const key = ownKey ?? createHash('sha256').update(`${unit} ${number} ${head.atMs}`).digest('base64url')
  const all = { name: to === name ? undefined : to, id: entity, ...rest }
  const given = Object.entries(all).filter(([, value]) => value !== undefined)
  return { ...Object.fromEntries(given), base64: base64Of(bytes), key, atMs: head.atMs }
}

export function entityOf(id: string, record: Uint8Array): StoredEntity {
  const { body, version, alarmAtMs, deleted, declared } = readRecord(record)
  const dated = reviveDates(json.parse(body), body)
  const marks = dateMarksOf(dated)
  const state = marks === '' ? dated : json.parse(body)
  // Parsing changes some JSON of hand-written snapshots, such as 64-bit integers.
  const isExact = state !== undefined && Buffer.from(JSON.stringify(dated) + marks).equals(body)
  return {
    id,
    ...(isExact ? { state } : { base64: base64Of(body) }),
    ...(version > 0 && { version }),
    ...(alarmAtMs !== undefined && { alarmAtMs }),
    ...(deleted !== undefined && { deletedFields: deleted }),
    ...(declared !== undefined && { declaredFields: declared }),
    ...(isExact && marks !== '' && { dateFields: datePathsIn(dated) }),
  }
}

/** Throws `ERR_SKEIN_INVALID_OPTION`. */
export function recordOf({
  id,
  state,
  base64,
  version = 0,
  alarmAtMs,
  deletedFields,
  declaredFields,
  dateFields,
}: StoredEntity): Uint8Array | undefined {
  if (state === undefined && base64 === undefined) return undefined
  const body = base64 === undefined ? encode(id, state, dateFields) : Buffer.from(base64, 'base64')
  return writeRecord({ body, version, alarmAtMs, deleted: deletedFields, declared: declaredFields })
}

function encode(id: string, given: unknown, dateFields: StoredEntity['dateFields']): Uint8Array {
  const state = dateFields === undefined ? given : copyOf(given)
  for (const path of dateFields ?? [])
    if (convertAt(state, [path], (value) => (isPlainDate(value) ? value : dateFromIso(value))) === 0)
      throw new InvalidOptionError(
        'entity',
        id,
        `a time with an offset, such as 2030-01-02T03:04:05Z, in ${['state', ...path].join('.')}, or dateFields without that path`,
      )
  let fault: string
  try {
    const bytes = Buffer.from(JSON.stringify(state) + dateMarksOf(state))
    const loss = lostInJson(state)
    if (loss === undefined) return bytes
    fault = `it would change ${['state', ...loss.path].join('.')}`
  } catch (error) {
    fault = textOf(error)
  }
  throw new InvalidOptionError('entity', id, `a state that JSON preserves (${fault})`)
}
