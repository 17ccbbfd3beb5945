// Formats figures as Markdown.

/** The first column holds labels, and the others hold figures. */
export function table(head, rows) {
  const line = (cells) => `| ${cells.map((cell) => `${cell}`.replaceAll('|', '\\|')).join(' | ')} |`
  return [line(head), `|---|${'--:|'.repeat(head.length - 1)}`, ...rows.map(line)].join('\n')
}

/** Rounds to three digits. An event that never happened has the time Infinity, which is null in JSON. */
export function figure(value) {
  if (value === null || value === Number.POSITIVE_INFINITY) return 'never'
  if (!Number.isFinite(value)) throw new Error(`a figure is ${value}: check the output of the benchmark`)
  return value.toLocaleString('en', { maximumSignificantDigits: 3 })
}

/** Formats a `spread` as its median and range. */
export function range({ median, min, max }) {
  return figure(min) === figure(max) ? figure(median) : `${figure(median)} (${figure(min)} to ${figure(max)})`
}

/** The caption for cells from `range`. */
export function medians(count, samples = 'interleaved rounds') {
  return count === 1 ? 'One run.' : `Medians of ${count} ${samples}, with their range.`
}
