/** Engine A: replays synthetic or recorded traces through detectors. */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SkeinError } from '../../../base/errors.js'
import { mix } from '../../../base/hash.js'
import { createRandom, forkRandom } from '../../../base/time/random.js'
import { HEARTBEAT_DEFAULTS } from '../../../transport/defaults.js'
import { DETECTORS, detectorNamed } from '../../detectors/catalogue.js'
import { groupBy } from '../../report/group.js'
import { customLinks } from '../custom/links.js'
import type { AccuracyResult, Engine, EngineOptions, Recommendation, Reporter } from '../result.js'
import { detectionMs, usableSettings } from '../summary/curve.js'
import { timeText } from '../summary/format.js'
import { EQUAL_TIMES } from '../summary/paired.js'
import type { LinkTrace } from '../trace/trace.js'
import { type ReadTraceOptions, readTraceFile } from '../trace/trace-file.js'
import { type Candidate, candidatesOf, type Selection } from './candidates.js'
import { subtractedPauses } from './observer-clock.js'
import { BLOCKS, type PreparedTrace, prepareTrace } from './prepared-trace.js'
import { REPLAY_SCENARIOS, type ReplayCase, type ReplayScenario } from './scenarios.js'
import { qualityOf, sweep } from './sweep.js'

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

const TOO_SHORT = 'the trace is too short. A link needs two heartbeats with different send and arrival times.'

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
    throw new SkeinError('ERR_SKEIN_TRACE', [`${path}: ${TOO_SHORT}`, ...(trace.assumptions ?? [])].join(' '))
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

// Handles the outages at the start and at the end of a recording of probes. A replay covers only the time
// between two arrivals, so it would miss them.

/** Fewer consecutive losses are no outage. The last probe may merely have been on its way. */
const OUTAGE_BEATS_MIN = 3

/** Ends a final outage at the earliest possible time, with a reply to the next probe. */
export function withEndedOutage(link: LinkTrace): LinkTrace {
  if (lostAtEnd(link) < OUTAGE_BEATS_MIN) return link
  const last = link.arrivedMs.findLastIndex(Number.isFinite)
  const nextMs = link.sentMs.at(-1)! + link.intervalMs
  return {
    ...link,
    sentMs: appended(link.sentMs, nextMs),
    arrivedMs: appended(link.arrivedMs, nextMs + link.arrivedMs[last]! - link.sentMs[last]!),
  }
}

export function edgeOutageNotes(links: readonly LinkTrace[]): string[] {
  const note = (verb: string, lostOf: (link: LinkTrace) => number, treatment: string): string[] => {
    const outages = links.filter((link) => lostOf(link) >= OUTAGE_BEATS_MIN)
    if (outages.length === 0) return []
    const longest = timeText(Math.max(...outages.map((link) => lostOf(link) * link.intervalMs)))
    return outages.length === 1
      ? [`A recording ${verb}s in an outage of at least ${longest}. ${treatment}`]
      : [
          `${outages.length} recordings ${verb} in an outage, the longest of at least ${longest}. ${treatment}`,
        ]
  }
  return [
    ...note(
      'begin',
      lostAtStart,
      'The replay omits that time, because a detector starts with the first reply.',
    ),
    ...note('end', lostAtEnd, 'The replay assumes that the peer was alive and answered the next probe.'),
  ]
}

function lostAtStart({ arrivedMs }: LinkTrace): number {
  const first = arrivedMs.findIndex(Number.isFinite)
  return first < 0 ? arrivedMs.length : first
}

/** A link without any reply counts only for `lostAtStart`. */
function lostAtEnd({ arrivedMs }: LinkTrace): number {
  const last = arrivedMs.findLastIndex(Number.isFinite)
  return last < 0 ? 0 : arrivedMs.length - 1 - last
}

function appended(values: Float64Array, value: number): Float64Array {
  const all = new Float64Array(values.length + 1).fill(value)
  all.set(values)
  return all
}

// Counts false positives at detection times that are the same for all detectors, for paired comparisons.
//
// The thresholds of two detectors rarely give the same time, and interpolation would invent differences,
// because the curves have steps. So the next faster threshold is replayed with its deadlines postponed.

/** Few and long, so that the parts of a trace are nearly independent. */
const PARTS = 32

