/** Reads heartbeats from the output of `ping -D` and `tshark -T fields`. */
import { BadText } from '../../../options/text-file.js'
import { quoted } from './csv-numbers.js'

/** Times in microseconds. */
export interface ToolBeat {
  /** Distinguishes several runs of a tool in one file. */
  readonly link?: string
  readonly observer: string
  readonly subject: string
  readonly sequence: number
  readonly sentUs: number
  readonly arrivedUs: number
}

export interface ToolRows {
  readonly timing: 'arrivals' | 'round trips'
  /** Returns undefined for a line without a heartbeat. Throws `BadText`. */
  read(line: string): ToolBeat | undefined
}

/** ICMP and RTP sequence numbers have 16 bits. */
const SEQUENCE_MODULUS = 2 ** 16
const PING_TITLE = /^PING \S/
const PING_ANSWER = /^(?:\[(\d+[.,]\d+)\] )?\d+ bytes from (.+): icmp_seq=(\d+) .*time=(\d+(?:[.,]\d+)?) ms/
const TIME_FIELDS = ['frame.time_epoch', 'frame.time_relative']
const SEQUENCE_FIELDS = ['icmp.seq', 'icmpv6.echo.sequence_number', 'rtp.seq']

/** Recognises a tool by its first line and returns its reader. Pass that line to the reader too. */
export function toolRowsUnder(line: string): ToolRows | undefined {
  if (PING_TITLE.test(line) || PING_ANSWER.test(line)) return new PingRows()
  return TIME_FIELDS.some((field) => cellsOf(line).includes(field)) ? new TsharkRows(line) : undefined
}

/** Treats each reply as a heartbeat sent at the time of its request, as a probing detector would. */
class PingRows implements ToolRows {
  readonly timing = 'round trips'
  private sequences = new SequenceUnwrapper()
  private runs = 0

  read(line: string): ToolBeat | undefined {
    // Each run restarts its sequence numbers.
    if (PING_TITLE.test(line)) {
      this.runs += 1
      this.sequences = new SequenceUnwrapper()
    }
    const [, time, subject, sequence, roundTripMs] = PING_ANSWER.exec(line) ?? []
    if (subject === undefined && /bytes from .*time[=<].*ms/.test(line))
      throw new BadText(`cannot parse the ping reply ${quoted(line)}`)
    if (subject === undefined) return undefined
    if (time === undefined) throw new BadText('the ping output has no timestamps: run it with -D')
    const arrivedUs = microseconds(time)
    const sentUs = arrivedUs - Math.round(microseconds(roundTripMs!) / 1000)
    return {
      link: `${this.runs}`,
      observer: 'ping',
      subject,
      sequence: this.sequences.next(subject, Number(sequence)),
      sentUs,
      arrivedUs,
    }
  }
}

/** A capture has only arrival times. Each source and destination pair is one link. */
class TsharkRows implements ToolRows {
  readonly timing = 'arrivals'
  private readonly sequences = new SequenceUnwrapper()
  private readonly fields: readonly string[]

  constructor(private readonly heading: string) {
    this.fields = cellsOf(heading)
  }

  read(line: string): ToolBeat | undefined {
    if (line === this.heading) return undefined
    const cells = cellsOf(line)
    if (cells.every((cell) => cell === '')) return undefined
    const cell = (names: readonly string[]) =>
      names.map((name) => cells[this.fields.indexOf(name)]).find(Boolean)
    const [time = '', sequence] = [cell(TIME_FIELDS), cell(SEQUENCE_FIELDS)]
    if (!/^\d+(?:[.,]\d+)?$/.test(time)) throw new BadText(`the time is ${quoted(time)}: expected seconds`)
    if (SEQUENCE_FIELDS.some((name) => this.fields.includes(name)) && !/^\d+$/.test(sequence ?? ''))
      throw new BadText('this packet has no sequence number. Filter the heartbeats with tshark -Y')
    const subject = cell(['ip.src', 'ipv6.src']) ?? 'subject'
    const observer = cell(['ip.dst', 'ipv6.dst']) ?? 'observer'
    const arrivedUs = microseconds(time)
    const number = this.sequences.next(
      `${observer} ${subject}`,
      sequence === undefined ? undefined : Number(sequence),
    )
    return { observer, subject, sequence: number, sentUs: arrivedUs, arrivedUs }
  }
}

/** Unwraps 16-bit sequence numbers. */
class SequenceUnwrapper {
  private readonly highest = new Map<string, number>()

  /**
   * Returns the unwrapped value of `seen` nearest to the highest so far, or the next number without `seen`.
   */
  next(link: string, seen: number | undefined): number {
    const highest = this.highest.get(link) ?? seen ?? 0
    const number =
      seen === undefined
        ? highest + 1
        : seen + SEQUENCE_MODULUS * Math.round((highest - seen) / SEQUENCE_MODULUS)
    this.highest.set(link, Math.max(highest, number))
    return number
  }
}

/** Splits a line. tshark's default separator is a tab. */
function cellsOf(line: string): string[] {
  const separator = ['\t', ';'].find((one) => line.includes(one)) ?? ','
  return line.split(separator).map((cell) => cell.trim().replace(/^["']|["']$/g, ''))
}

/** Converts seconds digit by digit, because a floating-point Unix time loses precision. */
function microseconds(seconds: string): number {
  const [whole, fraction = ''] = seconds.split(/[.,]/)
  return Number(whole) * 1e6 + Number(fraction.padEnd(6, '0').slice(0, 6))
}
