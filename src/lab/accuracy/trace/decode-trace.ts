/**
 * Bytes of a trace file in, a trace out. Reads the format of `encode-trace.ts`, CSV as `csv-rows.ts` does, and the text of tools as `tool-rows.ts` does. Whatever the bytes
 * are, it throws `ERR_SKEIN_TRACE` or gives a trace within the bounds of `limits.ts`.
 */
import { SkeinError } from '../../../errors.js'
import { afterMark, BadText, decodeText, PlainBytes } from '../../../options/text-file.js'
import { CSV_HEADING, type CsvLink, CsvRows, quoted } from './csv-rows.js'
import { TRACE_FORMAT, TRACE_VERSION } from './encode-trace.js'
import { TRACE_LIMITS } from './limits.js'
import { LineSplitter } from './line-splitter.js'
import { readIntegers } from './read-integers.js'
import { type ToolRows, toolRowsUnder } from './tool-rows.js'
import { LinkBuilder, type LinkInfo, type Trace, withCommonIntervals } from './trace.js'

const BRACE = 0x7b
const NEWLINE = Uint8Array.of(0x0a)
const END_LINE = /^\s*\{\s*"end".*\}\s*$/
const SKEIN_COLUMNS = 4

interface Column {
  readonly observer: string
  readonly builder: LinkBuilder
  sequence: number
  sentUs: number
  delayUs: number
}

type Json = Readonly<Record<string, unknown>>

export class TraceDecoder {
  private readonly plain = new PlainBytes()
  private readonly lines = new LineSplitter()
  private readonly columns: Column[] = []
  private readonly pausesMs = new Map<string, number[]>()
  private readonly row = new Float64Array(SKEIN_COLUMNS)
  private format: 'unknown' | 'skein' | 'csv' | 'tool' = 'unknown'
  private csv: CsvRows | undefined
  private tool: ToolRows | undefined
  /** Of a file whose rows name their links. */
  private readonly named = new Map<string, Column>()
  /** Of a file that does not begin with a header. */
  private firstLine: string | undefined
  private title = ''
  private beatCount = 0
  private pauseCount = 0
  private isEnded = false

  push(chunk: Uint8Array): void {
    this.readLines(() => this.plain.push(chunk))
  }

  /** With `allowTruncated` what there is of a file that was cut short is taken for the whole. `isCut`: its last line is known to be torn. */
  finish(allowTruncated: boolean, isCut = false): Trace {
    this.readLines(() => this.plain.end())
    // A text file may do without the last line end. Of a recorder's file only the end is whole without it.
    const isLastWhole = this.format !== 'skein' || END_LINE.test(decodeText(this.lines.unended))
    if (isLastWhole && !isCut && this.lines.unended.length > 0) this.readLines(() => NEWLINE)
    if (this.format === 'unknown')
      throw this.firstLine === undefined ? noTrace('it is empty') : this.noHeading()
    if (this.format === 'skein' && !this.isEnded && !allowTruncated) throw truncated(this.beatCount)
    if (this.csv?.isWithinQuotes === true && !isCut) throw this.damaged('a quote is never closed')
    if (this.format === 'csv' && this.beatCount === 0) throw noTrace('it has a heading, and no beat below it')
    if (this.format === 'tool' && this.beatCount === 0) throw noTrace('no answer or packet is in it')
    this.refuseTooManyLost()
    const links = this.columns.map(({ observer, builder }) =>
      builder.finish(Float64Array.from(this.pausesMs.get(observer) ?? [])),
    )
    if (this.format === 'skein') return { title: this.title, links }
    this.refuseSentTwice()
    return {
      title: '',
      links: withCommonIntervals(links),
      ...(this.tool === undefined ? {} : { timing: this.tool.timing }),
    }
  }

  /** Beats read so far. */
  get beats(): number {
    return this.beatCount
  }

  /** Before there is room made for them: two rows can stand for a million beats. */
  private refuseTooManyLost(): void {
    const { beatsMax } = TRACE_LIMITS
    const beats = this.columns.reduce((sum, { builder }) => sum + builder.span, 0)
    if (beats <= beatsMax) return
    throw noTrace(
      `with the numbers that are missing, which count as lost, it has ${beats} beats, and ${beatsMax} may be: that is no loss. Number the beats of each link, and of each incarnation, one by one`,
    )
  }

