/** Shortens long names so that they stay distinct. Those of pods differ at their end, and DNS names at their start. */

/** The characters that follow the first difference, such as the random suffix of a pod. */
const AFTER_DIFFERENCE = 5

/** Maps each name to a form of at most `max` characters, around its first difference from the other names. */
export function shortNames(names: readonly string[], max: number): ReadonlyMap<string, string> {
  // Spreading keeps surrogate pairs together.
  const sorted = [...new Set(names)].sort().map((name) => [...name])
  return new Map(
    sorted.map((name, at) => {
      const shared = Math.max(sharedLength(name, sorted[at - 1]), sharedLength(name, sorted[at + 1]))
      return [name.join(''), excerpt(name, shared + AFTER_DIFFERENCE, max)]
    }),
  )
}

function sharedLength(name: readonly string[], other: readonly string[] = []): number {
  const at = name.findIndex((character, index) => character !== other[index])
  return at === -1 ? name.length : at
}

/** The excerpt reaches at least up to `end`. */
function excerpt(name: readonly string[], end: number, max: number): string {
  if (name.length <= max) return name.join('')
  if (end < max) return `${name.slice(0, max - 1).join('')}…`
  if (end >= name.length - 1) return `…${name.slice(1 - max).join('')}`
  return `…${name.slice(end + 2 - max, end).join('')}…`
}
