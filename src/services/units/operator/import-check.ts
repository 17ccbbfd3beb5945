/** Compares a record that is about to be imported with the declaration of its typed state. */

import { jsonSizeFault } from '../../../base/options/json-text.js'
import { textOf } from '../../../messaging/failures.js'
import * as json from '../../../wire/json.js'
import { refusal } from '../state/state-format.js'
import type { StateType } from '../state/state-type.js'
import { readRecord, STRUCTURED_TAG, type StoredRecord } from '../state/stored-record.js'
import { isObject, kindOf } from '../state/values.js'
import type { Row } from './commands.js'
import { OPERATOR_LIMITS } from './limits.js'

/** Returns undefined if there is nothing to report. */
export async function checkImport(type: StateType, id: string, bytes: Uint8Array): Promise<Row | undefined> {
  const record = readRecord(bytes)
  const fault = await faultOf(type, id, record).catch(textOf)
  if (fault !== undefined) return { id, fault: fault.slice(0, OPERATOR_LIMITS.errorCharactersMax) }
  return type.migrates(record.version) ? { id, migratesTo: type.version } : undefined
}

async function faultOf(type: StateType, id: string, record: StoredRecord): Promise<string | undefined> {
  const { body } = record
  const isJson = type.format.allowsTrailer && body[0] !== STRUCTURED_TAG
  const sizeFault = isJson ? jsonSizeFault(body.length, 'the node that owns it') : undefined
  if (sizeFault !== undefined) return sizeFault
  // A later version may have another codec, or another kind of object.
  const isLater = record.version > type.version
  const state = isLater
    ? json.parse(body)
    : type.format.decode(body, refusal('its state', 'Use the declared encoding'))
  if (isLater && state === undefined) return undefined
  const expected = isLater || type.initial === undefined ? undefined : kindOf(type.initial)
  const isExpected = (value: unknown) =>
    expected === undefined ? isObject(value) : kindOf(value) === expected
  if (isExpected(state)) return undefined
  // A schema or `migrate` may convert another kind.
  const loaded = await type.load(record, id, id).catch(() => undefined)
  if (isExpected(loaded?.value)) return undefined
  return `its state is of the kind ${kindOf(state)}, but the declared state is of the kind ${expected ?? 'Object'}`
}
