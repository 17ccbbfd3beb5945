// Formats the headline figures as Markdown tables.
import { PARTS } from './parts.mjs'

export function tablesOf(parts, samples, { machine, rounds, nodes }) {
  const head = `Medians of ${rounds} interleaved rounds (lowest to highest) on ${machine}:`
  const tables = parts.map((part) => {
    const { title, columns = [], rows } = PARTS[part]
    const lines = rows(samples[part], { nodes }).map(
      ({ what, unit, median, min, max, ratios = [] }) =>
        `| ${[what, `${shown(median, unit)} (${shown(min, unit)} to ${shown(max, unit)})`, ...ratios.map(times)].join(' | ')} |`,
    )
    return [
      `${title({ nodes })}:`,
      '',
      `| | median |${columns.map((column) => ` ${column} |`).join('')}`,
      `|${'---|'.repeat(2 + columns.length)}`,
      ...lines,
    ].join('\n')
  })
  return [head, ...tables].join('\n\n')
}

/** Replaces the text between the two HTML comments that mark the section. */
export function withSection(page, name, text) {
  const [begin, end] = [`<!-- ${name} -->`, `<!-- end of ${name} -->`]
  const [from, to] = [page.indexOf(begin), page.indexOf(end)]
  if (from < 0 || to < from)
    throw new Error(`the page has no section between ${begin} and ${end}: put both in`)
  return `${page.slice(0, from + begin.length)}\n${text}\n${page.slice(to)}`
}

function times(ratio) {
  return ratio === null ? '-' : `${ratio.toFixed(2)} times`
}

function shown(value, unit) {
  if (value === null) return 'never'
  if (unit === 'us') return `${value.toFixed(0)} µs`
  if (unit === 'ms') return `${(value / 1000).toFixed(value < 1000 ? 2 : 1)} s`
  return value >= 1e6 ? `${(value / 1e6).toFixed(1)} M/s` : `${(value / 1000).toFixed(1)} k/s`
}
