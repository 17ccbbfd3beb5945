/**
 * Compares the settings that all members must share, given as `key=value` lines. A joiner sends their digest.
 * A member that refuses it replies with its own lines, so that the joiner can report the difference.
 */
import { mix } from '../../base/hash.js'
import type { Digest } from './model.js'

/** Returns an order-sensitive 64-bit digest of the lines. */
export function digestOf(lines: readonly string[]): Digest {
  let high = 0x243f6a88
  let low = 0x85a308d3
  for (const char of lines.join('\n')) {
    const code = char.codePointAt(0) as number
    high = mix(high ^ code)
    low = mix((low + code) ^ high)
  }
  return { high, low }
}

/** Returns the lines that only one side has, in their original order. */
export function differences(
  here: readonly string[],
  there: readonly string[],
): { readonly here: readonly string[]; readonly there: readonly string[] } {
  const [ours, theirs] = [new Set(here), new Set(there)]
  return { here: here.filter((line) => !theirs.has(line)), there: there.filter((line) => !ours.has(line)) }
}
