/** What members and the table of locks say to each other, as JSON. */

import { jsonKeys } from '../../wire/json-keys.js'
import { LOCK_TABLE_UNIT } from '../units/allocation/offer.js'
import { LOCK_LIMITS } from './limits.js'

/** The unit that is the table. */
export const TABLE_UNIT = LOCK_TABLE_UNIT
/** Reserved: what members tell the table, and what it tells them. */
export const TABLE_TOPIC = 'skein:lock-table'
export const HOLDER_TOPIC = 'skein:lock-holder'

/** `fence` is 0 while it waits. */
export type ClaimWord = readonly [id: number, name: string, fence: number, isTry: boolean]

/** From a member, one at a time. */
export interface Report {
  /** The fence of the unit whose word it follows; 0 for none. */
  readonly table: number
  /** Rises with each report. */
  readonly number: number
  /** `claims` are all that it has; else the new ones. */
  readonly isWhole: boolean
  readonly claims: readonly ClaimWord[]
  readonly ended: readonly number[]
  /** No earlier table has given a higher fence, as far as it knows. */
  readonly above: number
}

/** A claim is granted with this fence, or it is not, for the node of this name holds the lock. */
export type Verdict = readonly [id: number, fenceOrHolder: number | string]

/** From the table: by itself, and as the answer to a report. */
export interface Notice {
  readonly table: number
  /** It gives no higher fence before it has said so. */
  readonly ceiling: number
  readonly verdicts: readonly Verdict[]
}

const KEYS = jsonKeys<Report | Notice>({
  table: 'table',
  number: 'number',
  isWhole: 'isWhole',
  claims: 'claims',
  ended: 'ended',
  above: 'above',
  ceiling: 'ceiling',
  verdicts: 'verdicts',
})

export const encode = (word: Report | Notice) => JSON.stringify(KEYS.write(word))

const isNumber = (value: unknown) => Number.isSafeInteger(value) && (value as number) >= 0
const isName = (value: unknown) => typeof value === 'string' && value.length <= LOCK_LIMITS.nameBytesMax
const parse = (bytes: Uint8Array) => KEYS.read(JSON.parse(Buffer.from(bytes).toString()))

/** Throws for what no node would have sent. */
export function readReport(bytes: Uint8Array): Report {
  const report = parse(bytes) as Report
  const isClaim = ([id, name, fence]: ClaimWord) => isNumber(id) && isName(name) && isNumber(fence)
  if (
    [report.table, report.number, report.above, ...report.ended].every(isNumber) &&
    report.claims.every(isClaim)
  )
    return report
  throw new Error('a report to the table of locks is malformed')
}

/** Throws for what no node would have sent. */
export function readNotice(bytes: Uint8Array): Notice {
  const notice = parse(bytes) as Notice
  const isVerdict = ([id, said]: Verdict) => isNumber(id) && (isNumber(said) || isName(said))
  if (isNumber(notice.table) && isNumber(notice.ceiling) && notice.verdicts.every(isVerdict)) return notice
  throw new Error('a notice of the table of locks is malformed')
}
