/**
 * Encodes skein's trace format (see `docs/lab/accuracy.md`). Times are per-link deltas in microseconds,
 * which gzip compresses to 4 to 5 bytes per heartbeat instead of 10.
 */
import type { LinkInfo } from './trace.js'

export const TRACE_FORMAT = 'skein-trace'
export const TRACE_VERSION = 1

export interface TraceHeader {
  /** A description of the recording. */
  readonly title: string
  /** The recording program, and optionally its version and machine. */
  readonly recordedBy: string
  /** ISO 8601. */
  readonly recordedAt: string
}

export class TraceEncoder {
  private readonly last: { sequence: number; sentUs: number; delayUs: number }[] = []
  private beatCount = 0

  header(header: TraceHeader): string {
    const { title, recordedBy, recordedAt } = header
    return line({ format: TRACE_FORMAT, version: TRACE_VERSION, title, recordedBy, recordedAt })
  }

  /** Links are numbered from 0 in the order in which they are added. */
  link({ observer, subject, intervalMs, oneClock }: LinkInfo): string {
    this.last.push({ sequence: 0, sentUs: 0, delayUs: 0 })
    return line({ link: this.last.length - 1, observer, subject, intervalMs, oneClock })
  }

  /** Times in microseconds. Without `arrived` the heartbeat was lost. */
  beat(link: number, sequence: number, sent: number, arrived?: number): string {
    const last = this.last[link]!
    const sentUs = Math.round(sent)
    const row = `${link},${sequence - last.sequence},${sentUs - last.sentUs},`
    last.sequence = sequence
    last.sentUs = sentUs
    this.beatCount += 1
    if (arrived === undefined) return `${row}\n`
    const delayUs = Math.round(arrived) - sentUs
    const step = delayUs - last.delayUs
    last.delayUs = delayUs
    return `${row}${step}\n`
  }

  /** Encodes an observer pause, on the observer's clock. */
  pause(observer: string, fromUs: number, untilUs: number): string {
    return line({ paused: observer, fromUs: Math.round(fromUs), untilUs: Math.round(untilUs) })
  }

  /** Encodes the end marker, without which a reader reports truncation. */
  end(): string {
    return line({ end: true, beats: this.beatCount })
  }
}

function line(value: object): string {
  return `${JSON.stringify(value)}\n`
}
