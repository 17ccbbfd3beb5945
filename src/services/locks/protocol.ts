/** The JSON messages between members and the lock table. The field names are the keys on the wire. */

import { readUtf8 } from '../../base/platform/utf8.js'
import * as json from '../../wire/json.js'
import { LOCK_TABLE_UNIT } from '../units/allocation/offer.js'
import { LOCK_LIMITS } from './limits.js'

/** The name under which operators see the table. */
export const TABLE_UNIT = LOCK_TABLE_UNIT
/** Reserved topics: reports to the coordinator's table, and notices to the members. */
export const COORDINATOR_TOPIC = 'skein:lock-coordinator'
export const HOLDER_TOPIC = 'skein:lock-holder'

/** `fence` is 0 while the claim waits. */
export type ClaimEntry = readonly [id: number, name: string, fence: number, isTry: boolean]

/** A member's claims. Each member has at most one report in flight. */
export interface Report {
  /** The id of the table that the member follows, or 0. */
  readonly table: number
  /** The sequence number. */
  readonly number: number
  /** True if `claims` is complete; false if it lists only new claims. */
  readonly isWhole: boolean
  readonly claims: readonly ClaimEntry[]
  readonly ended: readonly number[]
  /** The highest ceiling that the member has received from an earlier table. */
  readonly above: number
}

/** The fencing token of a granted claim, or else the nodeId of the current holder. */
export type Verdict = readonly [id: number, fenceOrHolder: number | string]

/** Sent by the table, unsolicited or in response to a report. */
export interface Notice {
  readonly table: number
  /** The table announces a new ceiling before it grants a higher fencing token. */
  readonly ceiling: number
  readonly verdicts: readonly Verdict[]
  /** Sent only to the standby: the verdicts count once it has stored this update of its copy. */
  readonly update?: unknown
}

export const encode = (message: Report | Notice) => JSON.stringify(message)

const name = json.textUpTo(LOCK_LIMITS.nameBytesMax)
const REPORT = json.openObject<Report>({
  table: json.count,
  number: json.count,
  isWhole: json.unchecked(),
  claims: json.list(json.tuple(json.count, name, json.count, json.unchecked<boolean>())),
  ended: json.list(json.count),
  above: json.count,
})
const NOTICE = json.openObject<Notice>({
  table: json.count,
  ceiling: json.count,
  verdicts: json.list(json.tuple(json.count, json.either(json.count, name))),
  update: json.unchecked(),
})

/** Throws if the report is malformed. */
export function readReport(bytes: Uint8Array): Report {
  const report = json.decode(REPORT, readUtf8(bytes, 0, bytes.length))
  if (report !== undefined) return report
  throw new Error('a report to the lock table is malformed')
}

/** Throws if the notice is malformed. */
export function readNotice(bytes: Uint8Array): Notice {
  const notice = json.decode(NOTICE, readUtf8(bytes, 0, bytes.length))
  if (notice !== undefined) return notice
  throw new Error('a notice of the lock table is malformed')
}
