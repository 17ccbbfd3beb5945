import type { LinkTrace } from '../trace/trace.js'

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

// Removes the offset and drift between a sender's and an observer's clock.

/**
 * Maps send times to the observer's clock, using the closest line below all delays (Moon, Skelly and Towsley
 * 1999). That line is the edge of the lower convex hull at the middle of the trace.
 *
 * The minimum delay cannot be recovered and counts as 0, which affects all detectors equally.
 */
export function sentOnObserversClock({ oneClock, sentMs, arrivedMs }: LinkTrace): Float64Array {
  if (oneClock) return sentMs
  const [from, until] = edgeOverMiddle(sentMs, arrivedMs)
  if (from === until) return sentMs.map((ms) => ms + (arrivedMs[from] ?? 0) - (sentMs[from] ?? 0))
  const rate = (arrivedMs[until]! - arrivedMs[from]!) / (sentMs[until]! - sentMs[from]!)
  return sentMs.map((ms) => arrivedMs[from]! + rate * (ms - sentMs[from]!))
}

/**
 * Returns the ends of the lower-hull edge that spans the middle of the trace. They are equal if there is no
 * edge.
 */
function edgeOverMiddle(sentMs: Float64Array, arrivedMs: Float64Array): readonly [number, number] {
  const hull: number[] = []
  /** Whether `b` lies on or above the line from `a` to `c`. */
  const isAbove = (a: number, b: number, c: number) =>
    (arrivedMs[b]! - arrivedMs[a]!) * (sentMs[c]! - sentMs[a]!) >=
    (arrivedMs[c]! - arrivedMs[a]!) * (sentMs[b]! - sentMs[a]!)
  for (let beat = 0; beat < sentMs.length; beat += 1) {
    if (arrivedMs[beat] === Number.POSITIVE_INFINITY) continue
    while (hull.length > 1 && isAbove(hull.at(-2)!, hull.at(-1)!, beat)) hull.pop()
    if (hull.length === 1 && sentMs[beat] === sentMs[hull[0]!]) continue
    hull.push(beat)
  }
  // Lost heartbeats at either end do not count, so the middle always lies within the hull.
  const middleMs = ((sentMs[hull[0] ?? 0] ?? 0) + (sentMs[hull.at(-1) ?? 0] ?? 0)) / 2
  const after = Math.max(
    1,
    hull.findIndex((beat) => sentMs[beat]! >= middleMs),
  )
  const last = hull[after] ?? hull[0] ?? 0
  return [hull[after - 1] ?? last, last]
}
