// Runs interleaved comparisons, and prints them as Markdown tables.
import { range, table } from '../../lib/markdown.mjs'
import { spread } from '../../lib/statistics.mjs'

export function printTable(head, rows) {
  console.log(`\n${table(head, rows)}\n`)
}

/**
 * Prints a table of `measures`, which maps titles to functions of a setup. Setups are interleaved, after two
 * warm-up rounds.
 */
export async function compare(framework, setups, measures, rounds) {
  const rows = []
  for (const [title, measure] of Object.entries(measures)) {
    const samples = setups.map(() => [])
    for (let round = -1; round <= rounds; round++) {
      for (const [index, setup] of setups.entries()) {
        const value = await measure(setup)
        if (round > 0) samples[index].push(value)
      }
    }
    rows.push([title, ...samples.map(spread).map(range)])
  }
  printTable([framework, ...setups.map(({ kind }) => kind)], rows)
}

export function outcomeText({ calls, failed, slow, longestMs }) {
  return `of ${calls}: ${failed} failed, ${slow} above 1 s, longest ${longestMs} ms`
}
