/** Beats for whoever records them. The transport tells of them only meanwhile: each costs an event. */
import type { Uid } from '../../core/model/address.js'
import type { Transport, TransportEvent } from '../../transport/transport.js'

/** What happens to beats at this node, in order. Times are in milliseconds and monotonic. */
export type BeatEvent =
  /** One has arrived from a member that this node watches. Each time is on the clock of its own machine. */
  | {
      readonly type: 'beat'
      readonly uid: Uid
      /** Rises by one with each new connection; `sequence` begins anew with it. */
      readonly session: number
      readonly sequence: number
      readonly sentMs: number
      readonly arrivedMs: number
    }
  /** This process itself did not run for `gapMs`, up to now: beats that came meanwhile are read only now. */
  | { readonly type: 'paused'; readonly gapMs: number }

export type BeatListener = (event: BeatEvent) => void

export class BeatRecord {
  #transport: Pick<Transport, 'recordBeats'>
  readonly #listeners = new Set<BeatListener>()

  constructor(transport: Pick<Transport, 'recordBeats'>) {
    this.#transport = transport
  }

  /** From now on beats come from this one. */
  moveTo(transport: Pick<Transport, 'recordBeats'>): void {
    this.#transport = transport
    if (this.#listeners.size > 0) transport.recordBeats(true)
  }

  /** Returns what ends it. */
  listen(listener: BeatListener): () => void {
    // Of its own, so that one function may listen twice.
    const own: BeatListener = (event) => listener(event)
    if (this.#listeners.size === 0) this.#transport.recordBeats(true)
    this.#listeners.add(own)
    return () => {
      if (this.#listeners.delete(own) && this.#listeners.size === 0) this.#transport.recordBeats(false)
    }
  }

  note(event: TransportEvent): void {
    if (event.type !== 'beat' && event.type !== 'paused') return
    for (const listener of this.#listeners) listener(event)
  }
}
