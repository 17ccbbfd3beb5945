/**
 * Finds zod's `catch` and valibot's `fallback` in a schema. Standard Schema cannot tell a fallback from a valid
 * result that equals it, such as a list that a filter has emptied. The schema inside the fallback can.
 */
import { schemaOf } from '../../../messaging/codecs/shape.js'
import { andThen, type NowOrLater } from '../../../platform/now-or-later.js'
import { type Fields, isObject } from './values.js'

/** The result is undefined if the value is invalid. */
type Parser = (value: unknown) => NowOrLater<{ readonly value?: unknown } | undefined>

/** A part of a schema, with and without its fallback. */
export interface Fallback {
  readonly parse: Parser
  readonly parseStrictly: Parser
}

/** A recursive schema can create new parts without end. */
const PARTS_MAX = 10_000
const USED_FALLBACK = Symbol('fallback')

export function fallbacksOf(schema: unknown): Fallback[] {
  const [parts, fallbacks] = [new Set([schema]), [] as Fallback[]]
  for (const part of parts) {
    if (!isObject(part) || parts.size > PARTS_MAX) continue
    const definition = ((part['_zod'] as Fields | undefined)?.['def'] ?? part['_def'] ?? part) as Fields
    const parseStrictly = strictParserOf(definition)
    if (parseStrictly !== undefined) fallbacks.push({ parse: parserOf(part), parseStrictly })
    for (const key of Object.keys(definition)) parts.add(childOf(definition, key))
  }
  return fallbacks
}

function childOf(definition: Fields, key: string): unknown {
  // In zod, reading it calls the application's function.
  if (key === 'defaultValue') return undefined
  try {
    const child = definition[key]
    return typeof child === 'function' && (key === 'shape' || key === 'getter') ? child() : child
  } catch {
    // A lazy schema of valibot may need its input.
    return undefined
  }
}

function parserOf(schema: unknown): Parser {
  const standard = schemaOf(schema)
  return (value) => andThen(standard!.validate(value), ifValid)
}

function strictParserOf(definition: Fields): Parser | undefined {
  if ('catchValue' in definition) return parserOf(definition['innerType'])
  const run = definition['~run']
  if (!('fallback' in definition) || typeof run !== 'function') return undefined
  return (value) => andThen(run.call({ ...definition, fallback: USED_FALLBACK }, { value }, {}), ifValid)
}

function ifValid(result: object): Fields | undefined {
  const { issues, value } = result as Fields
  return issues === undefined && value !== USED_FALLBACK ? { value } : undefined
}
