/**
 * Finds zod's `catch` and valibot's `fallback` in a schema. Standard Schema cannot tell a fallback from a valid
 * result that equals it, such as a list that a filter has emptied. The schema inside the fallback can.
 */

import { andThen, type NowOrLater } from '../../../base/platform/now-or-later.js'
import { schemaOf } from '../../../messaging/codecs/shape.js'
import { type Fields, isObject } from './values.js'

/** The result is undefined if the value is invalid. */
type Parser = (value: unknown) => NowOrLater<{ readonly value?: unknown } | undefined>

/** A part of a schema, with and without its fallback. */
export interface Fallback {
  /** The name of the innermost field around it. Undefined for the whole state. */
  readonly field: string | undefined
  readonly parse: Parser
  readonly parseStrictly: Parser
}

/** The properties in which zod and valibot keep the fields of an object. */
const FIELD_TABLES = ['shape', 'entries']
/** A recursive schema can create new parts without end. */
const PARTS_MAX = 10_000
const USED_FALLBACK = Symbol('fallback')

export function fallbacksOf(schema: unknown): Fallback[] {
  const parts: [part: Fields, field: string | undefined][] = []
  const seen = new Map<object, Set<string | undefined>>()
  const add = (part: unknown, field: string | undefined) => {
    if (!isObject(part) || parts.length >= PARTS_MAX || seen.get(part)?.has(field)) return
    seen.set(part, (seen.get(part) ?? new Set<string | undefined>()).add(field))
    parts.push([part, field])
  }
  const fallbacks: Fallback[] = []
  add(schema, undefined)
  for (const [part, field] of parts) {
    const definition = ((part['_zod'] as Fields | undefined)?.['def'] ?? part['_def'] ?? part) as Fields
    const parseStrictly = strictParserOf(definition)
    if (parseStrictly !== undefined) fallbacks.push({ field, parse: parserOf(part), parseStrictly })
    for (const key of Object.keys(definition)) {
      const child = childOf(definition, key)
      if (!FIELD_TABLES.includes(key) || !isObject(child)) add(child, field)
      else for (const name of Object.keys(child)) add(child[name], name)
    }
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
