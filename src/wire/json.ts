/**
 * Declares the JSON formats of messages and stored data. One declaration gives the validating decoder and the
 * encoder, and the compiler checks it against the type. Keys are part of the protocol and never change: to
 * rename a field, keep its key with `keyed`.
 */
import { isUid, type Uid } from '../base/address.js'

const INVALID = Symbol('invalid')

export interface Format<T> {
  /** Validates parsed JSON, and converts it. Never throws. */
  read(json: unknown): T | typeof INVALID
  /** Returns the value to stringify. */
  write(value: T): unknown
  /** The JSON key of a field, if it differs from the field's name. */
  readonly key?: string
}

type Fields<T> = { readonly [K in keyof Required<T>]: Format<T[K]> }

/** Returns undefined for invalid JSON. */
export function parse(source: Uint8Array | string): unknown {
  // Empty replies are common, and an exception is slow.
  if (source.length === 0) return undefined
  try {
    if (typeof source === 'string') return JSON.parse(source)
    return JSON.parse(Buffer.from(source.buffer, source.byteOffset, source.length).toString())
  } catch {
    return undefined
  }
}

/** Returns undefined if the parsed JSON does not fit the format. */
export function read<T>(format: Format<T>, json: unknown): T | undefined {
  const value = format.read(json)
  return value === INVALID ? undefined : value
}

/** Returns undefined for invalid JSON, and for JSON that does not fit the format. */
export function decode<T>(format: Format<T>, source: Uint8Array | string): T | undefined {
  return read(format, parse(source))
}

export function encode<T>(format: Format<T>, value: T): Buffer {
  return Buffer.from(JSON.stringify(format.write(value)))
}

/** A value that is its own JSON form. */
export function checked<T>(test: (json: unknown) => boolean): Format<T> {
  return { read: (json) => (test(json) ? (json as T) : INVALID), write: (value) => value }
}

export const unchecked = <T = unknown>() => checked<T>(() => true)

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0
}

/** A safe integer that is not negative. */
export const count = checked<number>(isCount)
export const finite = checked<number>(Number.isFinite)
export const flag = checked<boolean>((json) => typeof json === 'boolean')
export const text = checked<string>((json) => typeof json === 'string')
export const uid = checked<Uid>(isUid)

export const countIn = (min: number, max = Infinity) => where(count, (value) => value >= min && value <= max)
export const textUpTo = (lengthMax: number) => where(text, (value) => value.length <= lengthMax)

export function oneOf<const T extends readonly unknown[]>(...values: T): Format<T[number]> {
  return checked((json) => values.includes(json))
}

/** Adds a condition that a decoded value must meet. */
export function where<T>(format: Format<T>, test: (value: T) => boolean): Format<T> {
  return {
    ...format,
    read(json) {
      const value = format.read(json)
      return value !== INVALID && test(value) ? value : INVALID
    },
  }
}

/** A value with another form in JSON. `from` returns undefined to reject it. */
export function converted<J, T>(
  format: Format<J>,
  from: (json: J) => T | undefined,
  to: (value: T) => J,
): Format<T> {
  return {
    read(json) {
      const value = format.read(json)
      return value === INVALID ? INVALID : (from(value) ?? INVALID)
    },
    write: (value) => format.write(to(value)),
  }
}

/** Gives a field of an `object` another key. It must be the outermost call. */
export function keyed<T>(key: string, format: Format<T>): Format<T> {
  return { ...format, key }
}

export function optional<T>(format: Format<T>): Format<T | undefined> {
  return {
    read: (json) => (json === undefined ? undefined : format.read(json)),
    write: (value) => (value === undefined ? undefined : format.write(value)),
  }
}

/** Writes undefined as null, and reads null as undefined. */
export function nullable<T>(format: Format<T>): Format<T | undefined> {
  return {
    read: (json) => (json === null ? undefined : format.read(json)),
    write: (value) => (value === undefined ? null : format.write(value)),
  }
}

/** Replaces the JSON before it is validated, for example with the default of a key that a peer may omit. */
export function normalized<T>(format: Format<T>, normalize: (json: unknown) => unknown): Format<T> {
  return { ...format, read: (json) => format.read(normalize(json)) }
}

export function list<T>(item: Format<T>, lengthMax = Infinity): Format<readonly T[]> {
  return {
    read(json) {
      if (!Array.isArray(json) || json.length > lengthMax) return INVALID
      const values = json.map((one) => item.read(one))
      return values.includes(INVALID) ? INVALID : (values as T[])
    },
    write: (values) => values.map((value) => item.write(value)),
  }
}

/** Further items, which a later release may add, pass through. */
export function tuple<T extends readonly unknown[]>(...items: { [I in keyof T]: Format<T[I]> }): Format<T> {
  return {
    read(json) {
      if (!Array.isArray(json)) return INVALID
      const values = json.slice()
      for (let i = 0; i < items.length; i++) values[i] = items[i]!.read(json[i])
      return values.includes(INVALID) ? INVALID : (values as unknown as T)
    },
    write: (values) => values.map((value, i) => (i < items.length ? items[i]!.write(value) : value)),
  }
}

function isObject(json: unknown): json is Readonly<Record<string, unknown>> {
  return typeof json === 'object' && json !== null && !Array.isArray(json)
}

/** Has the declared fields, in the order of their declaration. Both directions omit all others. */
export function object<T>(fields: Fields<T>): Format<T> {
  const entries = Object.entries<Format<unknown>>(fields)
  return {
    read(json) {
      if (!isObject(json)) return INVALID
      const result: Record<string, unknown> = {}
      for (const [name, format] of entries) {
        const value = format.read(json[format.key ?? name])
        if (value === INVALID) return INVALID
        result[name] = value
      }
      return result as T
    },
    write(value) {
      const json: Record<string, unknown> = {}
      for (const [name, format] of entries) json[format.key ?? name] = format.write(value[name as keyof T])
      return json
    },
  }
}

/**
 * An object that is its own JSON form, so its fields are only validated, not converted or renamed. The keys of
 * a later release survive when this node stores or forwards it.
 */
export function openObject<T>(fields: Fields<T>): Format<T> {
  const entries = Object.entries<Format<unknown>>(fields)
  return checked((json) => isObject(json) && entries.every(([key, one]) => one.read(json[key]) !== INVALID))
}

/** A union of values that are their own JSON form. */
export function either<T extends readonly unknown[]>(
  ...formats: { [I in keyof T]: Format<T[I]> }
): Format<T[number]> {
  return checked((json) => formats.some((format) => format.read(json) !== INVALID))
}

/** A union of `object`s, whose first key is the `tag` that distinguishes them. */
export function variants<T extends Readonly<Record<Tag, string>>, Tag extends string = 'type'>(
  table: {
    readonly [V in T as V[Tag]]: Fields<Omit<V, Tag>>
  },
  tag = 'type' as Tag,
): Format<T> {
  const formats = new Map<unknown, Format<T>>()
  for (const [name, fields] of Object.entries(table as Record<string, object>))
    formats.set(name, object<T>({ [tag]: text, ...fields } as Fields<T>))
  return {
    read: (json) => (isObject(json) ? formats.get(json[tag])?.read(json) : undefined) ?? INVALID,
    write: (value) => formats.get(value[tag])!.write(value),
  }
}
