/** Converts wire enum values to the core's names. A mismatch between schema and model fails to compile. */
import { malformed } from './decode-tables.js'

type Names = Readonly<Record<string, string | number>>

/** The name of a value; an unknown one is malformed. */
export function nameOf<E extends Names>(names: E, value: number, path: string): keyof E & string {
  return (names[value] as (keyof E & string) | undefined) ?? malformed(`${path}: unknown value ${value}`)
}

/** Like `nameOf`, but `none` (0) is also malformed. */
export function reasonOf<E extends Names>(
  names: E,
  value: number,
  path: string,
): Exclude<keyof E & string, 'none'> {
  if (value === 0) malformed(`${path}: missing`)
  return nameOf(names, value, path) as Exclude<keyof E & string, 'none'>
}
