/** Forwards heartbeat arrivals to listeners. For speed, the transport reports them only while one exists. */
import type { Uid } from '../../base/address.js'
import type { Transport, TransportEvent } from '../../transport/transport.js'

/** An entry of a heartbeat recording. Times are monotonic milliseconds. */
export type BeatEvent =
  /**
   * A heartbeat arrived from a monitored member. `sentMs` uses the sender's clock, `arrivedMs` the local one.
   */
  | {
      readonly type: 'beat'
      readonly uid: Uid
      /** Increases with each new connection, which also restarts `sequence`. */
      readonly session: number
      readonly sequence: number
      readonly sentMs: number
      readonly arrivedMs: number
    }
  /** This process was just paused for `gapMs`. Heartbeats from that period have late arrival times. */
  | { readonly type: 'paused'; readonly gapMs: number }

export type BeatListener = (event: BeatEvent) => void

export class HeartbeatRecorder {
  readonly #listeners = new Set<BeatListener>()

  constructor(private transport: Pick<Transport, 'recordBeats'>) {}

  /** Switches to the transport of a new incarnation. */
  moveTo(transport: Pick<Transport, 'recordBeats'>): void {
    this.transport = transport
    if (this.#listeners.size > 0) transport.recordBeats(true)
  }

  /** Returns a function that unsubscribes. */
  listen(listener: BeatListener): () => void {
    // Wrap the listener, so that the same function can be registered twice.
    const own: BeatListener = (event) => listener(event)
    if (this.#listeners.size === 0) this.transport.recordBeats(true)
    this.#listeners.add(own)
    return () => {
      if (this.#listeners.delete(own) && this.#listeners.size === 0) this.transport.recordBeats(false)
    }
  }

  note(event: TransportEvent): void {
    if (event.type !== 'beat' && event.type !== 'paused') return
    for (const listener of this.#listeners) listener(event)
  }
}
