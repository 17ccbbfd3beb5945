/**
 * Dates in a state that is stored as JSON. Each is stored as its ISO text. Whitespace after the JSON tells them from
 * strings: a CR, and then one mark for each text that looks like a date, in the order of the document.
 */
import { types } from 'node:util'
import { type NowOrLater, whenDone } from '../../../base/platform/now-or-later.js'
import { type Refuse, type StandardSchema, validate } from '../../../messaging/codecs/shape.js'
import { type Path, partAt } from './differences.js'
import { copyOf, defineField, type Fields, isObject } from './values.js'

const [START, STRING, DATE] = ['\r', ' ', '\t']
const [START_BYTE, STRING_BYTE, DATE_BYTE] = Buffer.from(START + STRING + DATE)
/** One validation reports at most 16 issues. */
const ATTEMPTS_MAX = 64
const ISO_TIME =
  /^([+-]\d{6}|\d{4})-?(\d\d)-?(\d\d)T(\d\d)(?::?(\d\d)(?::?(\d\d)(?:[.,](\d+))?)?)?(?:Z|([+-]\d\d)(?::?(\d\d))?)$/i

/** False for a subclass, and for a date with fields of its own. */
export function isPlainDate(value: unknown): value is Date {
  return (
    isObject(value) &&
    value.constructor?.name === 'Date' &&
    types.isDate(value) &&
    Object.keys(value).length === 0
  )
}

export function isInvalidDate(value: unknown): boolean {
  return isObject(value) && 'getTime' in value && types.isDate(value) && Number.isNaN(value.getTime())
}

/** The marks depend on this test, so it must never change. A year beyond 9999 takes three more characters. */
function looksLikeDate(value: unknown): value is string {
  if (typeof value !== 'string' || (value.length !== 24 && value.length !== 27)) return false
  return value.endsWith('Z') && value[value.length - 14] === 'T'
}

/** The date whose JSON is exactly this value, if there is one. */
function dateFrom(value: unknown): Date | undefined {
  const date = looksLikeDate(value) ? new Date(value) : undefined
  return date?.toJSON() === value ? date : undefined
}

/** The date of an ISO 8601 calendar date and time with an offset, in the basic or the extended format. */
export function dateFromIso(value: unknown): Date | undefined {
  const [
    ,
    year,
    month,
    day,
    hours,
    minutes = '00',
    seconds = '00',
    fraction = '0',
    offset = '+00',
    rest = '00',
  ] = (typeof value === 'string' && ISO_TIME.exec(value)) || []
  const midnight = `${year}-${month}-${day}T00:00Z`
  const date = new Date(`${year}-${month}-${day}T${hours}:${minutes}:${seconds}.${fraction}${offset}:${rest}`)
  // `Date` takes 30 February for a day in March.
  return new Date(midnight).getUTCDate() === Number(day) && !isInvalidDate(date) ? date : undefined
}

/** The text that follows the JSON of `state`. It is empty if the state has no date. */
export function dateMarksOf(state: unknown): string {
  let marks = START
  const visit = (given: unknown, key: string): void => {
    const isConverted = isObject(given) && typeof given['toJSON'] === 'function'
    if (isConverted && isPlainDate(given)) {
      if (!Number.isNaN(given.getTime())) marks += DATE
      return
    }
    const value = isConverted ? (given['toJSON'] as (key: string) => unknown)(key) : given
    if (looksLikeDate(value)) marks += STRING
    else if (Array.isArray(value)) for (let i = 0; i < value.length; i += 1) visit(value[i], `${i}`)
    else if (isObject(value)) for (const name of Object.keys(value)) visit(value[name], name)
  }
  visit(state, '')
  return marks.includes(DATE) ? marks : ''
}

/** Turns the marked texts in `parsed` into dates. `body` is what it was parsed from. */
export function reviveDates(parsed: unknown, body: Uint8Array): unknown {
  let at = body.length
  while (body[at - 1] === STRING_BYTE || body[at - 1] === DATE_BYTE) at -= 1
  if (at === body.length || body[at - 1] !== START_BYTE) return parsed
  const visit = (holder: Fields): void => {
    for (const key of Object.keys(holder)) {
      const value = holder[key]
      if (isObject(value)) visit(value)
      else if (looksLikeDate(value) && body[at++] === DATE_BYTE) defineField(holder, key, new Date(value))
    }
  }
  if (isObject(parsed)) visit(parsed)
  return parsed
}

/** The places of the dates in arrays and plain objects. */
export function datePathsIn(value: unknown, path: Path = [], ancestors: unknown[] = []): Path[] {
  if (isPlainDate(value)) return [path]
  if (!isObject(value) || ArrayBuffer.isView(value) || ancestors.includes(value)) return []
  return Object.keys(value).flatMap((key) => datePathsIn(value[key], [...path, key], [...ancestors, value]))
}

/** Replaces the value at each path, in place, unless `convert` returns undefined. Returns how many it has replaced. */
export function convertAt(
  state: unknown,
  paths: readonly Path[],
  convert: (value: unknown) => unknown,
): number {
  return paths.filter((path) => {
    const [holder, key] = [partAt(state, path.slice(0, -1)), path.at(-1)]
    const converted = key === undefined ? undefined : convert(partAt(holder, [key]))
    return converted !== undefined && defineField(holder as object, key!, converted)
  }).length
}

/**
 * A schema may take a date only as text. Or it takes only a `Date`, but the record has no marks, as after an import.
 * So a schema that fails gets all dates as text, and then as a `Date` each text that it rejects.
 */
export function validateDates(
  schema: StandardSchema['~standard'],
  value: unknown,
  refuse: Refuse,
  attempt = 0,
  firstError?: unknown,
): NowOrLater<unknown> {
  let rejected: Path[] = []
  const noting: Refuse = (issues, cause) => {
    rejected = issues.map(({ path }) => path.map(String))
    return refuse(issues, cause)
  }
  const retry = (error: unknown) => {
    const dates = attempt === 0 ? datePathsIn(value) : []
    const variant = copyOf(value)
    const asText = (date: unknown) => (date as Date).toJSON()
    const count = convertAt(variant, dates, asText) || convertAt(variant, rejected, dateFrom)
    // After a conversion to text, the first error is the one about the values that were written.
    if (count === 0 || attempt >= ATTEMPTS_MAX) throw firstError ?? error
    return validateDates(schema, variant, refuse, attempt + 1, dates.length > 0 ? error : firstError)
  }
  return whenDone(
    () => validate(schema, value, noting),
    (valid) => valid,
    retry,
  )
}
