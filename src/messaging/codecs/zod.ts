/**
 * Validates with zod 4 in a single run. Its Standard Schema entry first tries a synchronous run, and starts
 * again if a refinement returns a promise. Nobody awaits that first promise, so its rejection ends the process.
 *
 * `safeParseAsync` runs once, but would make synchronous schemas asynchronous, which slows every message. So
 * this calls the parser beneath both, which returns a promise only if the application's code does.
 */
import { textOf } from '../failures.js'

interface ParseState {
  readonly value: unknown
  readonly issues: readonly unknown[]
}

/** A schema, or one of its checks. */
interface ZodNode {
  readonly _zod?: { readonly def?: Readonly<Record<string, unknown>> }
}

interface ZodSchema<Result> {
  readonly _zod: {
    run(state: ParseState, context: { async: true | undefined }): ParseState | Promise<ParseState>
  }
  readonly '~standard': { validate(value: unknown): Result | Promise<Result> }
  clone(): ZodSchema<Result>
}

const ASYNC_KINDS: readonly unknown[] = ['custom', 'transform', 'lazy', 'promise']
/** Each of these can change its input, or need a field that its result lacks. */
const RESHAPING_KINDS = [...ASYNC_KINDS, 'pipe', 'catch', 'overwrite', 'readonly', 'success']

/** Bounds the search of a schema, whose getters can create new nodes without end. */
const NODES_MAX = 1000

/** Returns a replacement for the standard `validate` of a zod 4 schema, or undefined for any other schema. */
export function zodValidator<Result>(given: Pick<ZodSchema<Result>, '~standard'>) {
  const schema = given as ZodSchema<Result>
  if (typeof schema._zod?.run !== 'function' || typeof schema.clone !== 'function') return undefined
  let validate: ((value: unknown) => Result | Promise<Result>) | undefined
  return (value: unknown) => {
    // Decide on first use, because a schema can refer to one that is declared later.
    // Speed: only the standard entry uses zod's compiled parsers.
    validate ??= mayHave(ASYNC_KINDS, schema) ? singleRun(schema) : schema['~standard'].validate
    return validate(value)
  }
}

/** True for a zod 4 schema that only checks values, converts primitives, adds defaults and drops unknown fields. */
export function onlyDropsFields(schema: unknown): boolean {
  return (schema as ZodNode)._zod?.def !== undefined && !mayHave(RESHAPING_KINDS, schema)
}

function singleRun<Result>(schema: ZodSchema<Result>): (value: unknown) => Result | Promise<Result> {
  // The parser's issues have no messages yet. A copy that skips the parsing adds them, in the user's locale.
  const formatter = schema.clone()
  formatter._zod.run = ({ value }) => value as ParseState
  const format = formatter['~standard'].validate
  let async: true | undefined
  return function validate(value): Result | Promise<Result> {
    try {
      const state = schema._zod.run({ value, issues: [] }, { async })
      return state instanceof Promise ? state.then(format) : format(state)
    } catch (error) {
      if (async || !textOf(error).startsWith('Encountered Promise')) return Promise.reject(error)
      // The transforms of zod/mini accept a promise only in this mode, and then always return one.
      async = true
      return validate(value)
    }
  }
}

function mayHave(kinds: readonly unknown[], node: unknown, seen = new Set<unknown>()): boolean {
  const definition = (node as ZodNode | null | undefined)?._zod?.def
  if (definition === undefined || seen.has(node)) return false
  const { type, check, transform, shape } = definition
  if (kinds.includes(type ?? check) || transform !== undefined || seen.add(node).size > NODES_MAX) return true
  // Skip getters, because that of a default value calls the application.
  const parts = Object.values(Object.getOwnPropertyDescriptors(definition)).flatMap(({ value }) => value)
  return [...parts, ...Object.values(shape ?? {})].some((part) => mayHave(kinds, part, seen))
}
