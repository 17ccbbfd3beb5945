/** Prepares links once for all detectors, on a common timeline that exposes correlated false positives. */

import { groupBy } from '../../report/group.js'
import type { LinkTrace } from '../trace/trace.js'
import { acceptedBeats, type Beats } from './beats.js'
import { readingsOf } from './freshness.js'
import type { ObserverClock } from './observer-clock.js'

const WARM_UP_BEATS = 1000
/** Time blocks per replay. They may be short, because `../figures.ts` accounts for autocorrelation. */
export const BLOCKS = 256

interface ReadyLink {
  readonly observer: string
  readonly beats: Beats
  readonly warmUpBeats: number
  readonly clock: ObserverClock | undefined
  readonly readings: Float64Array
}

export interface PreparedTrace {
  readonly intervalMs: number
  readonly blockMs: number
  /**
   * The links that are long enough to evaluate. `originMs` is the start of block 0 on the observer's clock.
   */
  readonly links: readonly (ReadyLink & { readonly originMs: number })[]
  /** Links that an observer watches at once, on average. */
  readonly together: number
  /** Scratch buffer for the freshness points of the current link. */
  readonly freshMs: Float64Array
}

/**
 * All links must have the same interval. `clockOf` returns the observer's clock, or undefined for real time.
 * Observers run concurrently (`atOnce`, as in a cluster recording) or independently (`inTurn`, as with
 * replicates).
 */
export function prepareTrace(
  links: readonly LinkTrace[],
  clockOf: (link: LinkTrace) => ObserverClock | undefined,
  watching: 'atOnce' | 'inTurn' = 'atOnce',
): PreparedTrace {
  const ready = links
    .map((link): ReadyLink => {
      const beats = acceptedBeats(link)
      const clock = clockOf(link)
      // Use at most a tenth of a short recording for warm-up.
      const warmUpBeats = Math.min(WARM_UP_BEATS, Math.floor(beats.count / 10))
      return { observer: link.observer, beats, warmUpBeats, clock, readings: readingsOf(beats, clock) }
    })
    .filter((link) => link.beats.count > link.warmUpBeats + 1 && untilMs(link) > fromMs(link))
  let [observedMs, longestMs] = [0, 0]
  const observers = groupBy(ready, (link) => (watching === 'inTurn' ? link : link.observer))
  const placed = [...observers.values()].flatMap((observerLinks) => {
    const firstMs = Math.min(...observerLinks.map(fromMs))
    const spanMs = Math.max(...observerLinks.map(untilMs)) - firstMs
    const originMs = watching === 'inTurn' ? firstMs - observedMs : firstMs
    observedMs += spanMs
    longestMs = Math.max(longestMs, spanMs)
    return observerLinks.map((link) => ({ ...link, originMs }))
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
