/** Converts between an entity's stored record and its exported form, without loss. */

import { InvalidOptionError } from '../../../base/options/invalid-option.js'
import type { StoredEntity } from '../../../cluster/entity-operator.js'
import { textOf } from '../../../messaging/failures.js'
import * as json from '../../../wire/json.js'
import { convertAt, dateFrom, dateMarksOf, datePathsIn, reviveDates } from '../state/json-dates.js'
import { lostInJson } from '../state/losses.js'
import { readRecord, writeRecord } from '../state/stored-record.js'
import { copyOf } from '../state/values.js'
import { base64Of } from './commands.js'
import { OPERATOR_LIMITS } from './limits.js'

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
}: StoredEntity): Uint8Array {
  const body = base64 === undefined ? encode(id, state, dateFields) : Buffer.from(base64, 'base64')
  if (body.length > OPERATOR_LIMITS.stateBytesMax)
    throw new InvalidOptionError('entity', id, `a state of at most ${OPERATOR_LIMITS.stateBytesMax} bytes`)
  return writeRecord({ body, version, alarmAtMs, deleted: deletedFields, declared: declaredFields })
}

function encode(id: string, given: unknown, dateFields: StoredEntity['dateFields']): Uint8Array {
  let fault: string
  try {
    const state = dateFields === undefined ? given : copyOf(given)
    convertAt(state, dateFields ?? [], dateFrom)
    const bytes = Buffer.from(JSON.stringify(state) + dateMarksOf(state))
    const loss = lostInJson(state)
    if (loss === undefined) return bytes
    fault = `it would change ${['state', ...loss.path].join('.')}`
  } catch (error) {
    fault = textOf(error)
  }
  throw new InvalidOptionError('entity', id, `a state that JSON preserves (${fault})`)
}
