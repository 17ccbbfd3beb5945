/** Links made ready for any number of detectors, and laid on one line of time, so that what they suffer together is seen together. */
import { groupBy } from '../summary/group.js'
import type { LinkTrace } from '../trace/trace.js'
import { acceptedBeats, type Beats } from './beats.js'
import { readingsOf } from './freshness.js'
import type { ObserverClock } from './observer-clock.js'

const WARM_UP_BEATS = 1000
/** Of the whole time. They may be short: `confidence.ts` finds out how many of them one cause covers. */
export const BLOCKS = 256

interface ReadyLink {
  readonly observer: string
  readonly beats: Beats
  readonly warmUpBeats: number
  readonly clock: ObserverClock | undefined
  readonly readings: Float64Array
}

export interface Course {
  readonly intervalMs: number
  readonly blockMs: number
  /** `originMs`: where the first block begins, on the clock of this link's observer. None has too few beats to be judged. */
  readonly links: readonly (ReadyLink & { readonly originMs: number })[]
  /** Links that an observer watches at once, on average. */
  readonly together: number
  /** Freshness points of the link at hand; one array for all. */
  readonly freshMs: Float64Array
}

/**
 * `clockOf` gives what an observer takes for the time; undefined: the time. All links must have one interval. Observers are taken to have
 * watched `atOnce`, from the same moment, as in a recording of a cluster; or `inTurn`, with nothing in common, as with a seed for each.
 */
export function prepareCourse(
  links: readonly LinkTrace[],
  clockOf: (link: LinkTrace) => ObserverClock | undefined,
  watching: 'atOnce' | 'inTurn' = 'atOnce',
): Course {
  const ready = links
    .map((link): ReadyLink => {
      const beats = acceptedBeats(link)
      const clock = clockOf(link)
      // A short recording has few beats to spare.
      const warmUpBeats = Math.min(WARM_UP_BEATS, Math.floor(beats.count / 10))
      return { observer: link.observer, beats, warmUpBeats, clock, readings: readingsOf(beats, clock) }
    })
    .filter((link) => link.beats.count > link.warmUpBeats + 1 && untilMs(link) > fromMs(link))
  let [observedMs, longestMs] = [0, 0]
  const observers = groupBy(ready, (link) => (watching === 'inTurn' ? link : link.observer))
  const placed = [...observers.values()].flatMap((own) => {
    const firstMs = Math.min(...own.map(fromMs))
    const spanMs = Math.max(...own.map(untilMs)) - firstMs
    const originMs = watching === 'inTurn' ? firstMs - observedMs : firstMs
    observedMs += spanMs
    longestMs = Math.max(longestMs, spanMs)
    return own.map((link) => ({ ...link, originMs }))
  })
  const watchedMs = ready.reduce((sum, link) => sum + untilMs(link) - fromMs(link), 0)
  return {
    intervalMs: links[0]?.intervalMs ?? 0,
    blockMs: (watching === 'inTurn' ? observedMs : longestMs) / BLOCKS,
    links: placed,
    together: Math.max(1, watchedMs / observedMs),
    freshMs: new Float64Array(Math.max(0, ...ready.map(({ beats }) => beats.count))),
  }
}

function fromMs({ beats, warmUpBeats }: ReadyLink): number {
  return beats.readMs[warmUpBeats]!
}

function untilMs({ beats }: ReadyLink): number {
  return beats.readMs.at(-1)!
}
