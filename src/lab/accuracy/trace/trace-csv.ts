/** Exports a trace as CSV that `csv-rows.ts` can read back. */
import { csvCell } from '../result-csv.js'
import { CSV_HEADING } from './csv-rows.js'
import type { LinkTrace } from './trace.js'

const PIECE_CHARACTERS = 256 * 1024

/** Yields the file in chunks. The format cannot represent observer pauses. */
export function* traceCsv(links: readonly LinkTrace[]): Generator<string> {
  let text = `link,observer,subject,interval_ms,${CSV_HEADING}\n`
  for (const [link, { observer, subject, intervalMs, firstSequence, sentMs, arrivedMs }] of links.entries()) {
    const linkCells = [link, observer, subject, intervalMs].map(csvCell).join()
    for (const [beat, ms] of arrivedMs.entries()) {
      const arrivedUs = Number.isFinite(ms) ? Math.round(1000 * ms) : ''
      text += `${linkCells},${firstSequence + beat},${Math.round(1000 * sentMs[beat]!)},${arrivedUs}\n`
      if (text.length < PIECE_CHARACTERS) continue
      yield text
      text = ''
    }
  }
  yield text
}
