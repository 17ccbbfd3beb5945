/** Recognises the output of `ping` and `tshark -T fields`, and reads the latter. */
import { BadText } from '../../../base/options/text-file.js'
import { quoted } from './csv-numbers.js'
import { isPingLine, microseconds } from './ping-lines.js'
import { PingRows } from './ping-rows.js'
import { type Caveats, type ToolBeat, type ToolRows, unwrapped } from './reader.js'

const TIME_FIELDS = ['frame.time_epoch', 'frame.time_relative']
const SEQUENCE_FIELDS = ['icmp.seq', 'icmpv6.echo.sequence_number', 'rtp.seq']
const NO_SEQUENCE =
  'The capture has no sequence numbers, so a loss counts as a late heartbeat. Add -e icmp.seq or -e rtp.seq.'

/** Recognises a tool by its first line and returns its reader. Pass that line to the reader too. */
export function toolRowsUnder(line: string): ToolRows | undefined {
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
