/** A trace as CSV for other programs, which `csv-rows.ts` reads back. */
import { csvCell } from '../result-csv.js'
import { CSV_HEADING } from './csv-rows.js'
import type { LinkTrace } from './trace.js'

const PIECE_CHARACTERS = 256 * 1024

/** In pieces. Links are told apart by their numbers. Pauses of observers have no place in it. */
export function* traceCsv(links: readonly LinkTrace[]): Generator<string> {
  let text = `link,observer,subject,interval_ms,${CSV_HEADING}\n`
  for (const [link, { observer, subject, intervalMs, firstSequence, sentMs, arrivedMs }] of links.entries()) {
    const same = [link, observer, subject, intervalMs].map(csvCell).join()
    for (const [beat, ms] of arrivedMs.entries()) {
      const arrivedUs = Number.isFinite(ms) ? Math.round(1000 * ms) : ''
      text += `${same},${firstSequence + beat},${Math.round(1000 * sentMs[beat]!)},${arrivedUs}\n`
      if (text.length < PIECE_CHARACTERS) continue
      yield text
      text = ''
    }
  }
  yield text
}
