/** Converts between an entity's stored record and its exported form, without loss. */

import type { StoredEntity } from '../../../cluster/entity-operator.js'
import { textOf } from '../../../messaging/failures.js'
import { InvalidOptionError } from '../../../options/invalid-option.js'
import * as json from '../../../wire/json.js'
import { lostInJson } from '../state/losses.js'
import { readRecord, writeRecord } from '../state/stored-record.js'
import { base64Of } from './commands.js'
import { OPERATOR_LIMITS } from './limits.js'

export function entityOf(id: string, record: Uint8Array): StoredEntity {
  const { body, version, alarmAtMs, deleted } = readRecord(record)
  const state = json.parse(body)
  // Parsing changes some JSON of hand-written snapshots, such as 64-bit integers.
  const isExact = state !== undefined && Buffer.from(JSON.stringify(state)).equals(body)
  return {
    id,
    ...(isExact ? { state } : { base64: base64Of(body) }),
    ...(version > 0 && { version }),
    ...(alarmAtMs !== undefined && { alarmAtMs }),
    ...(deleted !== undefined && { deletedFields: deleted }),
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
}: StoredEntity): Uint8Array {
  const body = base64 === undefined ? encode(id, state) : Buffer.from(base64, 'base64')
  if (body.length > OPERATOR_LIMITS.stateBytesMax)
    throw new InvalidOptionError('entity', id, `a state of at most ${OPERATOR_LIMITS.stateBytesMax} bytes`)
  return writeRecord({ body, version, alarmAtMs, deleted: deletedFields })
}

function encode(id: string, state: unknown): Uint8Array {
  let fault: string
  try {
    const bytes = Buffer.from(JSON.stringify(state))
    const loss = lostInJson(state)
    if (loss === undefined) return bytes
    fault = `it would change ${['state', ...loss.path].join('.')}`
  } catch (error) {
    fault = textOf(error)
  }
  throw new InvalidOptionError('entity', id, `a state that JSON preserves (${fault})`)
}
