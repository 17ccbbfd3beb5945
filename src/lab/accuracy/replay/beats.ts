import type { LinkTrace } from '../trace/trace.js'
import { sentOnObserversClock } from './align-clocks.js'

/** The heartbeats that an observer accepts from a trace, in reading order. */
export interface Beats {
  readonly intervalMs: number
  readonly count: number
  /** Zero-based sequence numbers: heartbeat `i` was sent at `allSentMs[turn[i]]`. */
  readonly turn: Uint32Array
  /** Send times on the sender's clock, as detectors receive them. */
  readonly stampMs: Float64Array
  /** Read times on the observer's clock. */
  readonly readMs: Float64Array
  /** Send times of all heartbeats, including lost ones, on the observer's clock. */
  readonly allSentMs: Float64Array
}

/**
 * Drops heartbeats that a newer one overtook. A heartbeat that arrives during an observer pause is read when
 * the pause ends.
 */
export function acceptedBeats(link: LinkTrace): Beats {
  const { arrivedMs, sentMs, pausesMs, intervalMs } = link
  const accepted = new Uint32Array(arrivedMs.length)
  let from = accepted.length
  let earliestMs = Number.POSITIVE_INFINITY
  // Scan backwards, so that `earliestMs` is the first arrival of any newer heartbeat.
  for (let beat = arrivedMs.length - 1; beat >= 0; beat -= 1) {
    const ms = arrivedMs[beat]!
    if (ms > earliestMs || ms === Number.POSITIVE_INFINITY) continue
    earliestMs = ms
    from -= 1
    accepted[from] = beat
  }
  const turn = accepted.slice(from)
  const stampMs = new Float64Array(turn.length)
  const readMs = new Float64Array(turn.length)
  let pause = 0
  for (let index = 0; index < turn.length; index += 1) {
    const beat = turn[index]!
    const ms = arrivedMs[beat]!
    stampMs[index] = sentMs[beat]!
    while (pause < pausesMs.length && pausesMs[pause + 1]! <= ms) pause += 2
    readMs[index] = pause < pausesMs.length && pausesMs[pause]! <= ms ? pausesMs[pause + 1]! : ms
  }
  return { intervalMs, count: turn.length, turn, stampMs, readMs, allSentMs: sentOnObserversClock(link) }
}
