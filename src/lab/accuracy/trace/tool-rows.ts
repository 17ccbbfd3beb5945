/** Beats in the text of common tools: the answers that `ping -D` prints, and the packets that `tshark -T fields` does. */
import { BadText } from '../../../options/text-file.js'
import { quoted } from './csv-rows.js'

/** Times in microseconds. */
export interface ToolBeat {
  /** Tells apart the runs of a tool that are in one file. */
  readonly link?: string
  readonly observer: string
  readonly subject: string
  readonly sequence: number
  readonly sentUs: number
  readonly arrivedUs: number
}

export interface ToolRows {
  readonly timing: 'arrivals' | 'round trips'
  /** Undefined for a line that gives no beat. Throws `BadText`. */
  read(line: string): ToolBeat | undefined
}

/** Of ICMP and RTP. */
const SEQUENCES = 2 ** 16
const PING_TITLE = /^PING \S/
const PING_ANSWER = /^(?:\[(\d+[.,]\d+)\] )?\d+ bytes from (.+): icmp_seq=(\d+) .*time=(\d+(?:[.,]\d+)?) ms/
const TIME_FIELDS = ['frame.time_epoch', 'frame.time_relative']
const SEQUENCE_FIELDS = ['icmp.seq', 'icmpv6.echo.sequence_number', 'rtp.seq']

/** The reader for a file with this line at its top; undefined if it is of no tool. That line is to be read, too. */
export function toolRowsUnder(line: string): ToolRows | undefined {
  if (PING_TITLE.test(line) || PING_ANSWER.test(line)) return new PingRows()
  return TIME_FIELDS.some((field) => cellsOf(line).includes(field)) ? new TsharkRows(line) : undefined
}

/** An answer is a beat that was sent with its question: so it is to a detector that asks. */
class PingRows implements ToolRows {
  readonly timing = 'round trips'
  private numbers = new Numbers()
  private runs = 0

  read(line: string): ToolBeat | undefined {
    // Each run counts from 1.
    if (PING_TITLE.test(line)) {
      this.runs += 1
      this.numbers = new Numbers()
    }
    const [, time, subject, sequence, roundTripMs] = PING_ANSWER.exec(line) ?? []
    if (subject === undefined) return undefined
    if (time === undefined) throw new BadText('the answers of ping have no times: run it with -D')
    const arrivedUs = microseconds(time)
    const sentUs = arrivedUs - Math.round(microseconds(roundTripMs!) / 1000)
    return {
      link: `${this.runs}`,
      observer: 'ping',
      subject,
      sequence: this.numbers.next(subject, Number(sequence)),
      sentUs,
      arrivedUs,
    }
  }
}

/** A capture knows when packets arrived, and no more. Those from one address to another are a link. */
class TsharkRows implements ToolRows {
  readonly timing = 'arrivals'
  private readonly numbers = new Numbers()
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
      throw new BadText('this packet has no sequence number: let only beats pass, with -Y')
    const subject = cell(['ip.src', 'ipv6.src']) ?? 'subject'
    const observer = cell(['ip.dst', 'ipv6.dst']) ?? 'observer'
    const arrivedUs = microseconds(time)
    const number = this.numbers.next(
      `${observer} ${subject}`,
      sequence === undefined ? undefined : Number(sequence),
    )
    return { observer, subject, sequence: number, sentUs: arrivedUs, arrivedUs }
  }
}

/** Sequence numbers that go on where those of 16 bits begin again. */
class Numbers {
  private readonly highest = new Map<string, number>()

  /** The nearest to the highest so far that ends in `seen`; the next one where packets have no numbers. */
  next(link: string, seen: number | undefined): number {
    const highest = this.highest.get(link) ?? seen ?? 0
    const number =
      seen === undefined ? highest + 1 : seen + SEQUENCES * Math.round((highest - seen) / SEQUENCES)
    this.highest.set(link, Math.max(highest, number))
    return number
  }
}

/** tshark separates by tabs, unless it is told otherwise. */
function cellsOf(line: string): string[] {
  const separator = ['\t', ';'].find((one) => line.includes(one)) ?? ','
  return line.split(separator).map((cell) => cell.trim().replace(/^["']|["']$/g, ''))
}

/** Of seconds; by their digits, since a fraction of the time since 1970 does not keep them all. */
function microseconds(seconds: string): number {
  const [whole, fraction = ''] = seconds.split(/[.,]/)
  return Number(whole) * 1e6 + Number(fraction.padEnd(6, '0').slice(0, 6))
}
