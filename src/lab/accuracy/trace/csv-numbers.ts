/**
 * Parses the numbers of one CSV file. "1,234" is a thousand in one locale and a fraction in another, so the
 * parser learns the file's decimal mark from unambiguous cells and until then presumes a fraction where that
 * is plausible. It rejects other ambiguous cells.
 */
import { BadText } from '../../../base/options/text-file.js'

type Mark = '.' | ','

const INTEGER = /^[+-]?\d+$/
const AMBIGUOUS = /^[+-]?[1-9]\d{0,2}([.,])\d{3}$/
/** Valid numbers by decimal mark. Spaces of any kind and apostrophes can only group digits. */
const FORMS = {
  '.': /^[+-]?(?:\d+|[1-9]\d{0,2}(?:[,\s'’]\d{3})+)(?:\.\d+)?$/,
  ',': /^[+-]?(?:\d+|[1-9]\d{0,2}(?:[.\s'’]\d{3})+)(?:,\d+)?$/,
}
/** In a column with this many positive integers, "1.200" is not presumed to be a fraction. */
const INTEGER_COLUMN_MIN = 10
/** Nor is it in times in milliseconds or in any microseconds, which are usually whole numbers. */
const WHOLE_COLUMNS = /(?<!^rtt|^interval)_ms$|_us$/
const UNAMBIGUOUS = 'an unambiguous number: use a decimal point and no thousands separator'

export class CsvNumbers {
  private decimalMark: Mark | undefined
  /** The ambiguous cell from which the mark was presumed, until another cell confirms the mark. */
  private presumed: { readonly cell: string; readonly column: string; fractions: number } | undefined
  private readonly integerCountByColumn = new Map<string, number>()

  constructor(private readonly separator: string) {}

  /** Learns the decimal mark from a cell that is valid with only one of the two. */
  learn(cell: string): void {
    if ((this.decimalMark !== undefined && this.presumed === undefined) || INTEGER.test(cell)) return
    const [point, comma] = [FORMS['.'].test(cell), FORMS[','].test(cell)]
    if (point === comma) return
    const mark = point ? '.' : ','
    if (this.presumed !== undefined && mark !== this.decimalMark)
      throw badNumber(this.presumed.cell, `an earlier ${this.presumed.column}`, UNAMBIGUOUS)
    this.decimalMark = mark
    this.presumed = undefined
  }

  /** Throws `BadText` if the rest of its column suggests that a presumed fraction was a thousand. */
  finish(): void {
    if (this.presumed === undefined) return
    const { cell, column, fractions } = this.presumed
    // A measurement with three decimals is a whole number only once in a thousand.
    const hasIntegers =
      (this.integerCountByColumn.get(column) ?? 0) >= Math.max(INTEGER_COLUMN_MIN, fractions / 100)
    if (hasIntegers || WHOLE_COLUMNS.test(column)) throw badNumber(cell, column, UNAMBIGUOUS)
  }

  /** Throws `BadText` unless the cell is a safe integer. */
  whole(cell: string, column: string): number {
    const mark = AMBIGUOUS.exec(cell)?.[1]
    if (mark === ',' && this.separator === ',') this.decimalMark ??= '.'
    const value = mark !== undefined && this.decimalMark === undefined ? Number.NaN : this.parse(cell)
    if (Number.isSafeInteger(value)) return value
    throw badNumber(cell, column, 'a whole number without separators')
  }

  /** Throws `BadText` unless the cell is a number. An ambiguous cell may be presumed to be a fraction. */
  decimal(cell: string, column: string): number {
    const mark = AMBIGUOUS.exec(cell)?.[1] as Mark | undefined
    const integers = this.integerCountByColumn.get(column) ?? 0
    if (mark !== undefined && this.decimalMark === undefined) {
      const isFraction = this.separator === ',' ? mark === '.' : integers < INTEGER_COLUMN_MIN
      if (!isFraction) throw badNumber(cell, column, UNAMBIGUOUS)
      this.decimalMark = mark
      if (this.separator !== ',') this.presumed = { cell, column, fractions: 0 }
    }
    if (mark !== undefined && this.presumed?.column === column) this.presumed.fractions += 1
    if (INTEGER.test(cell) && Number(cell) > 0) this.integerCountByColumn.set(column, integers + 1)
    const value = this.parse(cell)
    if (Number.isFinite(value)) return value
    throw badNumber(
      cell,
      column,
      `a number without a unit, with "${this.decimalMark ?? '.'}" as decimal mark`,
    )
  }

  /** The number of digits after the decimal mark of a valid cell. */
  decimalPlaces(cell: string): number {
    return cell.split(this.decimalMark ?? '.')[1]?.length ?? 0
  }

  /** Returns NaN unless the cell is a number with the known decimal mark. Learns nothing from it. */
  parse(cell: string): number {
    if (INTEGER.test(cell)) return Number(cell)
    const mark = this.decimalMark ?? '.'
    if (!FORMS[mark].test(cell)) return Number.NaN
    return Number(
      cell
        .split(mark)
        .map((part) => part.replace(/[^\d-]/g, ''))
        .join('.'),
    )
  }
}

function badNumber(cell: string, column: string, expected: string): BadText {
  const advice = /\de[+-]?\d/i.test(cell)
    ? 'all digits. An exponent may have lost some: format the column as a number and save it again'
    : expected
  return new BadText(`${column} is ${quoted(cell)}: expected ${advice}`)
}

/** Quotes the start of a string for an error message. */
export function quoted(text: string): string {
  return JSON.stringify(text.length > 60 ? `${text.slice(0, 60)}...` : text)
}