  /** Of two beats with one number only one is played: where numbers begin again, the rest of the file would be dropped. */
  private refuseSentTwice(): void {
    const twice = this.columns.map(({ builder }) => builder.sentTwice).find(Number.isFinite)
    if (this.csv === undefined || twice === undefined) return
    throw noTrace(
      `seq ${twice} is sent at two times. Tell the links of one file, and the runs of a sender that was started again, apart by a column named link, observer or subject`,
    )
  }

  private readLines(bytesOf: () => Uint8Array): void {
    try {
      if (this.lines.push(bytesOf(), (bytes, from, until) => this.readLine(bytes, from, until))) return
    } catch (error) {
      if (!(error instanceof BadText)) throw error
      throw this.lines.lineNumber === 0 ? noTrace(error.message) : this.damaged(error.message)
    }
    this.lines.lineNumber += 1
    throw this.damaged(`a line is longer than ${TRACE_LIMITS.lineBytesMax} bytes`)
  }

  private readLine(bytes: Uint8Array, lineFrom: number, lineUntil: number): void {
    let from = afterMark(bytes, lineFrom)
    let until = lineUntil
    while (from < until && isBlank(bytes[from]!)) from += 1
    while (from < until && isBlank(bytes[until - 1]!)) until -= 1
    if (until === from) return
    if (this.isEnded) throw this.damaged('there is more after the end')
    // A tab at either end of a line of CSV stands beside an empty cell.
    if (this.format === 'unknown') this.readFirst(text(bytes, lineFrom, lineUntil))
    else if (this.tool !== undefined) this.readTool(this.tool, text(bytes, lineFrom, lineUntil))
    else if (bytes[from] === BRACE && this.csv?.hasOtherColumns !== true)
      this.readDeclaration(text(bytes, from, until))
    else if (this.csv === undefined) this.readBeat(bytes, from, until)
    else if (this.csv.read(bytes, lineFrom, lineUntil, this.row)) this.addCsvBeat(this.csv.link)
  }

  private readFirst(line: string): void {
    if (this.firstLine === undefined && line.trimStart().startsWith('{')) return this.readHeader(line)
    this.firstLine ??= line
    this.csv = CsvRows.under(line)
    this.tool = this.csv === undefined ? toolRowsUnder(line) : undefined
    if (this.csv !== undefined) this.format = 'csv'
    else if (this.tool !== undefined) {
      this.format = 'tool'
      this.readTool(this.tool, line)
    } else if (this.lines.lineNumber > TRACE_LIMITS.titleLinesMax) throw this.noHeading()
  }

  private readHeader(line: string): void {
    const header = this.json(line)
    if (header['format'] !== TRACE_FORMAT) throw this.damaged(`its format is not '${TRACE_FORMAT}'`)
    if (header['version'] !== TRACE_VERSION)
      throw this.damaged(`its version is ${String(header['version'])}, and this skein reads ${TRACE_VERSION}`)
    this.title = typeof header['title'] === 'string' ? header['title'] : ''
    this.format = 'skein'
  }

  private noHeading(): SkeinError {
    return noTrace(
      `it has neither a header of '${TRACE_FORMAT}' nor a heading with the columns ${CSV_HEADING}; it begins with ${quoted(this.firstLine ?? '')}. Of ping take the text of -D, of a capture that of tshark -T fields -E header=y -e frame.time_epoch`,
    )
  }

  private readDeclaration(line: string): void {
    const value = this.json(line)
    if (value['end'] === true) this.readEnd(value)
    else if (typeof value['paused'] === 'string') this.readPause(value['paused'], value)
    else if (value['link'] === this.columns.length) this.addLink(this.linkInfo(value))
    else throw this.damaged('neither a beat, nor the next link, a pause or the end')
  }

  private readEnd(value: Json): void {
    if (value['beats'] !== this.beatCount) {
      throw this.damaged(`${String(value['beats'])} beats were written and ${this.beatCount} are here`)
    }
    this.isEnded = true
  }

  private readPause(observer: string, value: Json): void {
    const { fromUs, untilUs } = value as { fromUs: unknown; untilUs: unknown }
    const pauses = this.pausesMs.get(observer) ?? []
    if (!isTime(fromUs) || !isTime(untilUs) || untilUs < fromUs)
      throw this.damaged('a pause ends before it begins')
    this.pauseCount += 1
    if (this.pauseCount > TRACE_LIMITS.pausesMax)
      throw this.damaged(`more than ${TRACE_LIMITS.pausesMax} pauses`)
    // Two that overlap are one: when a pause began is an estimate.
    const last = pauses.length - 1
    if (last > 0 && fromUs / 1000 <= pauses[last]!) pauses[last] = Math.max(pauses[last]!, untilUs / 1000)
    else pauses.push(fromUs / 1000, untilUs / 1000)
    this.pausesMs.set(observer, pauses)
  }

