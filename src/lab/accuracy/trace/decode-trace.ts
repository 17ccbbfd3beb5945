/**
 * Decodes a byte stream in any trace format: skein's (`encode-trace.ts`), CSV (`csv-rows.ts`) or tool output
 * (`toolRowsUnder`). Any input yields either a trace within `TRACE_LIMITS` or `ERR_SKEIN_TRACE`.
 */
import { SkeinError } from '../../../base/errors.js'
import { BadText, decodeText, jsonExcerpt } from '../../../base/options/text-file.js'
import { quoted } from './csv-numbers.js'
import { CSV_HEADING, type CsvLink, CsvRows } from './csv-rows.js'
import { TRACE_FORMAT, TRACE_VERSION } from './encode-trace.js'
import { TRACE_LIMITS } from './limits.js'
import { LineSplitter } from './line-splitter.js'
import { isPingLine, microseconds, PING_COMMANDS } from './ping-lines.js'
import { PingRows } from './ping-rows.js'
import { medianGap } from './probe-times.js'
import { readIntegers } from './read-integers.js'
import { type Caveats, type ToolBeat, type ToolRows, unwrapped } from './reader.js'
import { LinkBuilder, type LinkInfo, type Trace, withCommonIntervals, withUsualInterval } from './trace.js'
import type { ZeroMeaning } from './zero-round-trips.js'

const BRACE = 0x7b
const NEWLINE = Uint8Array.of(0x0a)
const END_LINE = /^\s*\{\s*"end".*\}\s*$/
const SKEIN_COLUMNS = 4

/** A link being decoded. The numbers are running sums, because skein's format stores deltas. */
interface LinkState {
  readonly observer: string
  readonly builder: LinkBuilder
  sequence: number
  sentUs: number
  delayUs: number
}

type Json = Readonly<Record<string, unknown>>

export class TraceDecoder {
  private readonly lines = new LineSplitter()
  private readonly linkStates: LinkState[] = []
  private readonly pausesMs = new Map<string, number[]>()
  private readonly row = new Float64Array(SKEIN_COLUMNS)
  private format: 'unknown' | 'skein' | 'csv' | 'tool' = 'unknown'
  private csv: CsvRows | undefined
  private tool: ToolRows | undefined
  /** The links of a CSV file or tool output, by name. */
  private readonly linksByName = new Map<string, LinkState>()
  /** Kept for the error message if no header is found. */
  private firstLine: string | undefined
  private title = ''
  private readonly caveats: Caveats = { assumptions: new Set(), doubts: new Set() }
  private beatCount = 0
  private pauseCount = 0
  private isEnded = false

  constructor(private readonly zeroRtt?: ZeroMeaning) {}

  /**
   * `allowTruncated` accepts a file without its end marker. `endsMidStream` discards the incomplete last
   * line.
   */
  finish(allowTruncated: boolean, endsMidStream = false): Trace {
    // Text files may lack the final newline. In skein's format, only the end marker is complete without one.
    const isLastWhole = this.format !== 'skein' || END_LINE.test(Buffer.from(this.lines.unended).toString())
    if (isLastWhole && !endsMidStream && this.lines.unended.length > 0) this.push(NEWLINE)
    if (this.format === 'unknown')
      throw this.firstLine === undefined ? this.traceError('the file is empty') : this.noHeading()
    if (this.format === 'skein' && !this.isEnded && !allowTruncated) throw truncated(this.beatCount)
    if (this.csv?.isWithinQuotes === true && !endsMidStream) throw this.lineError('a quote is never closed')
    if (this.format === 'csv' && this.beatCount === 0)
      throw this.traceError('the file has a header but no data rows')
    if (this.format === 'tool' && this.beatCount === 0)
      throw this.traceError('the file contains no replies or packets')
    const summaryRow = this.csv?.summaryRow
    if (summaryRow !== undefined) throw this.traceError(`${summaryRow}. Remove it`)
    const { caveats } = this
    for (const beat of this.tool?.finish(caveats) ?? []) this.addToolBeat(beat)
    this.refuseTooManyLost()
    const links = this.linkStates.map(({ observer, builder }) =>
      builder.finish(Float64Array.from(this.pausesMs.get(observer) ?? [])),
    )
    if (this.format === 'skein') return { title: this.title, links }
    this.refuseSentTwice()
    const timing = this.csv?.layout.isRoundTrip === true ? 'round trips' : this.tool?.timing
    try {
      const isPing = this.tool?.timing === 'round trips'
      const own = isPing ? links.map((link) => withUsualInterval(link, medianGap(link.sentMs))) : links
      const complete = withCommonIntervals(this.csv?.finish(links, caveats, this.zeroRtt) ?? own)
      const { assumptions, doubts } = caveats
      return {
        title: '',
        links: complete,
        ...(timing && { timing }),
        ...(assumptions.size > 0 && { assumptions: [...assumptions] }),
        ...(doubts.size > 0 && { doubts: [...doubts] }),
      }
    } catch (error) {
      throw error instanceof BadText ? this.traceError(error.message) : error
    }
  }

