/** Models the clock of an observer that pauses or whose clock jumps. */
import { CONTROL_LINK_LIMITS } from '../../../transport/limits.js'
import type { LinkTrace } from '../trace/trace.js'

/** Converts between real time and the time that detectors see. */
export interface ObserverClock {
  /** Returns the clock reading at real time `ms`. */
  read(ms: number): number
  /** Returns the real time at which the observer notices that its clock has reached `readingMs`. */
  noticesAt(readingMs: number): number
  /** Pauses that are not subtracted from the clock, as (from, until) pairs. */
  readonly chargedMs?: Float64Array
}

/**
 * `pausesMs` has (from, until) pairs. A deadline within a pause fires at its end, before queued heartbeats
 * are read. With `isSubtracted`, the clock stops during pauses of at least `latenessMinMs`, as in skein's
 * control plane.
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

/** Returns a clock that subtracts the link's recorded pauses, or undefined if there are none. */
export function subtractedPauses({ pausesMs }: LinkTrace): ObserverClock | undefined {
  return pausesMs.length === 0 ? undefined : pausingClock(pausesMs, true)
}

/** Returns a wall clock that jumps forward by `byMs` at each of `jumpsMs`. */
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
