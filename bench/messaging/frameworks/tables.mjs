// Runs interleaved comparisons, and prints them as Markdown tables.
import { median } from '../../lib/statistics.mjs'

export function printTable(head, rows) {
  const lines = [head, head.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`)
  console.log(`\n${lines.join('\n')}\n`)
}

const shown = (value) => Number(value.toPrecision(3)).toLocaleString('en')

/**
 * Prints a table of `measures`, which maps titles to functions of a setup. Setups are interleaved, after two
 * warm-up rounds.
 */
export async function compare(setups, measures, rounds) {
  const rows = []
  for (const [title, measure] of Object.entries(measures)) {
    const samples = setups.map(() => [])
    for (let round = -1; round <= rounds; round++) {
      for (const [index, setup] of setups.entries()) {
        const value = await measure(setup)
        if (round > 0) samples[index].push(value)
      }
    }
    const cell = (all) => `${shown(median(all))} (${shown(Math.min(...all))} to ${shown(Math.max(...all))})`
    rows.push([title, ...samples.map(cell)])
  }
  printTable([`median of ${rounds} (range)`, ...setups.map(({ kind }) => kind)], rows)
}

export function outcomeText({ calls, failed, slow, longestMs }) {
  return `of ${calls}: ${failed} failed, ${slow} above 1 s, longest ${longestMs} ms`
}