  /** Heartbeats read so far. */
  get beats(): number {
    return this.beatCount
  }

  /** Checks the size before allocating, because two rows can imply a million lost heartbeats. */
  private refuseTooManyLost(): void {
    const { beatsMax } = TRACE_LIMITS
    const beats = this.linkStates.reduce((sum, { builder }) => sum + builder.span, 0)
    if (beats <= beatsMax) return
    throw this.traceError(
      `the sequence numbers span ${beats} heartbeats; the maximum is ${beatsMax}. Number the heartbeats of each link and incarnation consecutively`,
    )
  }

  /**
   * Rejects reused sequence numbers. Otherwise all rows after a sender restart would be dropped as
   * duplicates.
   */
  private refuseSentTwice(): void {
    const twice = this.linkStates.map(({ builder }) => builder.sentTwice).find(Number.isFinite)
    if (this.csv === undefined || twice === undefined) return
    throw this.traceError(
      `seq ${twice} has two different send times. Distinguish links and sender restarts with a column named link, observer or subject`,
    )
  }

  push(chunk: Uint8Array): void {
    try {
      if (this.lines.push(chunk, (bytes, from, until) => this.readLine(bytes, from, until))) return
    } catch (error) {
      if (!(error instanceof BadText)) throw error
      throw this.lineError(error.message)
    }
    this.lines.lineNumber += 1
    throw this.lineError(`a line is longer than ${TRACE_LIMITS.lineBytesMax} bytes`)
  }

  private readLine(bytes: Uint8Array, lineFrom: number, lineUntil: number): void {
    let from = afterMark(bytes, lineFrom)
    let until = lineUntil
    while (from < until && isBlank(bytes[from]!)) from += 1
    while (from < until && isBlank(bytes[until - 1]!)) until -= 1
    if (until === from) return
    if (this.isEnded) throw this.lineError('unexpected data after the end marker')
    // Pass CSV lines untrimmed: a leading or trailing tab delimits an empty cell.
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
    for (const guess of this.csv?.guesses ?? []) this.caveats.assumptions.add(guess)
    if (this.csv?.isDataRow(this.firstLine) === true)
      throw this.lineError('the header follows data rows. Move it to the top')
    this.tool = this.csv === undefined ? toolRowsUnder(plainSpaces(line)) : undefined
    if (this.csv !== undefined) this.format = 'csv'
    else if (this.tool !== undefined) {
      this.format = 'tool'
      this.readTool(this.tool, line)
    } else if (this.lines.lineNumber > TRACE_LIMITS.titleLinesMax) throw this.noHeading()
  }

  private readHeader(line: string): void {
    const header = this.json(line)
    if (header['format'] !== TRACE_FORMAT) throw this.lineError(`the format is not '${TRACE_FORMAT}'`)
    if (header['version'] !== TRACE_VERSION)
      throw this.lineError(
        `format version ${jsonExcerpt(header['version'])} is not supported; expected ${TRACE_VERSION}`,
      )
    this.title = typeof header['title'] === 'string' ? header['title'] : ''
    this.format = 'skein'
  }

  private noHeading(): SkeinError {
    return this.traceError(
      `unknown format. Expected '${TRACE_FORMAT}' or CSV with the columns timestamp,rtt_ms or ${CSV_HEADING}; it begins with ${quoted(this.firstLine ?? '')}. For round trips, use ${PING_COMMANDS}. For a capture, use tshark -T fields -E header=y -e frame.time_epoch`,
    )
  }

  private readDeclaration(line: string): void {
    const value = this.json(line)
    if (value['end'] === true) this.readEnd(value)
    else if (typeof value['paused'] === 'string') this.readPause(value['paused'], value)
    else if (value['link'] === this.linkStates.length) this.addLink(this.linkInfo(value))
    else throw this.lineError('expected a heartbeat, the next link, a pause or the end marker')
  }

  private readEnd(value: Json): void {
    if (value['beats'] !== this.beatCount) {
      throw this.lineError(
        `the end marker counts ${jsonExcerpt(value['beats'])} heartbeats, but the file has ${this.beatCount}`,
      )
    }
    this.isEnded = true
  }

