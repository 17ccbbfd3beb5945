/**
 * Applies an `output` schema on the handler's node, so that only the schema's result leaves the process.
 *
 * The caller applies the schema too, and a transform must not take effect twice. The first step that fits decides:
 *
 * 1. The result is the handler's value, less the fields that the schema ignores: send it.
 * 2. The schema turns the decoded result into the same result: send it.
 * 3. The encoding preserves the result: mark it as *final*, so that the caller does not apply the schema.
 * 4. Fail the handler.
 */
import { types } from 'node:util'
import { InvalidOptionError } from '../../base/options/invalid-option.js'
import { andThen, type NowOrLater, whenDone } from '../../base/platform/now-or-later.js'
import { bytesFor, type Payload } from '../bytes.js'
import { invalidResult, type MessageIssue, redacted } from '../invalid-message.js'
import { faultAt, isPlain, valueForm } from '../values/value-form.js'
import { encodeValue, encodingFailed } from './codec.js'
import { JSON_DEPTH_MAX, jsonForm, NOT_JSON } from './json-form.js'
import { type Coding, payloadOf, type Refuse, schemaOf, validate } from './shape.js'
import { markedFinal, VALUE_CODEC } from './value.js'
import { onlyDropsFields } from './zod.js'

type Schema = NonNullable<ReturnType<typeof schemaOf>>
type Fields = Record<string, unknown>

/** The result of `conform`, which the coding's encoders only unwrap. */
class Encoded {
  constructor(readonly payload: Payload) {}
}

/**
 * Adds `conform` to the coding of the option `output`. Throws `ERR_SKEIN_INVALID_OPTION` unless that is a schema.
 */
export function conforming(
  coding: Coding<unknown>,
  shape: unknown,
  topic: string,
  codec = VALUE_CODEC,
): Coding<unknown> {
  const schema = schemaOf(shape)
  if (schema === undefined)
    throw new InvalidOptionError('output', shape, 'a Standard Schema, for validateOutput')
  const refuse: Refuse = (issues) => invalidResult(topic, issues)
  const isDefault = codec === VALUE_CODEC
  const orFail = (convert: (value: unknown, flag: boolean) => unknown, value: unknown, flag: boolean) => {
    try {
      return convert(value, flag)
    } catch (error) {
      throw encodingFailed(codec.name, topic, error)
    }
  }
  const asJson = (value: unknown, mustCopy: boolean) =>
    isDefault ? orFail(jsonForm, value, mustCopy) : NOT_JSON
  const asOther = (value: unknown) =>
    isDefault ? orFail(valueForm, value, true) : codec.decode(encodeValue(codec, topic, value))
  const trip: RoundTrip = {
    encode: (value) => payloadOf(coding, value),
    decoded(value) {
      const json = asJson(value, true)
      return json === NOT_JSON ? asOther(value) : json
    },
    validate: (value) => validate(schema, value, () => REFUSED),
    refuse,
  }
  let onlyDrops: boolean | undefined

  function conform(value: unknown): NowOrLater<Encoded | undefined> {
    // Decide on first use, because a schema can refer to one that is declared later.
    onlyDrops ??= onlyDropsFields(shape)
    // The schema gets the value as a caller would decode it. Some libraries and transforms change their input.
    const json = asJson(value, !onlyDrops)
    const given = json === NOT_JSON ? asOther(value) : json
    return andThen(validateSent(schema!, given, refuse), (result) => {
      if (result === undefined && value === undefined) return undefined
      // Another schema may need a field that its result lacks, so step 2 must tell.
      if (onlyDrops ? isPart(result, given) : isSame(result, value))
        return new Encoded(json === NOT_JSON ? trip.encode(result) : JSON.stringify(result))
      const payload = trip.encode(result)
      return andThen(isFinal(result, payload, trip), (final) => {
        if (!final) return new Encoded(payload)
        // zod does not validate a default, so it may refuse its own. Its caller adds that default again.
        return new Encoded(onlyDrops ? trip.encode(withoutDefaults(result, given)) : markedFinal(payload))
      })
    })
  }

  return {
    ...coding,
    conform,
    encode: (value) => (value instanceof Encoded ? bytesFor(topic, value.payload) : coding.encode(value)),
    stringify: (value) => (value instanceof Encoded ? value.payload : payloadOf(coding, value)),
  }
}

/** Like `validate`, for a value that has not left the process. The peer does not get the schema's messages. */
export function validateSent(schema: Schema, form: unknown, refuse: Refuse): NowOrLater<unknown> {
  return validate(schema, form, (issues) => {
    // A schema sees only the function that stands in for a part that cannot travel, such as a promise.
    const worded = (text?: string) =>
      issues.map(({ message, path }) => ({ message: faultAt(form, path) ?? text ?? message, path }))
    return redacted(refuse(worded()), refuse(worded('the schema refuses it')).message)
  })
}

