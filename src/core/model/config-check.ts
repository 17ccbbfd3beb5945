/**
 * What all members must be set up with alike, as lines `key=value`: a newcomer sends their digest, and whoever refuses it
 * sends its own lines, so that the newcomer can say what differs.
 */
import { mix } from './hash.js'
import type { Digest } from './model.js'

/** 64 bits over the lines, whose order counts. */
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

/** Lines that only one side has: `here` and `there`, each in its own order. */
export function differences(
  here: readonly string[],
  there: readonly string[],
): { readonly here: readonly string[]; readonly there: readonly string[] } {
  const [ours, theirs] = [new Set(here), new Set(there)]
  return { here: here.filter((line) => !theirs.has(line)), there: there.filter((line) => !ours.has(line)) }
}
