/** Reads trace CSV from programs and spreadsheets, with any common separator, quoting and column order. */
import { BadText, decodeText } from '../../../base/options/text-file.js'
import {
  CSV_LAYOUTS,
  type CsvLayout,
  LOSS_MARKS,
  NO_VALUE,
  ONE_WAY,
  RTT_ASSUMPTION,
  SEQUENCE_NAMES,
} from './csv-layouts.js'
import { CsvNumbers, quoted } from './csv-numbers.js'
import { TRACE_LIMITS } from './limits.js'
import { type Column, type Label, OtherColumns, rowsBy, seriesLabels } from './other-columns.js'
import { type Placement, placeProbes } from './probe-gaps.js'
import {
  gapsOf,
  medianGap,
  offSchedule,
  type Probes,
  probesOf,
  SCHEDULE_TOLERANCE,
  SERIES_ROWS_MIN,
} from './probe-times.js'
import { readIntegers } from './read-integers.js'
import type { Caveats } from './reader.js'
import { LinkBuilder, type LinkTrace } from './trace.js'
import { withZerosRead, type ZeroMeaning } from './zero-round-trips.js'

export const CSV_HEADING = ONE_WAY.columns.join()
/** Optional columns that identify and describe a link. */
const LINK_NAMES = ['link', 'observer', 'subject', 'interval_ms'] as const
const TARGET_NAMES = ['host', 'target', 'peer']
/** A space matches any run of whitespace. */
const SEPARATORS = [',', ';', '\t', '|', ' ']
/**
 * A comment needs a space after `#`, so that the spreadsheet error `#REF!` is rejected rather than skipped.
 */
const COMMENT_LINE = /^\s*#(?: |$)/
/** Labels of a spreadsheet's summary row. */
const TOTALS = /^(?:(?:grand |sub)?totals?|sum|summe|gesamt|average|mean):?$/i

/** The link columns of a row. Missing values are empty or 0. */
export interface CsvLink {
  readonly link: string
  readonly observer: string
  readonly subject: string
  readonly intervalMs: number
}

export class CsvRows {
  /** The link of the last row read. */
  link: CsvLink = { link: '', observer: '', subject: '', intervalMs: 0 }
  /** The index of each of the layout's columns. */
  readonly #columnIndexes: readonly number[]
  readonly #linkColumnIndexes: readonly number[]
  /** These three describe the further columns of round trips. */
  readonly #sequenceIndex: number | undefined
  readonly #lossColumns: readonly Column[]
  readonly #labelColumns: readonly Column[]
  /** The columns that have marked a probe with a round trip as lost. */
  readonly #usedLossColumns = new Set<string>()
  readonly #width: number
  readonly #allowsFastPath: boolean
  /** The incomplete row, if a quoted cell spans lines. */
  #partialRow = ''

  readonly #numbers: CsvNumbers
  /** The number of rows, the declared interval and the further columns of each link so far. */
  readonly #links = new Map<string, { rows: number; intervalMs: number; others: OtherColumns }>()
  readonly #summary = new SummaryRows()
  #previousWidth: number | undefined
  /** The finest resolution of any timestamp, because programs omit trailing zeros. */
  #resolutionUs = Number.POSITIVE_INFINITY

