/** Writes a node's heartbeat events to a trace. */
import type { BeatEvent } from '../../../cluster/diagnostics/heartbeat-recorder.js'
import type { TraceWriter } from './trace-file.js'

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

export class TraceRecorder {
  readonly #writer: TraceWriter
  /** One link per incarnation, connection and interval. Sequence numbers restart with each connection. */
  readonly #links = new Map<string, number>()
  readonly #subjects = new Set<string>()
  /** Lengths of recent pauses. The next heartbeat's arrival supplies their end time. */
  #pausesMs: number[] = []
  #beats = 0

  constructor(writer: TraceWriter) {
    this.#writer = writer
  }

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
        this.#writer.pause(batch.observer, (arrivedMs - gapMs) * 1000, arrivedMs * 1000)
      this.#writer.beat(this.#linkOf(event, batch), sequence, sentMs * 1000, arrivedMs * 1000)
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
    const link = this.#writer.addLink({ observer, subject, intervalMs, oneClock: false })
    this.#links.set(key, link)
    return link
  }
}
