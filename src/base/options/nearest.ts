/** Suggests the intended name for a misspelled option or event. */

/** Returns the closest known name, if it differs by at most two edits or a third of its length. */
export function nearest(key: string, known: readonly string[]): string | undefined {
  let best: string | undefined
  let bestDistance = Number.POSITIVE_INFINITY
  for (const name of known) {
    const distance = editDistance(key.toLowerCase(), name.toLowerCase())
    if (distance < bestDistance && distance <= Math.max(2, name.length / 3)) {
      best = name
      bestDistance = distance
    }
  }
  return best
}

/** Words that are ignored when comparing names: time units, and the `abort` of `abortSignal`. */
const IGNORED_WORDS = /^(?:in|ms|msecs?|millis|milliseconds|s|secs?|seconds|minutes|abort)$/
/** Bounds the cost of a comparison. All option names are far shorter. */
const KEY_LENGTH_MAX = 64

/**
 * Returns the known name of which `key` is clearly a misspelling: a typo, or a different case, word order or
 * unit. Stricter than `nearest`, because the key may belong to the application. For example, `line` and
 * `name` do not match `lane`.
 */
export function intendedName(key: string, known: readonly string[]): string | undefined {
  if (key.length > KEY_LENGTH_MAX) return undefined
  const words = wordsOf(key)
  const sorted = words.toSorted().join()
  return (
    known.find((name) => wordsOf(name).sort().join() === sorted) ??
    known.find((name) => isTypo(key.toLowerCase(), name.toLowerCase())) ??
    known.find((name) => isTypo(words.join(''), wordsOf(name).join('')))
  )
}

/** The known names that share a word with `key`, in the singular or the plural. */
export function relatedNames(key: string, known: readonly string[]): readonly string[] {
  const stemsOf = (name: string) => wordsOf(name).map((word) => word.replace(/s$/, ''))
  const stems = new Set(stemsOf(key))
  return known.filter((name) => stemsOf(name).some((stem) => stems.has(stem)))
}

function wordsOf(name: string): string[] {
  return name
    .replace(/([a-z0-9])([A-Z])/g, '$1 $2')
    .toLowerCase()
    .split(/[\s_-]+/)
    .filter((word) => word !== '' && !IGNORED_WORDS.test(word))
}

/** Short names allow fewer edits, because similar strings are more likely to be real words. */
function isTypo(typed: string, name: string): boolean {
  if (typed === name || typed === `${name}s` || isSwapped(typed, name)) return true
  if (name.length < 5 || typed[0] !== name[0]) return false
  return editDistance(typed, name) <= (name.length < 10 ? 1 : 2)
}

/** True if two adjacent letters are transposed. */
function isSwapped(typed: string, name: string): boolean {
  const at = [...name].findIndex((letter, i) => letter !== typed[i])
  return at !== -1 && typed === `${name.slice(0, at)}${name[at + 1]}${name[at]}${name.slice(at + 2)}`
}

/** Levenshtein's distance; names are short, so the quadratic table does not matter. */
function editDistance(a: string, b: string): number {
  let previous = Array.from({ length: b.length + 1 }, (_, i) => i)
  for (let i = 1; i <= a.length; i++) {
    const current = [i]
    for (let j = 1; j <= b.length; j++) {
      const substituted = previous[j - 1]! + (a[i - 1] === b[j - 1] ? 0 : 1)
      current.push(Math.min(substituted, previous[j]! + 1, current[j - 1]! + 1))
    }
    previous = current
  }
  return previous[b.length]!
}
