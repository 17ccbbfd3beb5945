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
import { checkInterval, withLossMarkers } from './csv-links.js'
import { CsvNumbers, quoted } from './csv-numbers.js'
import { TRACE_LIMITS } from './limits.js'
import { numberProbes } from './number-probes.js'
import { type Column, OtherColumns } from './other-columns.js'
import { readIntegers } from './read-integers.js'
import type { Caveats } from './reader.js'
import { SummaryRows } from './summary-rows.js'
import type { LinkTrace } from './trace.js'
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
  readonly #separator: string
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
    separator: string,
    headings: readonly string[],
  ) {
    const names = headings.map(normalizeName)
    const subject = ['subject', ...(layout.isRoundTrip ? TARGET_NAMES : [])].find((name) =>
      names.includes(name),
    )
    this.#linkColumnIndexes = LINK_NAMES.map((name) =>
      names.indexOf(normalizeName(name === 'subject' ? (subject ?? name) : name)),
    )
    this.#separator = separator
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
    const cells = cellsOf(line, this.#separator) ?? []
    return (
      cells.length === this.#width &&
      this.#columnIndexes.every((index) => /^-?\d[\d\s.,:+TZ-]*$/.test(cells[index]!))
    )
  }

  /** Applies the rules that need all rows. `links` are in order of their first row. Throws `BadText`. */
  finish(links: readonly LinkTrace[], caveats: Caveats, zeroRtt: ZeroMeaning | undefined): LinkTrace[] {
    this.#numbers.finish()
    const seen = [...this.#links.values()]
    if (this.layout.lacksRttUnit === true) caveats.assumptions.add(RTT_ASSUMPTION)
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
    const cells = cellsOf(line, this.#separator)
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
    if (!isWider || this.#separator !== ',') return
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
    const mayEndEarly = this.#separator.trim() === '' && this.#columnIndexes.at(-1) === needed - 1
    const isSpaceSeparated = this.#separator === ' '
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
