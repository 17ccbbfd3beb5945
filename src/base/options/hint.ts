/** Adds advice to the compiler's error for a likely mistake. `T & Hint<'…'>` accepts the same values as `T`. */
// biome-ignore lint/suspicious/noEmptyInterface: the compiler prints an interface with its type argument
export interface Hint<_Advice extends string> {}