  private readPause(observer: string, value: Json): void {
    const { fromUs, untilUs } = value as { fromUs: unknown; untilUs: unknown }
    const pauses = this.pausesMs.get(observer) ?? []
    if (!isTime(fromUs) || !isTime(untilUs) || untilUs < fromUs)
      throw this.lineError('a pause ends before it begins')
    this.pauseCount += 1
    if (this.pauseCount > TRACE_LIMITS.pausesMax)
      throw this.lineError(`more than ${TRACE_LIMITS.pausesMax} pauses`)
    // Merge overlapping pauses, since their start times are estimates.
    const last = pauses.length - 1
    if (last > 0 && fromUs / 1000 <= pauses[last]!) pauses[last] = Math.max(pauses[last]!, untilUs / 1000)
    else pauses.push(fromUs / 1000, untilUs / 1000)
    this.pausesMs.set(observer, pauses)
  }

  private linkInfo(value: Json): LinkInfo {
    const { observer, subject, intervalMs, oneClock } = value
    const isValid =
      typeof observer === 'string' &&
      typeof subject === 'string' &&
      typeof intervalMs === 'number' &&
      intervalMs > 0 &&
      typeof oneClock === 'boolean'
    if (!isValid) throw this.lineError('a link needs observer, subject, intervalMs above 0 and oneClock')
    return { observer, subject, intervalMs, oneClock }
  }

  private addLink(info: LinkInfo): void {
    if (this.linkStates.length === TRACE_LIMITS.linksMax)
      throw this.lineError(`more than ${TRACE_LIMITS.linksMax} links`)
    const builder = new LinkBuilder(info)
    this.linkStates.push({ observer: info.observer, builder, sequence: 0, sentUs: 0, delayUs: 0 })
  }

  private readBeat(bytes: Uint8Array, from: number, until: number): void {
    const row = this.row
    const state = readIntegers(bytes, from, until, row, SKEIN_COLUMNS) ? this.linkStates[row[0]!] : undefined
    if (state === undefined)
      throw this.lineError('expected four integers (link, sequence, sent, delay) for a declared link')
    state.sequence += row[1]!
    state.sentUs += row[2]!
    const isLost = Number.isNaN(row[3]!)
    if (!isLost) state.delayUs += row[3]!
    this.add(
      state,
      state.sequence,
      state.sentUs,
      isLost ? Number.POSITIVE_INFINITY : state.sentUs + state.delayUs,
    )
  }

  private readTool(tool: ToolRows, line: string): void {
    const beat = tool.read(plainSpaces(line))
    if (beat !== undefined) this.addToolBeat(beat)
  }

  private addToolBeat({ link = '', observer, subject, sequence, sentUs, arrivedUs }: ToolBeat): void {
    this.add(this.linkStateOf({ link, observer, subject, intervalMs: 0 }, true), sequence, sentUs, arrivedUs)
  }

  /** Finds a link, or creates it on its first row. */
  private linkStateOf({ link, observer, subject, intervalMs }: CsvLink, oneClock: boolean): LinkState {
    const key = `${link}\0${observer}\0${subject}`
    if (!this.linksByName.has(key)) {
      this.addLink({
        observer: observer || 'observer',
        subject: subject || link || 'subject',
        intervalMs,
        oneClock,
      })
      this.linksByName.set(key, this.linkStates.at(-1)!)
    }
    return this.linksByName.get(key)!
  }

  private addCsvBeat(link: CsvLink): void {
    const row = this.row
    const arrivedUs = Number.isNaN(row[2]!) ? Number.POSITIVE_INFINITY : row[2]!
    this.add(this.linkStateOf(link, this.csv!.layout.isRoundTrip), row[0]!, row[1]!, arrivedUs)
  }

  private add(state: LinkState, sequence: number, sentUs: number, arrivedUs: number): void {
    if (!isTime(sequence) || !isTime(sentUs))
      throw this.lineError('a time or sequence number is out of range')
    this.beatCount += 1
    if (this.beatCount > TRACE_LIMITS.beatsMax)
      throw this.lineError(`more than ${TRACE_LIMITS.beatsMax} heartbeats`)
    state.builder.add(sequence, sentUs / 1000, arrivedUs / 1000)
  }

  private json(line: string): Json {
    try {
      const value: unknown = JSON.parse(line)
      if (typeof value === 'object' && value !== null) return value as Json
    } catch {
      // Reported below, with the line number.
    }
    throw this.lineError('expected a JSON object')
  }

