/**
 * Maps the fields of an internal type to the JSON keys that peers and stored data use. The keys are part of
 * the protocol and never change. With a table in between, a field can be renamed freely.
 */

/** Both functions also accept an array of such objects. Any other value passes through unchanged. */
export interface JsonKeys<T> {
  /**
   * Returns the value to stringify. Keeps the order of the fields, and omits those that `T` does not declare.
   */
  write(value: T): unknown
  /** Maps parsed JSON back to fields, and omits unknown keys. The caller must validate the result. */
  read(json: unknown): unknown
}

type FieldOf<T> = T extends unknown ? keyof T : never
type Convert = (value: unknown) => unknown
type Mapping = Map<string, readonly [name: string, convert: Convert | undefined]>
/** The JSON key of a field, with the table of its value if that contains objects. */
type Entry = string | readonly [key: string, nested: JsonKeys<never>]

/** The compiler requires an entry for every field of `T`, including those of all variants of a union. */
export function jsonKeys<T>(table: Readonly<Record<FieldOf<T>, Entry>>): JsonKeys<T> {
  const toKeys: Mapping = new Map()
  const toFields: Mapping = new Map()
  for (const [field, entry] of Object.entries<Entry>(table)) {
    const [key, nested] = typeof entry === 'string' ? [entry] : entry
    toKeys.set(field, [key, nested?.write as Convert | undefined])
    toFields.set(key, [field, nested?.read])
  }
  return { write: converter(toKeys), read: converter(toFields) }
}

function converter(mapping: Mapping): Convert {
  const convertObject: Convert = (value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
    const result: Record<string, unknown> = {}
    for (const [name, item] of Object.entries(value)) {
      const [target, convert] = mapping.get(name) ?? []
      if (target !== undefined) result[target] = convert === undefined ? item : convert(item)
    }
    return result
  }
  return (value) => (Array.isArray(value) ? value.map(convertObject) : convertObject(value))
}
