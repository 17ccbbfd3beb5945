/** The two CSV layouts of a trace: one-way heartbeats, and probes with a round-trip time. */
import { BadText } from '../../../options/text-file.js'
import { type CsvNumbers, quoted } from './csv-numbers.js'

/** Spellings of a missing value in R, pandas, databases and probing tools. */
export const NO_VALUE = /^(?:|-|na|n\/a|#n\/a|nan|null|none|\\n|lost|timeout)$/i
const SCIENTIFIC = /^-?\d(?:[.,]\d+)?e[+-]?0?\d$/i
const ISO_TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d+))? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$/

export interface CsvLayout {
  /** The required columns. The last one is empty for a lost heartbeat. */
  readonly columns: readonly string[]
  readonly isRoundTrip: boolean
  /** Converts the cells of `columns` to sequence number, send time and arrival time (NaN if lost). */
  read(
    cells: readonly string[],
    numbers: CsvNumbers,
    rowIndex: number,
  ): [sequence: number, sentUs: number, arrivedUs: number]
}

export const ONE_WAY: CsvLayout = {
  columns: ['seq', 'send_us', 'recv_us'],
  isRoundTrip: false,
  read: ([sequence = '', sent = '', arrived = ''], numbers) => [
    numbers.whole(sequence, 'seq'),
    numbers.whole(sent, 'send_us'),
    NO_VALUE.test(arrived) ? Number.NaN : numbers.whole(arrived, 'recv_us'),
  ],
}

export const CSV_LAYOUTS = [
  ONE_WAY,
  roundTrips('timestamp'),
  roundTrips('timestamp_s', 1e6),
  roundTrips('timestamp_ms', 1e3),
  roundTrips('timestamp_us', 1),
]

/** Numbers the probes by row. `numberProbes` later renumbers them by time, to account for missing rows. */
function roundTrips(column: string, unitUs?: number): CsvLayout {
  return {
    columns: [column, 'rtt_ms'],
    isRoundTrip: true,
    read([time = '', rtt = ''], numbers, rowIndex) {
      const sentUs = /\d[-/:]\d/.test(time)
        ? isoTimeUs(time, column)
        : numericTimeUs(numbers.decimal(time, column), unitUs)
      const rttMs = roundTripMs(rtt, numbers)
      return [rowIndex, sentUs, rttMs > 0 ? sentUs + Math.round(1000 * rttMs) : Number.NaN]
    },
  }
}

/** Returns 0 for a missing value. Unlike a timestamp, a duration is precise enough with an exponent. */
function roundTripMs(cell: string, numbers: CsvNumbers): number {
  if (NO_VALUE.test(cell)) return 0
  return SCIENTIFIC.test(cell) ? Number(cell.replace(',', '.')) : numbers.decimal(cell, 'rtt_ms')
}

/** Without a unit, the magnitude tells Unix time in seconds, milliseconds, microseconds and nanoseconds apart. */
function numericTimeUs(time: number, unitUs: number | undefined): number {
  return Math.round(time * (unitUs ?? [1e6, 1e3, 1].find((unit) => time * unit < 1e17) ?? 1e-3))
}

/** A time without a zone is read as UTC, so that results do not depend on the machine. */
function isoTimeUs(cell: string, column: string): number {
  const [, date, time, fraction = '0', zone = 'Z'] = ISO_TIME.exec(cell) ?? []
  const offset = zone.replace('UTC', 'Z').replace(/^[+-]\d\d$/, '$&:00')
  const ms = date === undefined ? Number.NaN : Date.parse(`${date}T${time}${offset}`)
  // `Date.parse` reads 30 February as a day in March.
  if (Number.isNaN(ms) || !new Date(`${date}T00:00Z`).toISOString().startsWith(date as string))
    throw new BadText(
      `${column} is ${quoted(cell)}: expected Unix time or ISO 8601, such as 2026-01-31T12:00:00.250Z`,
    )
  return 1000 * ms + Math.round(1e6 * Number(`0.${fraction}`))
}