  private linkInfo(value: Json): LinkInfo {
    const { observer, subject, intervalMs, oneClock } = value
    const isWhole =
      typeof observer === 'string' &&
      typeof subject === 'string' &&
      typeof intervalMs === 'number' &&
      intervalMs > 0 &&
      typeof oneClock === 'boolean'
    if (!isWhole) throw this.damaged('a link needs observer, subject, intervalMs above 0 and oneClock')
    return { observer, subject, intervalMs, oneClock }
  }

  private addLink(info: LinkInfo): void {
    if (this.columns.length === TRACE_LIMITS.linksMax)
      throw this.damaged(`more than ${TRACE_LIMITS.linksMax} links`)
    const builder = new LinkBuilder(info)
    this.columns.push({ observer: info.observer, builder, sequence: 0, sentUs: 0, delayUs: 0 })
  }

  private readBeat(bytes: Uint8Array, from: number, until: number): void {
    const row = this.row
    const column = readIntegers(bytes, from, until, row, SKEIN_COLUMNS) ? this.columns[row[0]!] : undefined
    if (column === undefined)
      throw this.damaged(
        'a beat is four whole numbers (link, sequence, sent, delay) of a link that was declared',
      )
    column.sequence += row[1]!
    column.sentUs += row[2]!
    const isLost = Number.isNaN(row[3]!)
    if (!isLost) column.delayUs += row[3]!
    this.add(
      column,
      column.sequence,
      column.sentUs,
      isLost ? Number.POSITIVE_INFINITY : column.sentUs + column.delayUs,
    )
  }

  private readTool(tool: ToolRows, line: string): void {
    const beat = tool.read(line)
    if (beat === undefined) return
    const { link = '', observer, subject, sequence, sentUs, arrivedUs } = beat
    this.add(this.columnOf({ link, observer, subject, intervalMs: 0 }, true), sequence, sentUs, arrivedUs)
  }

  /** Its first row adds a link. */
  private columnOf({ link, observer, subject, intervalMs }: CsvLink, oneClock: boolean): Column {
    const key = `${link}\0${observer}\0${subject}`
    if (!this.named.has(key)) {
      this.addLink({
        observer: observer || 'observer',
        subject: subject || link || 'subject',
        intervalMs,
        oneClock,
      })
      this.named.set(key, this.columns.at(-1)!)
    }
    return this.named.get(key)!
  }

  private addCsvBeat(link: CsvLink): void {
    const row = this.row
    const arrivedUs = Number.isNaN(row[2]!) ? Number.POSITIVE_INFINITY : row[2]!
    this.add(this.columnOf(link, false), row[0]!, row[1]!, arrivedUs)
  }

  private add(column: Column, sequence: number, sentUs: number, arrivedUs: number): void {
    if (!isTime(sequence) || !isTime(sentUs)) throw this.damaged('numbers add up to more than fits')
    this.beatCount += 1
    if (this.beatCount > TRACE_LIMITS.beatsMax) throw this.damaged(`more than ${TRACE_LIMITS.beatsMax} beats`)
    column.builder.add(sequence, sentUs / 1000, arrivedUs / 1000)
  }

  private json(line: string): Json {
    try {
      const value: unknown = JSON.parse(line)
      if (typeof value === 'object' && value !== null) return value as Json
    } catch {
      // Told below, with the line's number.
    }
    throw this.damaged('no JSON object')
  }

  private damaged(what: string): SkeinError {
    return new SkeinError(
      'ERR_SKEIN_TRACE',
      `Not a trace, or damaged, in line ${this.lines.lineNumber}: ${what}.`,
    )
  }
}

function isTime(value: unknown): value is number {
  return Number.isSafeInteger(value)
}

function text(bytes: Uint8Array, from: number, until: number): string {
  return decodeText(bytes.subarray(from, until))
}

function isBlank(byte: number): boolean {
  return byte === 0x20 || byte === 0x09
}

function noTrace(why: string): SkeinError {
  return new SkeinError('ERR_SKEIN_TRACE', `Not a trace: ${why}.`)
}

export function truncated(beats: number, cause?: unknown): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TRACE',
    `The trace was cut short after ${beats} beats. They can be read with --allow-truncated.`,
    {
      cause,
    },
  )
}