  private constructor(
    readonly layout: CsvLayout,
    private readonly separator: string,
    headings: readonly string[],
  ) {
    const names = headings.map(normalizeName)
    const subject = ['subject', ...(layout.isRoundTrip ? TARGET_NAMES : [])].find((name) =>
      names.includes(name),
    )
    this.#linkColumnIndexes = LINK_NAMES.map((name) =>
      names.indexOf(normalizeName(name === 'subject' ? (subject ?? name) : name)),
    )
    this.#columnIndexes = layout.columns.map((name) => names.indexOf(normalizeName(name)))
    const used = [...this.#columnIndexes, ...this.#linkColumnIndexes]
    const others = headings
      .map((name, index) => ({ name, index }))
      .filter(({ index }) => layout.isRoundTrip && !used.includes(index))
    const sequenceNames = SEQUENCE_NAMES.map(normalizeName)
    this.#sequenceIndex = others.find(({ index }) => sequenceNames.includes(names[index]!))?.index
    this.#lossColumns = others
      .map(({ index }) => ({ name: names[index]!, index }))
      .filter(({ name }) => Object.hasOwn(LOSS_MARKS, name))
    this.#labelColumns = others.filter(
      ({ index }) => index !== this.#sequenceIndex && !Object.hasOwn(LOSS_MARKS, names[index]!),
    )
    this.#width = names.length
    this.#numbers = new CsvNumbers(separator)
    this.#allowsFastPath = separator === ',' && names.join() === ONE_WAY.columns.map(normalizeName).join()
  }

  /** Returns a reader for the rows below `heading`, or undefined if it is no header row. Throws `BadText`. */
  static under(heading: string): CsvRows | undefined {
    for (const separator of SEPARATORS) {
      const headings = cellsOf(heading, separator) ?? []
      const names = headings.map(normalizeName)
      const layout = CSV_LAYOUTS.find(({ columns }) =>
        columns.every((name) => names.includes(normalizeName(name))),
      )
      if (layout === undefined || (separator === ' ' && isTitle(names, layout))) continue
      const duplicate = [...layout.columns, ...LINK_NAMES].find(
        (name) => names.lastIndexOf(normalizeName(name)) !== names.indexOf(normalizeName(name)),
      )
      if (duplicate !== undefined) throw new BadText(`two columns are named ${duplicate}`)
      return new CsvRows(layout, separator, headings)
    }
    return undefined
  }

  /** What the header leaves open. Any column that the reader does not know might be the time. */
  get guesses(): string[] {
    const [time = ''] = this.layout.columns
    const isTimeGuessed = this.#labelColumns.length > 0 && !time.startsWith('timestamp')
    return [
      ...(isTimeGuessed
        ? [`Read the column ${time} as the time. For another column, name it timestamp.`]
        : []),
      ...(this.layout.lacksRttUnit === true ? [RTT_ASSUMPTION] : []),
    ]
  }

  get hasOtherColumns(): boolean {
    return this.#width > this.layout.columns.length
  }

  get isWithinQuotes(): boolean {
    return this.#partialRow !== ''
  }

  /**
   * Writes sequence, send time and arrival (NaN if lost) to `row`. Returns false for a line without data.
   * Throws `BadText`.
   */
  read(bytes: Uint8Array, from: number, until: number, row: Float64Array): boolean {
    const usedFastPath =
      this.#allowsFastPath && this.#partialRow === '' && readIntegers(bytes, from, until, row, this.#width)
    if (!usedFastPath && !this.#readCells(bytes, from, until, row)) return false
    this.#summary.add(row[1]!)
    return true
  }

  /** Describes an unlabelled sum or average among the rows read. */
  get summaryRow(): string | undefined {
    return this.#summary.find()
  }

  /** Whether a line from above the header is data rather than a title, as after sorting the whole file. */
  isDataRow(line: string): boolean {
    const cells = cellsOf(line, this.separator) ?? []
    return (
      cells.length === this.#width &&
      this.#columnIndexes.every((index) => /^-?\d[\d\s.,:+TZ-]*$/.test(cells[index]!))
    )
  }

  /** Applies the rules that need all rows. `links` are in order of their first row. Throws `BadText`. */
  finish(links: readonly LinkTrace[], caveats: Caveats, zeroRtt: ZeroMeaning | undefined): LinkTrace[] {
    this.#numbers.finish()
    const seen = [...this.#links.values()]
    for (const name of this.#usedLossColumns)
      caveats.assumptions.add(`Counted the probes that the column ${name} marks as failed as lost.`)
    const others = seen.map((link) => link.others)
    if (this.layout.isRoundTrip) {
      const probes = withZerosRead(links, zeroRtt, caveats)
      return numberProbes(probes, others, this.layout, this.#resolutionUs / 1000, caveats)
    }
    for (const [i, { intervalMs }] of seen.entries()) if (intervalMs > 0) checkInterval(links[i]!)
    return links.map(withLossMarkers)
  }

  #readCells(bytes: Uint8Array, from: number, until: number, row: Float64Array): boolean {
    const line = this.#partialRow + decodeText(bytes.subarray(from, until))
    if (COMMENT_LINE.test(line) && this.#columnIndexes.includes(0)) return false
    const cells = cellsOf(line, this.separator)
    this.#partialRow = cells === undefined ? `${line}\n` : ''
    if (this.#partialRow.length > TRACE_LIMITS.lineBytesMax) throw new BadText('a quote is never closed')
    if (cells === undefined || cells.every((cell) => cell === '')) return false
    const label = cells.find((cell) => TOTALS.test(cell))
    if (label !== undefined) throw new BadText(`${quoted(label)} marks a totals row. Remove it`)
    this.#refuseOtherWidth(cells)
    this.#refuseSplitNumber(cells)
    const values = this.#columnIndexes.map((index) => cells[index] ?? '')
    const [link = '', observer = '', subject = '', interval = ''] = this.#linkColumnIndexes.map(
      (index) => cells[index],
    )
    for (const cell of [...values, interval]) this.#numbers.learn(cell)
    const intervalMs = NO_VALUE.test(interval) ? 0 : this.#numbers.decimal(interval, 'interval_ms')
    if (intervalMs < 0) throw new BadText(`interval_ms is ${quoted(interval)}: expected a positive number`)
    const key = `${link}\0${observer}\0${subject}`
    const seen = this.#links.get(key) ?? { rows: 0, intervalMs, others: new OtherColumns(this.#labelColumns) }
    if (intervalMs > 0 && intervalMs !== seen.intervalMs)
      throw new BadText(
        `interval_ms changes to ${quoted(interval)} within a link. Remove the column, or start a new link with a column named link`,
      )
    this.#links.set(key, seen)
    row.set(this.layout.read(values, this.#numbers, seen.rows++))
    this.#readOtherColumns(cells, seen.others, row)
    this.#resolutionUs = Math.min(
      this.#resolutionUs,
      this.layout.resolutionUs?.(values[0]!, this.#numbers) ?? 1,
    )
    this.link = { link, observer, subject, intervalMs }
    return true
  }

  #readOtherColumns(cells: readonly string[], others: OtherColumns, row: Float64Array): void {
    const sequence = this.#sequenceIndex === undefined ? undefined : (cells[this.#sequenceIndex] ?? '')
    others.add(cells, sequence === undefined ? undefined : this.#numbers.parse(sequence))
    const mark = this.#lossColumns.find(({ name, index }) => LOSS_MARKS[name]!.test(cells[index] ?? ''))
    if (mark === undefined || Number.isNaN(row[2])) return
    this.#usedLossColumns.add(mark.name)
    row[2] = Number.NaN
  }

  /** An unquoted "1,200" spills into the next column. If the last column is empty, the row still seems to fit. */
  #refuseSplitNumber(cells: readonly string[]): void {
    const isWider = cells.length > Math.max(this.#width, this.#previousWidth ?? 0)
    this.#previousWidth = cells.length
    if (!isWider || this.separator !== ',') return
    const split = this.#columnIndexes
      .filter((index) => !this.#columnIndexes.includes(index + 1))
      .map((index) => `${cells[index]},${cells[index + 1]}`)
      .find((pair) => /^\d{1,3},\d{3}(?:\.\d+)?$/.test(pair))
    if (split !== undefined)
      throw new BadText(
        `the row has more cells than the header. If ${quoted(split)} is one number, remove its comma`,
      )
  }

  /** Rejects extra or missing cells, which would shift values into the wrong column. */
  #refuseOtherWidth(cells: readonly string[]): void {
    const width = this.#width
    const needed = Math.max(...this.#columnIndexes) + 1
    // Editors trim trailing whitespace, which removes the empty last cell of a lost heartbeat.
    const mayEndEarly = this.separator.trim() === '' && this.#columnIndexes.at(-1) === needed - 1
    const isSpaceSeparated = this.separator === ' '
    const cellsMin = isSpaceSeparated
      ? width - (mayEndEarly && needed === width ? 1 : 0)
      : needed - (mayEndEarly ? 1 : 0)
    if (cells.length >= cellsMin && cells.slice(width).every((cell) => cell === '')) return
    throw new BadText(`the row has ${cells.length} cell(s), but the header has ${width}`)
  }
}

/** A title such as "RTT over time" contains the column names too, among other words. */
function isTitle(words: readonly string[], { columns, lacksRttUnit }: CsvLayout): boolean {
  const known = [...columns, ...LINK_NAMES, ...TARGET_NAMES, 'seq'].map(normalizeName)
  const hasPlainWords = lacksRttUnit === true || ['time', 'date'].includes(columns[0]!)
  return hasPlainWords && words.some((word) => !known.includes(word))
}

/** Normalises a column name, so that `Send (µs)` matches `send_us`. */
function normalizeName(name: string): string {
  return name
    .toLowerCase()
    .replace(/[µμ]/g, 'u')
    .replace(/[^a-z0-9]/g, '')
}

/** Splits a line into unquoted, trimmed cells. Returns undefined if a quote is still open. */
function cellsOf(line: string, separator: string): string[] | undefined {
  // Where spaces separate cells, a no-break space between digit groups must not split the number.
  const text =
    separator === ' '
      ? line
          .trim()
          .replace(/(?<=\d)[\u00a0\u202f](?=\d{3}\b)/g, "'")
          .replace(/\s+/g, ' ')
      : line.replace(/[^\S\t\n ]/g, ' ')
  if (!text.includes('"')) return text.split(separator).map((cell) => cell.trim())
  const cells: string[] = []
  let cell = ''
  let isQuoted = false
  for (let at = 0; at < text.length; at += 1) {
    const letter = text[at]!
    if (isQuoted && letter === '"' && text[at + 1] === '"') cell += text[at++]
    else if (letter === '"' && (isQuoted || cell.trim() === '')) isQuoted = !isQuoted
    else if (isQuoted || letter !== separator) cell += letter
    else {
      cells.push(cell.trim())
      cell = ''
    }
  }
  return isQuoted ? undefined : [...cells, cell.trim()]
}

// Turns the rows of a round-trip CSV file into links: one per series, with a heartbeat for every probe.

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
function numberProbes(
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

/** In a shorter file, an ordinary row can equal the sum of the others. */
const ROWS_MIN = 10
/** Allows for an average that was rounded to milliseconds. */
const MEAN_ERROR_US = 1000

/**
 * Recognises a spreadsheet's unlabelled sum or average row, which otherwise looks like a heartbeat.
 * `CsvRows` passes in each row's send time, and the decoder rejects a file with such a row.
 */
class SummaryRows {
  private rows = 0
  private sumUs = 0
  private lastUs = 0
  /** Only the row with the highest send time can be a sum. */
  private highestUs = 0
  private highestRow = 0
  private sumAboveHighestUs = 0

  add(sentUs: number): void {
    this.rows += 1
    if (sentUs > this.highestUs) {
      this.highestUs = sentUs
      this.highestRow = this.rows
      this.sumAboveHighestUs = this.sumUs
    }
    this.sumUs += sentUs
    this.lastUs = sentUs
  }

  /** Describes the summary row, or returns undefined if there is none. */
  find(): string | undefined {
    const { rows, sumUs, highestUs, highestRow } = this
    if (rows <= ROWS_MIN) return undefined
    const isSum = (us: number): boolean => Math.abs(highestUs / us - 1) < 1e-9
    if (isSum(sumUs - highestUs) || (highestRow > ROWS_MIN && isSum(this.sumAboveHighestUs)))
      return `${highestRow === rows ? 'the last row' : `data row ${highestRow}`} is a totals row`
    const isMean = highestRow === rows - 1 && Math.abs(this.lastUs - sumUs / rows) < MEAN_ERROR_US
    return isMean ? 'the last row is the average of the others' : undefined
  }
}

/** The schedule drifts during a longer gap, so its length says nothing about regularity. */
const TESTED_STEPS_MAX = 4
/**
 * The times are too irregular if the gaps off schedule exceed these shares of all gaps and of those with losses.
 * Two mixed series may show no losses at all, but then half of their gaps are too short.
 */
const IRREGULAR = { ofAll: 0.005, ofLossy: 0.25, ofAllWithoutLosses: 1 / 3 }
/** Mixed series and batches of probes leave many gaps. A network rarely loses this share. */
const IMPLAUSIBLE = { gapsMin: 3, share: 0.2 }

const REMEDY = 'Add a column seq with the sequence number of each probe'

/** Judges whether the losses that were inferred from gaps in the times of a CSV file can be believed. */
class GapEvidence {
  #gaps = 0
  #gapsOffSchedule = 0
  #lossyGaps = 0
  #inferred = 0
  /** The inferred losses at which a column changes its value, for columns that change almost only at gaps. */
  readonly #inferredByColumn = new Map<string, number>()

  /** Returns the number of losses that were inferred in this series. */
  add({ rows, sentMs }: Probes, placement: Placement, labels: readonly Label[]): number {
    const { intervalMs, errorMaxMs, sequences, shiftsMs, isInferred } = placement
    this.#gaps += rows.length - 1
    if (!isInferred) return 0
    const missingBefore = (i: number) => sequences[i]! - sequences[i - 1]! - 1
    for (let i = 1; i < rows.length; i += 1) {
      const gapMs = sentMs[i]! + shiftsMs[i]! - sentMs[i - 1]! - shiftsMs[i - 1]!
      const isOff = offSchedule(gapMs, intervalMs) > SCHEDULE_TOLERANCE + errorMaxMs / intervalMs
      if (isOff && missingBefore(i) < TESTED_STEPS_MAX) this.#gapsOffSchedule += 1
      if (missingBefore(i) > 0) this.#lossyGaps += 1
    }
    for (const { name, codes } of labels) {
      const changes = rows.map((_, i) => i).filter((i) => i > 0 && codes[rows[i]!] !== codes[rows[i - 1]!])
      const atGaps = changes.filter((i) => missingBefore(i) > 0)
      if (2 * atGaps.length <= changes.length) continue
      const before = this.#inferredByColumn.get(name) ?? 0
      this.#inferredByColumn.set(
        name,
        atGaps.reduce((sum, i) => sum + missingBefore(i), before),
      )
    }
    const inferred = sequences.at(-1)! - rows.length
    this.#inferred += inferred
    return inferred
  }

  /** Returns the reason and the remedy if the inferred losses cannot be believed. */
  doubt(): string | undefined {
    const [gaps, inferred, lossyGaps] = [this.#gaps, this.#inferred, this.#lossyGaps]
    const isScheduled = gaps < SERIES_ROWS_MIN || this.#gapsOffSchedule <= IRREGULAR.ofAllWithoutLosses * gaps
    if (inferred === 0 && isScheduled) return undefined
    const [column] = [...this.#inferredByColumn].find(([, count]) => 2 * count > inferred) ?? []
    if (column !== undefined)
      return `The times have gaps where the column ${column} changes, so the file may hold several series. If it does, rename that column to link. Otherwise remove it.`
    if (lossyGaps >= IMPLAUSIBLE.gapsMin && inferred > IMPLAUSIBLE.share * (gaps + inferred))
      return `The times have too many gaps to read them as losses: the file may hold several series, or batches of probes. ${REMEDY}, and tell series apart by a column named link.`
    if (this.#gapsOffSchedule > Math.max(IRREGULAR.ofAll * gaps, IRREGULAR.ofLossy * lossyGaps))
      return `The times are too irregular to tell a lost probe from a late one. ${REMEDY}. If the file holds several series, tell them apart by a column named link.`
    return undefined
  }
}

// Interprets what a single CSV row cannot show: loss markers, and implausible intervals and units.

const LOST = Number.POSITIVE_INFINITY
/** An `interval_ms` that differs from the send times by this factor has a wrong unit or separator. */
const INTERVAL_FACTOR_MAX = 10
/** Smaller timestamps (before 1973) count from an arbitrary origin, so their magnitude implies no unit. */
const UNIX_TIME_MIN_MS = 1e11
/** Such timestamps are read as seconds only if that gives an interval in this range. */
const RELATIVE_INTERVAL_MS = { min: 0.9, max: 10_000 }
/** If most values of a column `rtt` are larger, they are probably not milliseconds. */
const PLAUSIBLE_RTT_MAX_MS = 1000

/**
 * Treats a `recv_us` of 0 or -1 as a loss, and likewise a lone negative value such as -999. Such a value
 * remains a time if the delay that it implies is within the range of the link's other delays. The link's
 * times are in milliseconds, so the marker -1 appears as -0.001.
 */
function withLossMarkers(link: LinkTrace): LinkTrace {
  const { sentMs, arrivedMs, firstSequence } = link
  const unsent = sentMs.findIndex((ms, i) => ms <= 0 && i > 0 && sentMs[i - 1]! > 0)
  if (unsent >= 0)
    throw new BadText(
      `send_us falls to 0 or less at seq ${firstSequence + unsent}. Omit the row of a lost heartbeat whose send time is unknown`,
    )
  if (arrivedMs[0]! <= 0 || arrivedMs[0] === LOST) refuseUnknownStart(sentMs, 'send_us')
  // A negative clock has many distinct readings, whereas a marker is a single repeated value.
  const negative = arrivedMs.find((ms) => ms < -0.001)
  const isNegativeClock = arrivedMs.some((ms) => ms < -0.001 && ms !== negative)
  const isMarker = (ms: number) => ms === 0 || ms === -0.001 || (ms === negative && !isNegativeClock)
  if (!arrivedMs.some(isMarker)) return link
  let [least, most] = [Number.POSITIVE_INFINITY, Number.NEGATIVE_INFINITY]
  arrivedMs.forEach((ms, i) => {
    if (ms === LOST || isMarker(ms)) return
    least = Math.min(least, ms - sentMs[i]!)
    most = Math.max(most, ms - sentMs[i]!)
  })
  const isPlausible = (delayMs: number) => delayMs >= least && delayMs <= most
  return {
    ...link,
    arrivedMs: arrivedMs.map((ms, i) => (isMarker(ms) && !isPlausible(ms - sentMs[i]!) ? LOST : ms)),
  }
}

/** Throws `BadText` if the declared interval contradicts the send times. */
function checkInterval({ intervalMs, sentMs }: LinkTrace): void {
  const gapMs = medianGap(sentMs)
  if (Math.max(gapMs / intervalMs, intervalMs / gapMs) > INTERVAL_FACTOR_MAX)
    throw new BadText(
      `interval_ms is ${intervalMs}, but heartbeats were sent ${gapMs} ms apart. Check the units and thousands separators`,
    )
}

/** Throws `BadText` if the unit of a column is unclear, or the first time is a loss marker. */
function checkProbes(probes: Probes, layout: CsvLayout): void {
  const { sentMs, arrivedMs } = probes
  const column = layout.columns[0]!
  if (layout.lacksRttUnit === true) refuseImplausibleRtt(probes)
  if (arrivedMs[0] === LOST) refuseUnknownStart(sentMs, column)
  const intervalMs = medianGap(sentMs)
  const isImplausibleAsSeconds =
    intervalMs < RELATIVE_INTERVAL_MS.min || intervalMs > RELATIVE_INTERVAL_MS.max
  if (layout.lacksTimeUnit === true && sentMs[0]! < UNIX_TIME_MIN_MS && isImplausibleAsSeconds)
    throw new BadText(
      `the unit of ${column} is unclear. Name the column ${column}_s, ${column}_ms or ${column}_us, or use ISO 8601`,
    )
}

function refuseImplausibleRtt({ sentMs, arrivedMs }: Probes): void {
  const rttsMs = arrivedMs.map((ms, i) => ms - sentMs[i]!).filter(Number.isFinite)
  if (2 * rttsMs.filter((ms) => ms > PLAUSIBLE_RTT_MAX_MS).length > rttsMs.length)
    throw new BadText(
      `the unit of rtt is unclear, because most values exceed ${PLAUSIBLE_RTT_MAX_MS}. Name the column rtt_ms or rtt_us`,
    )
}

/** A first send time of 0 or less is a loss marker, not the clock's origin, if the next one is far away. */
function refuseUnknownStart(sentMs: Float64Array, column: string): void {
  const next = sentMs.findIndex((ms) => ms !== sentMs[0])
  if (sentMs[0]! <= 0 && sentMs[next]! - sentMs[0]! > INTERVAL_FACTOR_MAX * medianGap(sentMs))
    throw new BadText(
      `${column} is 0 or less, far from the other times. Omit the row of a lost heartbeat whose send time is unknown`,
    )
}
