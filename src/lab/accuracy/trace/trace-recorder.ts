/** Beats as a node tells them, into a trace. */
import type { BeatEvent } from '../../../cluster/diagnostics/heartbeat-recorder.js'
import type { TraceWriter } from './trace-file.js'

type Beat = Extract<BeatEvent, { type: 'beat' }>

export interface BeatBatch {
  /** NodeId of the node at which they have arrived. */
  readonly observer: string
  /** How often it asks for beats. */
  readonly intervalMs: number
  /** NodeIds of those whose beats are among the events, by uid. */
  readonly subjects: Readonly<Record<string, string>>
  readonly events: readonly BeatEvent[]
}

export class TraceRecorder {
  readonly #writer: TraceWriter
  /** Numbers of links: one for each connection of an incarnation, since sequences begin anew with it, and one for each rhythm. */
  readonly #links = new Map<string, number>()
  readonly #subjects = new Set<string>()
  /** Pauses that have just ended. The next beat tells when, on the clock of the observer. */
  #pausesMs: number[] = []
  #beats = 0

  constructor(writer: TraceWriter) {
    this.#writer = writer
  }

  /** Beats so far. */
  get beats(): number {
    return this.#beats
  }

  /** How many members they are of. */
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
    // A member that has gone meanwhile has no name any more.
    const subject = subjects[uid] ?? uid
    this.#subjects.add(subject)
    const link = this.#writer.addLink({ observer, subject, intervalMs, oneClock: false })
    this.#links.set(key, link)
    return link
  }
}
