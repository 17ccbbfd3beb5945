/** What a reader has to know to judge the results, a sentence each. */
import type { AccuracyResult, Timing } from '../result.js'
import { SCENARIOS } from '../scenarios.js'
import { groupBy } from './group.js'

const TIMING_NOTES: Readonly<Record<Timing, readonly string[]>> = {
  'one clock': [],
  'two clocks': [
    'Sender and observer are taken to have a clock each, so all detection times lack the least delay of the link. If both columns are of one clock, give --one-clock.',
  ],
  arrivals: [
    'A capture does not say when beats were sent: detection times count from their arrival, and lack the delay of the link.',
  ],
  'round trips': [
    'Detection times count from the last question that was answered, and have its whole round trip in them.',
  ],
}

/** What the detection times of a user's trace lack. */
export function timingNotes(results: readonly AccuracyResult[]): string[] {
  return [...new Set(results.map(({ timing = 'one clock' }) => timing))].flatMap(
    (timing) => TIMING_NOTES[timing],
  )
}

/** What was not measured, and on what a machine live figures were taken. */
export function notesOf(results: readonly AccuracyResult[]): string[] {
  const measured = new Set(results.map(({ scenario }) => scenario))
  const absent = SCENARIOS.filter(({ id }) => !measured.has(id))
  // A user's own trace is no scenario, and lacks none.
  const isBenchmark = absent.length < SCENARIOS.length
  return [
    ...(isBenchmark && absent.length > 0
      ? [`Not in this run: ${absent.map(({ id, title }) => `${id} ${title}`).join('; ')}.`]
      : []),
    ...timingNotes(results),
    ...machineNotes(results),
  ]
}

function machineNotes(results: readonly AccuracyResult[]): string[] {
  /** Without its figures, which differ from moment to moment. */
  const stateOf = ({ parameters }: AccuracyResult): string | undefined =>
    parameters?.['machine']?.toString().split(':')[0]
  return [...groupBy(results, stateOf)].flatMap(([state, own]) => {
    const scenarios = [...new Set(own.map(({ scenario }) => scenario))]
    return state === undefined ? [] : `Live figures of ${scenarios.join(', ')}: the machine was ${state}.`
  })
}