  private lineError(what: string): SkeinError {
    return this.traceError(what, ` at line ${this.lines.lineNumber}`)
  }

  /** Names what has been assumed so far, because a wrong guess may be the true cause. */
  private traceError(why: string, where = ''): SkeinError {
    const sentences = [`Invalid trace${where}: ${why}.`, ...this.caveats.assumptions]
    return new SkeinError('ERR_SKEIN_TRACE', sentences.join(' '))
  }
}

function isTime(value: unknown): value is number {
  return Number.isSafeInteger(value)
}

function text(bytes: Uint8Array, from: number, until: number): string {
  return decodeText(bytes.subarray(from, until))
}

/** Text copied from a web page or a document often contains no-break spaces. */
function plainSpaces(line: string): string {
  return line.replace(/[^\S\t ]/g, ' ')
}

/** Returns the offset after the byte order mark at `from`, or `from` if there is none. */
function afterMark(bytes: Uint8Array, from: number): number {
  return bytes[from] === 0xef && bytes[from + 1] === 0xbb && bytes[from + 2] === 0xbf ? from + 3 : from
}

function isBlank(byte: number): boolean {
  return byte === 0x20 || byte === 0x09
}

export function truncated(beats: number, cause?: unknown): SkeinError {
  return new SkeinError(
    'ERR_SKEIN_TRACE',
    `The trace is truncated after ${beats} heartbeats. They can be read with --allow-truncated.`,
    {
      cause,
    },
  )
}

// Recognises the output of `ping` and `tshark -T fields`, and reads the latter.

const TIME_FIELDS = ['frame.time_epoch', 'frame.time_relative']
const SEQUENCE_FIELDS = ['icmp.seq', 'icmpv6.echo.sequence_number', 'rtp.seq']
const NO_SEQUENCE =
  'The capture has no sequence numbers, so a loss counts as a late heartbeat. Add -e icmp.seq or -e rtp.seq.'

/** Recognises a tool by its first line and returns its reader. Pass that line to the reader too. */
function toolRowsUnder(line: string): ToolRows | undefined {
  if (isPingLine(line)) return new PingRows()
  return TIME_FIELDS.some((field) => cellsOf(line).includes(field)) ? new TsharkRows(line) : undefined
}

/** A capture has only arrival times. Each source and destination pair is one link. */
class TsharkRows implements ToolRows {
  readonly timing = 'arrivals'
  /** The highest sequence number of each link. */
  private readonly highest = new Map<string, number>()
  private readonly fields: readonly string[]
  private readonly hasSequence: boolean

  constructor(private readonly heading: string) {
    this.fields = cellsOf(heading)
    this.hasSequence = SEQUENCE_FIELDS.some((name) => this.fields.includes(name))
  }

  read(line: string): ToolBeat | undefined {
    if (line === this.heading) return undefined
    const cells = cellsOf(line)
    if (cells.every((cell) => cell === '')) return undefined
    const cell = (names: readonly string[]) =>
      names.map((name) => cells[this.fields.indexOf(name)]).find(Boolean)
    const [time = '', seen = ''] = [cell(TIME_FIELDS), cell(SEQUENCE_FIELDS)]
    if (!/^\d+(?:[.,]\d+)?$/.test(time)) throw new BadText(`the time is ${quoted(time)}: expected seconds`)
    if (this.hasSequence && !/^\d+$/.test(seen))
      throw new BadText('this packet has no sequence number. Filter the heartbeats with tshark -Y')
    const subject = cell(['ip.src', 'ipv6.src']) ?? 'subject'
    const observer = cell(['ip.dst', 'ipv6.dst']) ?? 'observer'
    const arrivedUs = microseconds(time)
    const link = `${observer} ${subject}`
    const highest = this.highest.get(link) ?? Number(seen)
    const sequence = this.hasSequence ? unwrapped(Number(seen), highest) : highest + 1
    this.highest.set(link, Math.max(highest, sequence))
    return { observer, subject, sequence, sentUs: arrivedUs, arrivedUs }
  }

  finish({ assumptions }: Caveats): ToolBeat[] {
    if (!this.hasSequence) assumptions.add(NO_SEQUENCE)
    return []
  }
}

/** Splits a line. tshark's default separator is a tab. */
function cellsOf(line: string): string[] {
  const separator = ['\t', ';'].find((one) => line.includes(one)) ?? ','
  return line.split(separator).map((cell) => cell.trim().replace(/^["']|["']$/g, ''))
}
