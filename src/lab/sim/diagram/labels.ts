/** Arranges labels in rows, so that none overlaps another or leaves the diagram. */
import { LEFT, RIGHT } from './lanes.js'

/** Labels use a monospace font, so that their width is known without a browser. */
export const CHARACTER_WIDTH = 6.1
const CHARACTERS_MAX = Math.floor((RIGHT - LEFT) / CHARACTER_WIDTH) - 1
const GAP = 4

export interface Label {
  readonly text: string
  /** The extent of what it describes. */
  readonly from: number
  readonly to: number
}

export interface Placed extends Label {
  /** The left end of the text. */
  readonly x: number
}

/** A label goes into the first row with room for both its text and its extent. */
export function rowsOfLabels(labels: readonly Label[]): Placed[][] {
  const rows: { readonly labels: Placed[]; until: number }[] = []
  const placed = labels.map(({ text: whole, from, to }) => {
    const text = whole.length > CHARACTERS_MAX ? `${whole.slice(0, CHARACTERS_MAX - 1)}\u2026` : whole
    const width = text.length * CHARACTER_WIDTH
    const x = Math.round(leftOfText(from, to, width))
    return { label: { text, from, to, x }, left: Math.min(from, x), right: Math.max(to, x + width) }
  })
  for (const { label, left, right } of placed.sort((a, b) => a.left - b.left)) {
    const row = rows.find(({ until }) => until + GAP <= left) ?? { labels: [], until: 0 }
    if (row.labels.length === 0) rows.push(row)
    row.labels.push(label)
    row.until = right
  }
  return rows.map((row) => row.labels)
}

/** The text goes inside the extent, or else after it, or else before it. */
function leftOfText(from: number, to: number, width: number): number {
  if (from + GAP + width <= to) return from + GAP
  return to + GAP + width <= RIGHT ? to + GAP : Math.max(LEFT, from - GAP - width)
}

/** Drops a label that would overlap an earlier one with the same text. */
export function withoutRepeats(labels: readonly Label[]): Label[] {
  const untilOf = new Map<string, number>()
  return labels
    .toSorted((a, b) => a.from - b.from)
    .filter(({ text, from }) => {
      if (from < (untilOf.get(text) ?? 0)) return false
      untilOf.set(text, from + text.length * CHARACTER_WIDTH)
      return true
    })
}
