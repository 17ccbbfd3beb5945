// Runs interleaved comparisons, and prints them as Markdown tables.
import { range, table } from '../../lib/markdown.mjs'
import { spread } from '../../lib/statistics.mjs'

const WARMUP_ROUNDS = 3

export function printTable(head, rows) {
  console.log(`\n${table(head, rows)}\n`)
}

/**
 * Prints a table of `measures`, which maps titles to functions of a setup. Setups are interleaved, after a
 * warm-up with all measures.
 */
export async function compare(framework, setups, measures, rounds) {
  for (let round = 0; round < WARMUP_ROUNDS; round++)
    for (const measure of Object.values(measures)) for (const setup of setups) await measure(setup)
  const rows = []
  for (const [title, measure] of Object.entries(measures)) {
    const samples = setups.map(() => [])
    for (let round = 0; round < rounds; round++)
      for (const [index, setup] of setups.entries()) samples[index].push(await measure(setup))
    rows.push([title, ...samples.map(spread).map(range)])
  }
  printTable([framework, ...setups.map(({ kind }) => kind)], rows)
}

export function outcomeText({ calls, failed, slow, longestMs }) {
  return `of ${calls}: ${failed} failed, ${slow} above 1 s, longest ${longestMs} ms`
}