/** The way of a schema's result to its receiver. */
export interface RoundTrip {
  encode(value: unknown): Payload
  /** Returns a copy of the value, as the receiver would decode it. */
  decoded(value: unknown): unknown
  /** Returns the schema's result. Throws or rejects if the value is invalid. */
  validate(value: unknown): NowOrLater<unknown>
  refuse(issues: readonly MessageIssue[]): Error
}

/** Speed: nobody sees the error of step 2, so one object serves every refusal. */
const REFUSED = new Error('the schema refuses its own result')

/** Steps 2 to 4. Returns true if `payload`, the encoding of `result`, needs the mark. */
export function isFinal(result: unknown, payload: Payload, trip: RoundTrip): NowOrLater<boolean> {
  const mustMark = () => {
    const path = differenceOf(result, trip.decoded(result))
    if (path === undefined) return true
    const message =
      'the schema makes an object that the receiver cannot rebuild. Return plain data from the transform, and convert it after the call'
    throw trip.refuse([{ message, path }])
  }
  const isReproduced = (again: unknown) =>
    isSame(result, again) ||
    (differenceOf(result, again) === undefined &&
      Buffer.from(trip.encode(again)).equals(Buffer.from(payload)))
  const reproduced = whenDone(
    () => andThen(trip.validate(trip.decoded(result)), isReproduced),
    (isEqual) => isEqual,
    () => false,
  )
  return andThen(reproduced, (isEqual) => !isEqual && mustMark())
}

/** True if `part` is the plain data `whole`, except that its objects may lack fields. It may miss other equal values. */
function isPart(part: unknown, whole: unknown, depth = 0): boolean {
  if (part === whole) return true
  // Speed: this repeats `isObject`, which saves each object two calls.
  if (typeof part !== 'object' || typeof whole !== 'object' || !part || !whole) return false
  if (depth > JSON_DEPTH_MAX) return false
  if (Array.isArray(part)) {
    if (!Array.isArray(whole) || part.length !== whole.length) return false
    for (let at = 0; at < part.length; at++) if (!isPart(part[at], whole[at], depth + 1)) return false
    return true
  }
  if (Object.getPrototypeOf(part) !== Object.prototype)
    return (
      isCollection(part) && classOf(part) === classOf(whole) && isPart(partsOf(part), partsOf(whole), depth)
    )
  if (Array.isArray(whole)) return false
  for (const name in part) {
    const field = (part as Fields)[name]
    const given = (whole as Fields)[name]
    if (field !== given && !isPart(field, given, depth + 1)) return false
  }
  return true
}

function isSame(one: unknown, other: unknown): boolean {
  return isPart(one, other) && isPart(other, one)
}

/**
 * Returns the path of the first part of `one` for which `other` has another class or primitive value. It visits each
 * object once. It cannot see hidden content, such as the time of a date, so compare the encodings too.
 */
function differenceOf(
  one: unknown,
  other: unknown,
  seen = new Set<object>(),
): (string | number)[] | undefined {
  if (one === other || Object.is(one, other)) return undefined
  if (!isObject(one) || !isObject(other) || classOf(one) !== classOf(other)) return []
  if (seen.has(one) || ArrayBuffer.isView(one)) return undefined
  seen.add(one)
  const [parts, others] = [partsOf(one), partsOf(other)]
  for (const key of Object.keys(parts)) {
    const rest = differenceOf(parts[key], others[key], seen)
    if (rest !== undefined) return [Array.isArray(parts) ? Number(key) : key, ...rest]
  }
  return undefined
}

/** Copies the result of a schema that only drops fields and adds defaults, without the parts that `given` lacks. */
function withoutDefaults(result: unknown, given: unknown): unknown {
  if (given === undefined) return undefined
  if (result === given || !isObject(result) || !isObject(given)) return result
  const givenParts = partsOf(given)
  const entries = Object.entries(partsOf(result)).map(([key, part]) => [
    key,
    withoutDefaults(part, givenParts[key]),
  ])
  if (isPlain(result)) return Object.fromEntries(entries)
  const items = entries.map(([, item]) => item)
  if (Array.isArray(result)) return items
  return isCollection(result) ? Reflect.construct(result.constructor, [items]) : result
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null
}

function isCollection(value: object): value is Iterable<unknown> {
  return types.isMap(value) || types.isSet(value)
}

/** A map or set has the positions in `[...collection]`. */
function partsOf(value: object): Fields {
  return (isCollection(value) ? [...value] : value) as Fields
}

/** A name, because each realm has its own built-in classes. */
function classOf(value: object): unknown {
  return isPlain(value) ? 'Object' : Object.getPrototypeOf(value).constructor?.name
}
