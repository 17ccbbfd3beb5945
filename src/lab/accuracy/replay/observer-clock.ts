/** What an observer that does not always run makes of time: what its detectors are told, and when their deadlines are really noticed. */
import { CONTROL_LINK_LIMITS } from '../../../transport/limits.js'
import type { LinkTrace } from '../trace/trace.js'

/** A monotonic reading of the observer's time, and the way back. */
export interface ObserverClock {
  /** What detectors take for the time at `ms`. */
  read(ms: number): number
  /** When the observer notices that its clock has reached `readingMs`. */
  noticesAt(readingMs: number): number
  /** Pauses that detectors are left to deal with, in pairs (from, until); undefined where there are none. */
  readonly chargedMs?: Float64Array
}

/**
 * Pairs (from, until) of pauses. Deadlines that pass during one are noticed at its end, before what has arrived meanwhile is read. With `isSubtracted`
 * the clock stands still in each pause, as that of the control plane does.
 */
export function pausingClock(pausesMs: Float64Array, isSubtracted: boolean): ObserverClock {
  const count = pausesMs.length / 2
  const readings = new Float64Array(count)
  const offsets = new Float64Array(count + 1)
  for (let pause = 0; pause < count; pause += 1) {
    const lengthMs = pausesMs[2 * pause + 1]! - pausesMs[2 * pause]!
    readings[pause] = pausesMs[2 * pause]! - offsets[pause]!
    const isNoticed = isSubtracted && lengthMs >= CONTROL_LINK_LIMITS.latenessMinMs
    offsets[pause + 1] = offsets[pause]! + (isNoticed ? lengthMs : 0)
  }
  return {
    ...(isSubtracted ? {} : { chargedMs: pausesMs }),
    read(ms) {
      const pause = lastAtOrBefore(pausesMs, 2, count, ms)
      if (pause < 0) return ms
      return Math.max(ms, pausesMs[2 * pause + 1]!) - offsets[pause + 1]!
    },
    noticesAt(readingMs) {
      const pause = lastAtOrBefore(readings, 1, count, readingMs)
      if (pause < 0) return readingMs
      return Math.max(readingMs + offsets[pause + 1]!, pausesMs[2 * pause + 1]!)
    },
  }
}

/** The clock of an observer that knows its pauses, as a live one does; undefined if it had none. */
export function subtractedPauses({ pausesMs }: LinkTrace): ObserverClock | undefined {
  return pausesMs.length === 0 ? undefined : pausingClock(pausesMs, true)
}

/** A clock that people set: from each of `jumpsMs` on it is `byMs` ahead of what it was. */
export function jumpingClock(jumpsMs: Float64Array, byMs: number): ObserverClock {
  const readings = jumpsMs.map((ms, jump) => ms + jump * byMs)
  return {
    read: (ms) => ms + byMs * (lastAtOrBefore(jumpsMs, 1, jumpsMs.length, ms) + 1),
    noticesAt(readingMs) {
      const jump = lastAtOrBefore(readings, 1, readings.length, readingMs)
      return jump < 0 ? readingMs : Math.max(jumpsMs[jump]!, readingMs - byMs * (jump + 1))
    },
  }
}

/** Index of the last of `count` rising values, `stride` apart, that is not above `value`; -1 if none is. */
function lastAtOrBefore(values: Float64Array, stride: number, count: number, value: number): number {
  let [from, until] = [0, count]
  while (from < until) {
    const middle = (from + until) >> 1
    if (values[stride * middle]! <= value) from = middle + 1
    else until = middle
  }
  return from - 1
}
