/**
 * A compile-time guard for code that copies or compares an object field by field. The compiler does not flag such
 * code when the type gains an optional field, which is then lost silently.
 */

/**
 * `T`, provided that `Keys` names all its fields. Give this type to the parameter of a function that reads them
 * one by one. When `T` gains a field, the function no longer compiles, and the error names the field.
 */
export type Handled<T, Keys extends keyof T> = [Exclude<keyof T, Keys>] extends [never]
  ? T
  : { readonly unhandledField: Exclude<keyof T, Keys> }
