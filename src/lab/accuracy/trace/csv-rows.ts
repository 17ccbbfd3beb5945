/** Beats as CSV, as programs and spreadsheets write it: any separator, quotes, and the three columns in any order among others. */
import { BadText, decodeText } from '../../../options/text-file.js'
import { TRACE_LIMITS } from './limits.js'
import { readIntegers } from './read-integers.js'

const NAMES = ['seq', 'send_us', 'recv_us'] as const
export const CSV_HEADING = NAMES.join()
/** Columns that a file of several links has. */
const LINK_NAMES = ['link', 'observer', 'subject', 'interval_ms'] as const
/** A blank stands for any run of them. */
const SEPARATORS = [',', ';', '\t', '|', ' ']
/** With its blank: `#REF!` is what a spreadsheet has made of a number. */
const REMARK = /^\s*#(?: |$)/
/** What R, pandas and databases write for a value that is not there. */
const NO_VALUE = /^(?:|na|n\/a|#n\/a|nan|null|none|\\n)$/i
/** A column with gaps becomes one of fractions in many programs. Three zeros may be thousands, and are not taken. */
const WHOLE = /^([+-]?\d+)(?:[.,](?!000$)0+)?$/
/** Groups of three that cannot be a fraction: there are two separators, or one that is never a decimal point. */
const GROUPED = /^[+-]?\d{1,3}(?:([.,])\d{3}(?:\1\d{3})+|(?:[\s'’]\d{3})+)$/

/** What a row says of its link; empty, or 0, where it says nothing. */
export interface CsvLink {
  readonly link: string
  readonly observer: string
  readonly subject: string
  readonly intervalMs: number
}

export class CsvRows {
  /** Of the row that was read last. */
  link: CsvLink = { link: '', observer: '', subject: '', intervalMs: 0 }
  readonly #separator: string
  /** Where each of `NAMES` is among the cells. */
  readonly #places: readonly number[]
  readonly #linkPlaces: readonly number[]
  readonly #width: number
  readonly #isPlain: boolean
  /** The lines so far of a row that has a line end between quotes. */
  #begun = ''

  private constructor(separator: string, places: readonly number[], names: readonly string[]) {
    const width = names.length
    this.#linkPlaces = LINK_NAMES.map((name) => names.indexOf(bare(name)))
    this.#separator = separator
    this.#places = places
    this.#width = width
    this.#isPlain = separator === ',' && width === NAMES.length && places.every((place, i) => place === i)
  }

  /** Undefined for a line that is no heading. Throws `BadText`. */
  static under(heading: string): CsvRows | undefined {
    for (const separator of SEPARATORS) {
      const names = cellsOf(heading, separator)?.map(bare) ?? []
      const places = NAMES.map((name) => names.indexOf(bare(name)))
      if (places.includes(-1)) continue
      const double = NAMES.find((name, i) => names.lastIndexOf(bare(name)) !== places[i])
      if (double !== undefined) throw new BadText(`two columns are named ${double}`)
      return new CsvRows(separator, places, names)
    }
    return undefined
  }

  get hasOtherColumns(): boolean {
    return this.#width > NAMES.length
  }

  get isWithinQuotes(): boolean {
    return this.#begun !== ''
  }

  /** Sequence, sent and arrived (NaN: lost) into `row`; false for a line that gives no beat. Throws `BadText`. */
  read(bytes: Uint8Array, from: number, until: number, row: Float64Array): boolean {
    if (this.#isPlain && this.#begun === '' && readIntegers(bytes, from, until, row, NAMES.length))
      return true
    const line = this.#begun + decodeText(bytes.subarray(from, until))
    if (REMARK.test(line) && this.#places.includes(0)) return false
    const cells = cellsOf(line, this.#separator)
    this.#begun = cells === undefined ? `${line}\n` : ''
    if (this.#begun.length > TRACE_LIMITS.lineBytesMax) throw new BadText('a quote is never closed')
    if (cells === undefined || cells.every((cell) => cell === '')) return false
    this.#refuseOtherWidth(cells)
    for (const [index, name] of NAMES.entries())
      row[index] = numberOf(cells[this.#places[index]!] ?? '', name)
    const [link = '', observer = '', subject = '', interval = ''] = this.#linkPlaces.map(
      (place) => cells[place],
    )
    const intervalMs = Number(interval.replace(',', '.'))
    // What is no interval is left to be taken from the beats.
    this.link = { link, observer, subject, intervalMs: Number.isFinite(intervalMs) ? intervalMs : 0 }
    return true
  }

  /** A cell too many or too few moves the others under another heading. */
  #refuseOtherWidth(cells: readonly string[]): void {
    const width = this.#width
    const needed = Math.max(...this.#places) + 1
    // Editors take a tab or a blank off the end of a line, and with it the empty cell of a lost beat.
    const mayEndEarly = this.#separator.trim() === '' && this.#places[2] === needed - 1
    const isLoose = this.#separator === ' '
    const least = isLoose ? width - (mayEndEarly && needed === width ? 1 : 0) : needed - (mayEndEarly ? 1 : 0)
    if (cells.length >= least && cells.slice(width).every((cell) => cell === '')) return
    throw new BadText(`it has ${cells.length} cell(s), and the heading ${width}`)
  }
}

/** `Send (µs)` is `send_us`. */
function bare(name: string): string {
  return name
    .toLowerCase()
    .replace(/[µμ]/g, 'u')
    .replace(/[^a-z0-9]/g, '')
}

/** Without their quotes and blanks. Undefined while a quote is open. */
function cellsOf(line: string, separator: string): string[] | undefined {
  const text = separator === ' ' ? line.trim().replace(/\s+/g, ' ') : line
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

function numberOf(cell: string, name: (typeof NAMES)[number]): number {
  if (name === 'recv_us' && NO_VALUE.test(cell)) return Number.NaN
  const value = Number(GROUPED.test(cell) ? cell.replace(/[^\d-]/g, '') : WHOLE.exec(cell)?.[1])
  if (Number.isSafeInteger(value)) return value
  const expected = /\de[+-]?\d/i.test(cell)
    ? 'all digits of a whole number: an exponent may have lost some, so format the column as a number and save it again'
    : `a whole number without separators${name === 'recv_us' ? ', or nothing for a lost beat' : ''}`
  throw new BadText(`${name} is ${quoted(cell)}: expected ${expected}`)
}

/** Enough of a text to find it by. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}...` : text)
}