/** Adds `mistakesAtEqualTime` to a detector's sweep, for the times that lie between two of its thresholds. */
export function withEqualTimes(
  results: readonly AccuracyResult[],
  prepared: PreparedTrace,
  entry: Candidate,
): AccuracyResult[] {
  const counts = new Map<AccuracyResult, Record<string, number[]>>()
  for (const curve of groupBy(usableSettings(results), ({ settings }) => settings).values()) {
    curve.sort((a, b) => detectionMs(a) - detectionMs(b))
    for (const intervals of EQUAL_TIMES) {
      const timeMs = intervals * prepared.intervalMs
      const faster = curve[curve.findIndex((setting) => detectionMs(setting) > timeMs) - 1]
      if (faster === undefined) continue
      const { threshold, settings, mistakes } = faster
      const delayMs = timeMs - detectionMs(faster)
      const blocks = mistakes === 0 ? [] : qualityOf(prepared, entry, threshold, settings, delayMs).blocks
      const parts = new Array<number>(PARTS).fill(0)
      for (const [block, count] of blocks.entries()) parts[Math.floor((block * PARTS) / BLOCKS)]! += count
      counts.set(faster, { ...counts.get(faster), [intervals]: parts })
    }
  }
  return results.map((result) =>
    counts.has(result) ? { ...result, mistakesAtEqualTime: counts.get(result)! } : result,
  )
}

// Chooses `heartbeat.acceptablePauseMs` for a recorded trace by replaying skein's detector on it.

/** False positives per link and day. */
const TARGET_PER_DAY = 1
const PAUSES_MS = [300, 500, 750, 1000, 1500, 2000, 3000, 4000, 5000, 7500, 10_000, 15_000, 20_000, 30_000]
const DEFAULT_SILENCE_MS = HEARTBEAT_DEFAULTS.intervalMs + HEARTBEAT_DEFAULTS.acceptablePauseMs
/** A measured interval includes the sender's timer error, which is about this share at most. */
const INTERVAL_ERROR = 0.05

/**
 * Recommends the defaults, unless the trace shows with 95% confidence that a faster setting meets the target,
 * or that the defaults miss it.
 */
export function recommend(prepared: PreparedTrace, links: readonly LinkTrace[]): Recommendation {
  const detector = detectorNamed('skein')!
  const intervalMs = nominalMs(prepared.intervalMs)
  const counts = { intervalMs, beats: 0, lost: 0, inferred: 0 }
  for (const { arrivedMs, inferredLosses = 0 } of links) {
    counts.inferred += inferredLosses
    counts.beats += arrivedMs.length
    for (const ms of arrivedMs) if (!Number.isFinite(ms)) counts.lost += 1
  }
  const labels = { scenario: 'trace', parameters: { intervalMs: prepared.intervalMs } }
  const replay = (pausesMs: readonly number[]) => sweep(labels, prepared, detector, pausesMs)
  // This pause tolerates the same silence as the defaults. In a sparser trace, it tolerates as many losses.
  const defaultPauseMs = Math.max(DEFAULT_SILENCE_MS - intervalMs, detector.defaultThreshold(intervalMs))
  const recommendationOf = (result: AccuracyResult): Recommendation => ({
    ...counts,
    keepsDefaults: result.threshold === defaultPauseMs,
    target: evidenceOf(result),
    result,
  })
  for (const result of replay(PAUSES_MS.filter((ms) => intervalMs + ms < DEFAULT_SILENCE_MS)))
    if (evidenceOf(result) === 'proven') return recommendationOf(result)
  let best: AccuracyResult | undefined
  for (const result of replay([defaultPauseMs, ...PAUSES_MS.filter((ms) => ms > defaultPauseMs)])) {
    if (evidenceOf(result) !== 'missed') return recommendationOf(result)
    if (best === undefined || result.mistakesPerNodeDay < best.mistakesPerNodeDay) best = result
  }
  return recommendationOf(best!)
}

function evidenceOf({ mistakesLower95 = 0, mistakesUpper95 }: AccuracyResult): Recommendation['target'] {
  if (mistakesUpper95 <= TARGET_PER_DAY) return 'proven'
  return mistakesLower95 > TARGET_PER_DAY ? 'missed' : 'open'
}

/** Returns the round interval that the sender probably intended, such as 1000 for 1001. */
function nominalMs(measuredMs: number): number {
  const roundMs = Number(measuredMs.toPrecision(1))
  const isNear = Math.abs(roundMs - measuredMs) <= INTERVAL_ERROR * measuredMs
  return Math.round(isNear ? roundMs : Number(measuredMs.toPrecision(2)))
}
