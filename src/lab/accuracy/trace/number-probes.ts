/** Turns the rows of a round-trip CSV file into links: one per series, with a heartbeat for every probe. */
import { BadText } from '../../../base/options/text-file.js'
import type { CsvLayout } from './csv-layouts.js'
import { checkProbes } from './csv-links.js'
import { GapEvidence } from './gap-evidence.js'
import { TRACE_LIMITS } from './limits.js'
import { type Label, type OtherColumns, rowsBy, seriesLabels } from './other-columns.js'
import { placeProbes } from './probe-gaps.js'
import { gapsOf, type Probes, probesOf } from './probe-times.js'
import type { Caveats } from './reader.js'
import { LinkBuilder, type LinkTrace } from './trace.js'

const ARRIVAL_ASSUMPTION =
  'Read the times as those of the replies, because they are more regular after subtracting the round trips.'

interface Series {
  readonly link: LinkTrace
  readonly probes: Probes
  /** The file's sequence number of each probe. */
  readonly numbers: Float64Array | undefined
  /** The labels that were not used to separate series. */
  readonly ignored: readonly Label[]
}

/** `links` have one heartbeat per row, and `others` their further columns. Throws `BadText`. */
export function numberProbes(
  links: readonly LinkTrace[],
  others: readonly OtherColumns[],
  layout: CsvLayout,
  resolutionMs: number,
  { assumptions, doubts }: Caveats,
): LinkTrace[] {
  const all = links.flatMap((link, i) => seriesIn(link, others[i]!, resolutionMs, assumptions))
  if (all.length > TRACE_LIMITS.linksMax) throw new BadText(`more than ${TRACE_LIMITS.linksMax} links`)
  const evidence = new GapEvidence()
  let total = 0
  const numbered = all.map(({ link, probes, numbers, ignored }) => {
    checkProbes(probes, layout)
    refuseEqualTimes(link, probes)
    if (probes.hadArrivalTimes) assumptions.add(ARRIVAL_ASSUMPTION)
    const placement = placeProbes(probes, numbers, resolutionMs, assumptions)
    const builder = new LinkBuilder({ ...link, intervalMs: 0 })
    for (const [i, shiftMs] of placement.shiftsMs.entries())
      builder.add(placement.sequences[i]!, probes.sentMs[i]! + shiftMs, probes.arrivedMs[i]! + shiftMs)
    total += builder.span
    if (total > TRACE_LIMITS.beatsMax)
      throw new BadText(`the timestamps span more than ${TRACE_LIMITS.beatsMax} probes. Check for an outlier`)
    const inferredLosses = evidence.add(probes, placement, ignored)
    return { ...builder.finish(), ...(inferredLosses > 0 && { inferredLosses }) }
  })
  const ignored = new Set(all.flatMap((series) => series.ignored.map(({ name }) => name)))
  if (ignored.size > 0)
    assumptions.add(`Ignored ${columnsText([...ignored])}. To separate series by a column, name it link.`)
  const doubt = evidence.doubt()
  if (doubt !== undefined) doubts.add(doubt)
  return numbered
}

function seriesIn(
  link: LinkTrace,
  others: OtherColumns,
  resolutionMs: number,
  assumptions: Set<string>,
): Series[] {
  const { labels, sequences } = others
  const whole = probesOf(link, Uint32Array.from(link.sentMs.keys()), resolutionMs)
  const chosen = seriesLabels(link, whole, labels, resolutionMs)
  if (chosen.length > 0)
    assumptions.add(
      `Found several series, and separated them by ${columnsText(chosen.map(({ name }) => name))}.`,
    )
  return [...rowsBy(chosen, whole.rows)].map(([name, rows]) => {
    const probes = chosen.length === 0 ? whole : probesOf(link, rows, resolutionMs)
    return {
      link: chosen.length === 0 ? link : { ...link, subject: `${link.subject} ${name}` },
      probes,
      numbers: sequences.length === 0 ? undefined : Float64Array.from(probes.rows, (row) => sequences[row]!),
      ignored: labels.filter((label) => !chosen.includes(label)),
    }
  })
}

/** Replies may arrive at the same time, but a prober does not send twice at once. */
function refuseEqualTimes({ sentMs }: LinkTrace, probes: Probes): void {
  const { rows } = probes
  if (gapsOf(probes.sentMs).some((ms, i) => ms === 0 && sentMs[rows[i]!] === sentMs[rows[i + 1]!]))
    throw new BadText(
      'two probes have the same timestamp. Record fractions of a second, or tell targets apart by a column named subject',
    )
}

function columnsText(names: readonly string[]): string {
  return `the column${names.length === 1 ? '' : 's'} ${names.join(', ')}`
}
