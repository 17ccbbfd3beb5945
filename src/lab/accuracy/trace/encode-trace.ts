/**
 * Encodes skein's trace format (see `docs/lab/accuracy.md`). Times are per-link deltas in microseconds,
 * which gzip compresses to 4 to 5 bytes per heartbeat instead of 10.
 */

import type { BeatEvent } from '../../../cluster/diagnostics/heartbeat-recorder.js'
import { csvCell } from '../result-csv.js'
import { CSV_HEADING } from './csv-rows.js'
import type { LinkInfo, LinkTrace } from './trace.js'
import type { TraceWriter } from './trace-file.js'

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

// Exports a trace as CSV that `csv-rows.ts` can read back.

const PIECE_CHARACTERS = 256 * 1024

/** Yields the file in chunks. The format cannot represent observer pauses. */
export function* traceCsv(links: readonly LinkTrace[]): Generator<string> {
  let text = `link,observer,subject,interval_ms,${CSV_HEADING}\n`
  for (const [link, { observer, subject, intervalMs, firstSequence, sentMs, arrivedMs }] of links.entries()) {
    const linkCells = [link, observer, subject, intervalMs].map(csvCell).join()
    for (const [beat, ms] of arrivedMs.entries()) {
      const arrivedUs = Number.isFinite(ms) ? Math.round(1000 * ms) : ''
      text += `${linkCells},${firstSequence + beat},${Math.round(1000 * sentMs[beat]!)},${arrivedUs}\n`
      if (text.length < PIECE_CHARACTERS) continue
      yield text
      text = ''
    }
  }
  yield text
}

type Beat = Extract<BeatEvent, { type: 'beat' }>

export interface BeatBatch {
  /** The id of the receiving node. */
  readonly observer: string
  /** The heartbeat interval that the observer requests. */
  readonly intervalMs: number
  /** The node ids of the senders, by uid. */
  readonly subjects: Readonly<Record<string, string>>
  readonly events: readonly BeatEvent[]
}

/** Writes a node's heartbeat events to a trace. */
export class TraceRecorder {
  /** One link per incarnation, connection and interval. Sequence numbers restart with each connection. */
  readonly #links = new Map<string, number>()
  readonly #subjects = new Set<string>()
  /** Lengths of recent pauses. The next heartbeat's arrival supplies their end time. */
  #pausesMs: number[] = []
  #beats = 0

  constructor(private readonly writer: TraceWriter) {}

  get beats(): number {
    return this.#beats
  }

  /** The number of distinct senders. */
  get subjects(): number {
    return this.#subjects.size
  }

  /** Throws `ERR_SKEIN_TRACE` when the file cannot be written. */
  note(batch: BeatBatch): void {
    for (const event of batch.events) {
      if (event.type === 'paused') {
        this.#pausesMs.push(event.gapMs)
        continue
      }
      const { sequence, sentMs, arrivedMs } = event
      for (const gapMs of this.#pausesMs.splice(0))
        this.writer.pause(batch.observer, (arrivedMs - gapMs) * 1000, arrivedMs * 1000)
      this.writer.beat(this.#linkOf(event, batch), sequence, sentMs * 1000, arrivedMs * 1000)
      this.#beats++
    }
  }

  #linkOf({ uid, session }: Beat, { observer, intervalMs, subjects }: BeatBatch): number {
    const key = `${uid} ${session} ${intervalMs}`
    const known = this.#links.get(key)
    if (known !== undefined) return known
    // The node id of a removed member is no longer known.
    const subject = subjects[uid] ?? uid
    this.#subjects.add(subject)
    const link = this.writer.addLink({ observer, subject, intervalMs, oneClock: false })
    this.#links.set(key, link)
    return link
  }
}
