/** Produces the caveats shown with accuracy results. */

import { groupBy } from '../../report/group.js'
import type { AccuracyResult, Timing } from '../result.js'
import { SCENARIOS } from '../scenarios.js'

const TIMING_NOTES: Readonly<Record<Timing, readonly string[]>> = {
  'one clock': [],
  'two clocks': [
    "Detection times exclude the link's minimum delay. If both times use one clock, pass --one-clock.",
  ],
  arrivals: [
    'A capture has no send times, so detection times start at the last arrival and exclude the link delay.',
  ],
  'round trips': ['Detection times start at the last answered probe and include its round trip.'],
}

/** Explains how the timing of a user's trace affects detection times. */
export function timingNotes(results: readonly AccuracyResult[]): string[] {
  return [...new Set(results.map(({ timing = 'one clock' }) => timing))].flatMap(
    (timing) => TIMING_NOTES[timing],
  )
}

/** Lists omitted scenarios, timing caveats and overloaded live runs. */
export function notesOf(results: readonly AccuracyResult[]): string[] {
  const measured = new Set(results.map(({ scenario }) => scenario))
  const absent = SCENARIOS.filter(({ id }) => !measured.has(id))
  // Do not list omitted scenarios for a trace or a custom scenario.
  const isBenchmark = absent.length < SCENARIOS.length
  return [
    ...(isBenchmark && absent.length > 0 ? [`Not run: ${absent.map(({ id }) => id).join(', ')}.`] : []),
    ...timingNotes(results),
    ...machineNotes(results),
  ]
}

function machineNotes(results: readonly AccuracyResult[]): string[] {
  /** Drops the measured CPU share, so that all overloaded runs form one group. */
  const stateOf = ({ parameters }: AccuracyResult): string | undefined =>
    parameters?.['machine']?.toString().split(':')[0]
  return [...groupBy(results, stateOf)].flatMap(([state, own]) => {
    const scenarios = [...new Set(own.map(({ scenario }) => scenario))]
    return state === undefined
      ? []
      : `The machine was ${state} during the live runs of ${scenarios.join(', ')}.`
  })
}
