/** Engine A: replays synthetic or recorded traces through detectors. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SkeinError } from '../../../base/errors.js'
import { mix } from '../../../base/hash.js'
import { createRandom, forkRandom } from '../../../base/time/random.js'
import { DETECTORS, detectorNamed } from '../../detectors/catalogue.js'
import { customLinks } from '../custom/links.js'
import type { Engine, EngineOptions, Reporter } from '../result.js'
import { groupBy } from '../summary/group.js'
import type { LinkTrace } from '../trace/trace.js'
import { type ReadTraceOptions, readTraceFile } from '../trace/trace-file.js'
import { type Candidate, candidatesOf, type Selection } from './candidates.js'
import { edgeOutageNotes, withEndedOutage } from './edge-outages.js'
import { withEqualTimes } from './equal-times.js'
import { subtractedPauses } from './observer-clock.js'
import { prepareTrace } from './prepared-trace.js'
import { recommend } from './recommend.js'
import { REPLAY_SCENARIOS, type ReplayCase, type ReplayScenario } from './scenarios.js'
import { sweep } from './sweep.js'

/** A quick run uses this share of the heartbeats, and every third threshold of a built-in detector. */
const QUICK_SHARE = 0.05
const QUICK_THRESHOLDS_EVERY = 3
/** The number of independently seeded traces per synthetic case in a full run. */
const REPLICATES = 4

export const replayEngine: Engine = async (options, reporter) => {
  const detectors = await candidatesOf(options)
  const cases = scenariosOf(options).flatMap(({ name, cases }) =>
    cases.map((one) => ({ scenario: name, one })),
  )
  let done = 0
  for (const { scenario, one } of cases) {
    const links = await linksOf(scenario, one, options)
    const prepared = prepareTrace(links, one.clockOf, 'inTurn')
    const name = { scenario, parameters: one.parameters, replicates: links.length }
    for (const entry of detectors) {
      reporter.progress(done / (cases.length * detectors.length), `${scenario}: ${entry.name}`)
      const results = [...sweep(name, prepared, entry, thresholdsOf(entry, prepared.intervalMs, options))]
      for (const result of withEqualTimes(results, prepared, entry)) reporter.result(result)
      await nextTurn()
      done += 1
    }
  }
  reporter.progress(1, 'replay')
}

export function scenariosOf({ own, scenarios }: EngineOptions): readonly ReplayScenario[] {
  if (own !== undefined) return [customLinks(own)]
  return REPLAY_SCENARIOS.filter(({ name }) => scenarios?.includes(name) ?? true)
}

/** Generates the links of a case. All cases of a scenario start from the same seed, whichever of them run. */
export async function linksOf(
  scenario: string,
  one: ReplayCase,
  { quick, seed, repeat = 1 }: EngineOptions,
): Promise<LinkTrace[]> {
  const random = createRandom(mix(seed ^ mix(REPLAY_SCENARIOS.findIndex(({ name }) => name === scenario))))
  const replicates = one.isRecorded === true ? 1 : repeat * (quick ? 1 : REPLICATES)
  const links: LinkTrace[] = []
  for (let replicate = 0; replicate < replicates; replicate += 1)
    links.push(...(await one.links(forkRandom(random), quick ? QUICK_SHARE : 1 / REPLICATES)))
  return links
}

export interface ReplayTraceOptions extends ReadTraceOptions, Selection {}

/**
 * Replays a trace file through the detectors at all their settings. Links with the same interval are
 * aggregated, and rates are per link. Recorded observer pauses are subtracted.
 *
 * Throws `ERR_SKEIN_TRACE`, or `ERR_SKEIN_INVALID_OPTION` for an unknown detector.
 */
export async function replayTrace(
  path: string,
  options: ReplayTraceOptions,
  reporter: Reporter,
): Promise<void> {
  options.detectors?.forEach(expectDetector)
  const detectors = await candidatesOf(options)
  const trace = await readTraceFile(path, options)
  const isProbed = trace.timing === 'round trips'
  const groups = [...groupBy(trace.links, ({ intervalMs }) => intervalMs).values()]
    .map((links) => ({
      links,
      prepared: prepareTrace(isProbed ? links.map(withEndedOutage) : links, subtractedPauses),
    }))
    .filter(({ prepared }) => prepared.links.length > 0 && prepared.intervalMs > 0)
  if (groups.length === 0)
    throw new SkeinError(
      'ERR_SKEIN_TRACE',
      `${path}: the trace is too short. A link needs two heartbeats with different send and arrival times.`,
    )
  let done = 0
  const skippedLinks = groups.reduce((rest, { prepared }) => rest - prepared.links.length, trace.links.length)
  // The losses of links without a group of their own count too.
  const intervalsMs = new Set(groups.map(({ prepared }) => prepared.intervalMs))
  const ungrouped = trace.links.filter(({ intervalMs }) => !intervalsMs.has(intervalMs))
  for (const [i, { links, prepared }] of groups.entries()) {
    const counted = i === 0 ? [...links, ...ungrouped] : links
    const assumptions = [...(trace.assumptions ?? []), ...(isProbed ? edgeOutageNotes(counted) : [])]
    reporter.recommendation?.({
      ...recommend(prepared, counted),
      skippedLinks,
      assumptions,
      doubts: trace.doubts,
    })
    const { intervalMs } = prepared
    const timing = trace.timing ?? (links.every(({ oneClock }) => oneClock) ? 'one clock' : 'two clocks')
    const name = {
      scenario: 'trace',
      parameters: { intervalMs, links: prepared.links.length },
      timing,
      ...(trace.doubts !== undefined && { hasUnknownLosses: true }),
    } as const
    for (const entry of detectors) {
      reporter.progress(done / (groups.length * detectors.length), `${path}: ${entry.name}`)
      const results = [...sweep(name, prepared, entry, entry.thresholds(intervalMs))]
      for (const result of withEqualTimes(results, prepared, entry)) reporter.result(result)
      await nextTurn()
      done += 1
    }
  }
  reporter.progress(1, path)
}

function expectDetector(name: string): void {
  if (detectorNamed(name) !== undefined) return
  const names = DETECTORS.map((other) => other.name).join(', ')
  throw new SkeinError('ERR_SKEIN_INVALID_OPTION', `Unknown detector '${name}'. Choose from ${names}.`)
}

/** A quick run keeps all thresholds of a custom detector, which may have only a few. */
function thresholdsOf(entry: Candidate, intervalMs: number, { quick }: EngineOptions): readonly number[] {
  const all = entry.thresholds(intervalMs)
  const defaultThreshold = entry.defaultThreshold(intervalMs)
  return quick && entry.module === undefined
    ? all.filter((value, index) => index % QUICK_THRESHOLDS_EVERY === 0 || value === defaultThreshold)
    : all
}
