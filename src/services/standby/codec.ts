/**
 * The JSON form of calls to a copy of the coordinator's table, and of their answers. The field names are the
 * keys on the wire, and never change. Each decoder returns undefined for anything that does not fit.
 */
import { readUtf8 } from '../../base/platform/utf8.js'
import * as json from '../../wire/json.js'
import {
  type Answer,
  type Call,
  type Drop,
  type Seal,
  STANDBY_LIMITS,
  type Update,
} from './protocol/messages.js'

export const encode = (message: Call | Answer): string => JSON.stringify(message)

const value = json.list(json.either(json.text, json.count))
const page = <T>(item: json.Format<T>) => json.list(json.tuple(json.text, item), STANDBY_LIMITS.pageEntries)
const termId = { history: json.text, term: json.count }

const CALL = json.either(
  json.openObject<Update>({
    type: json.oneOf('update'),
    ...termId,
    number: json.count,
    isFirst: json.flag,
    changes: page(json.either(value, json.oneOf(null))),
  }),
  json.where(
    json.openObject<Seal>({ type: json.oneOf('seal'), ...termId, of: json.count, offset: json.count }),
    ({ of, term }) => of < term,
  ),
  json.openObject<Drop>({ type: json.oneOf('drop'), ...termId, below: json.count }),
)
const ANSWER = json.either(json.flag, page(value))

/** Unlike `json.parse`, it rejects invalid UTF-8. */
function parse(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(readUtf8(bytes, 0, bytes.length))
  } catch {
    return undefined
  }
}

export const readCall = (parsed: unknown): Call | undefined => json.read(CALL, parsed)
export const decodeCall = (bytes: Uint8Array): Call | undefined => readCall(parse(bytes))
export const decodeAnswer = (bytes: Uint8Array): Answer | undefined => json.read(ANSWER, parse(bytes))
