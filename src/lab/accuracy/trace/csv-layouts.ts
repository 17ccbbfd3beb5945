/** The two CSV layouts of a trace: one-way heartbeats, and probes with a round-trip time. */
import { BadText } from '../../../base/options/text-file.js'
import { type CsvNumbers, quoted } from './csv-numbers.js'

/** Spellings of a missing value in R, pandas, databases and probing tools. */
export const NO_VALUE = /^(?:|-|na|n\/a|#n\/a|nan|null|none|\\n|lost|timeout)$/i
const SCIENTIFIC = /^-?\d(?:[.,]\d+)?e[+-]?0?\d$/i
const DATE_LIKE = /\d[-/:]\d/
const ISO_TIME = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d:\d\d)(?:[.,](\d+))? ?(Z|UTC|[+-]\d\d(?::?\d\d)?)?$/

export interface CsvLayout {
  /** The required columns. The last one is empty for a lost heartbeat. */
  readonly columns: readonly string[]
  readonly isRoundTrip: boolean
  /** Whether the name of the time column, or of the round-trip column, states no unit. */
  readonly lacksTimeUnit?: boolean
  readonly lacksRttUnit?: boolean
  /** For round trips: the value of the last digit of a time that `read` has accepted. */
  resolutionUs?(time: string, numbers: CsvNumbers): number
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

export const SEQUENCE_NAMES = [
  'seq',
  'icmp_seq',
  'icmp_req',
  'sequence',
  'seq_no',
  'seq_num',
  'sequence_number',
]
/** Columns that can mark a probe as lost although it has a round trip, usually the timeout. */
export const LOSS_MARKS: Readonly<Record<string, RegExp>> = {
  status: /^(?:timeout|timed.?out|lost|fail(?:ed|ure)?|unreachable)$/i,
  success: /^(?:false|no|0)$/i,
  lost: /^(?:true|yes)$/i,
}

export const RTT_ASSUMPTION =
  'Read the column rtt as milliseconds. For another unit, name it rtt_s or rtt_us.'

type Column = readonly [name: string, unitUs?: number]

const withUnits = (name: string): Column[] => [
  [`${name}_s`, 1e6],
  [`${name}_ms`, 1e3],
  [`${name}_us`, 1],
]
const TIME_COLUMNS = ['timestamp', 'datetime', 'ts', 'epoch', 'time', 'date'].flatMap((name): Column[] => [
  [name],
  ...withUnits(name),
])
const RTT_COLUMNS: readonly Column[] = [['rtt_ms', 1e3], ['rtt_us', 1], ['rtt_s', 1e6], ['rtt']]

/** If a header matches several layouts, the first applies. */
export const CSV_LAYOUTS = [
  ONE_WAY,
  ...RTT_COLUMNS.flatMap((rtt) => TIME_COLUMNS.map((time) => roundTrips(time, rtt))),
]

/** Numbers the probes by row. `numberProbes` later renumbers them, to account for missing rows. */
function roundTrips([column, unitUs]: Column, [rttColumn, rttUnitUs]: Column): CsvLayout {
  return {
    columns: [column, rttColumn],
    isRoundTrip: true,
    lacksTimeUnit: unitUs === undefined,
    lacksRttUnit: rttUnitUs === undefined,
    resolutionUs: (time, numbers) =>
      DATE_LIKE.test(time)
        ? 1e6 / 10 ** (ISO_TIME.exec(time)?.[3]?.length ?? 0)
        : (unitUs ?? unitUsOf(numbers.parse(time))) / 10 ** numbers.decimalPlaces(time),
    read([time = '', rtt = ''], numbers, rowIndex) {
      const sentUs = DATE_LIKE.test(time)
        ? isoTimeUs(time, column)
        : numericTimeUs(numbers.decimal(time, column), unitUs)
      const rttUs = (rttUnitUs ?? 1e3) * roundTrip(rtt, rttColumn, numbers)
      return [rowIndex, sentUs, rttUs >= 0 ? sentUs + Math.round(rttUs) : Number.NaN]
    },
  }
}

/** Returns NaN for a missing value. Unlike a timestamp, a duration is precise enough with an exponent. */
function roundTrip(cell: string, column: string, numbers: CsvNumbers): number {
  if (NO_VALUE.test(cell)) return Number.NaN
  return SCIENTIFIC.test(cell) ? Number(cell.replace(',', '.')) : numbers.decimal(cell, column)
}

/** Without a unit, the magnitude tells Unix time in seconds, milliseconds, microseconds and nanoseconds apart. */
function unitUsOf(time: number): number {
  return [1e6, 1e3, 1].find((unit) => time * unit < 1e17) ?? 1e-3
}

function numericTimeUs(time: number, unitUs: number | undefined): number {
  return Math.round(time * (unitUs ?? unitUsOf(time)))
}

/** A time without a zone is read as UTC, so that results do not depend on the machine. */
export function isoTimeUs(cell: string, column: string): number {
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
