/** Parses a JSON object whose fields are long lists, with only one batch of their items in memory at a time. */
import { parseJson } from '../../options/text-file.js'

const BATCH_LENGTH = 64 * 1024

export interface JsonLists {
  /** The parsed text. The lists in its fields contain placeholders. */
  readonly outline: unknown
  /** Yields the items of such a list. */
  itemsOf(list: readonly unknown[]): Iterable<unknown>
}

/** Checks the syntax of the whole text first. Throws `BadText`. */
export function parseJsonLists(text: string): JsonLists {
  const { outline, batches } = split(text)
  const parseBatch = (batch: string) => parseJson(`[${batch}]`) as unknown[]
  try {
    for (const batch of batches) parseBatch(batch)
    return {
      outline: parseJson(outline),
      *itemsOf(list) {
        for (const index of list) yield* parseBatch(batches[index as number]!)
      },
    }
  } catch {
    // Only an error from the whole text names the right line.
    return { outline: parseJson(text), itemsOf: (list) => list }
  }
}

/** Cuts each list at commas, and replaces its items with the indexes of its batches. */
function split(text: string): { outline: string; batches: string[] } {
  const batches: string[] = []
  if (!text.trimStart().startsWith('{')) return { outline: text, batches }
  let [outline, from, depth, isInList] = ['', 0, 0, false]
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === '"') at = closingQuote(text, at)
    else if (character === '{' || character === '[') depth++
    else if (character === '}' || character === ']') depth--
    if (character === '[' && depth === 2) {
      outline += text.slice(from, at + 1)
      from = at + 1
      isInList = true
    } else if (isInList && (depth === 1 || (depth === 2 && character === ',' && at - from > BATCH_LENGTH))) {
      const batch = text.slice(from, at)
      outline += `${batch.trim() === '' ? '' : batches.push(batch) - 1}${character}`
      from = at + 1
      isInList = depth === 2
    }
  }
  return { outline: outline + text.slice(from), batches }
}

function closingQuote(text: string, openingAt: number): number {
  let at = openingAt + 1
  while (at < text.length && text[at] !== '"') at += text[at] === '\\' ? 2 : 1
  return at
}
