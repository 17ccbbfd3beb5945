/** Converts live measurements to `AccuracyResult`. */
import { describeOptions } from '../../../cluster/options/describe.js'
import { blocksOf, detectionFigures, falsePositiveFigures, mistakesOfOneCause } from '../figures.js'
import type { AccuracyResult } from '../result.js'
import type { LiveSettings } from './host-protocol.js'
import type { Watched } from './no-crash.js'

export interface Row {
  readonly scenario: string
  readonly settings: LiveSettings
  readonly parameters: NonNullable<AccuracyResult['parameters']>
}

const DAY_MS = 86_400_000
/** Peers that a node watches, by default. */
const OBSERVED_MAX = 10

const NOT_MEASURED = {
  mistakesPerNodeDay: Number.NaN,
  mistakesUpper95: Number.NaN,
  tdP50Ms: Number.NaN,
  tdP99Ms: Number.NaN,
  tmMeanMs: Number.NaN,
  pA: Number.NaN,
  bytesPerNodeSecond: Number.NaN,
} as const

function identifyingFields(
  { scenario, settings, parameters }: Row,
  level: AccuracyResult['level'],
): Omit<AccuracyResult, keyof typeof NOT_MEASURED> {
  const options = describeOptions({ name: scenario, listen: '127.0.0.1:0', ...settings })
  // The catalogue also uses the acceptable pause as skein's threshold.
  const threshold = options['heartbeat.acceptablePauseMs']?.value as number
  const isDefault = settings.heartbeat?.without === undefined
  return { scenario, engine: 'C', detector: 'skein', threshold, level, isDefault, parameters }
}

/** `timesMs` are the detection times at the given level. */
export function detectionRow(
  row: Row,
  level: AccuracyResult['level'],
  timesMs: readonly number[],
): AccuracyResult {
  return { ...NOT_MEASURED, ...identifyingFields(row, level), ...detectionFigures([timesMs]) }
}

export function falsePositiveRow(
  row: Row,
  level: 'link' | 'cluster',
  { observers, watchedMs, mistakes: byLevel, bytesPerNodeSecond }: Watched,
): AccuracyResult {
  const mistakes = byLevel[level]
  const nodeDays = (observers * watchedMs) / DAY_MS
  const mistakenMs = mistakes.reduce((sum, { fromMs, untilMs }) => sum + untilMs - fromMs, 0)
  const atMs = mistakes.map(({ fromMs }) => fromMs)
  // The origin of the blocks is arbitrary, as long as they cover all false positives.
  const blocks = blocksOf(
    atMs,
    atMs.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY),
    watchedMs,
  )
  const subjects = level === 'link' ? observers * Math.min(OBSERVED_MAX, observers - 1) : observers
  return {
    ...NOT_MEASURED,
    ...identifyingFields(row, level),
    ...falsePositiveFigures(blocks, mistakesOfOneCause(level, observers), nodeDays),
    tmMeanMs: mistakenMs / mistakes.length,
    pA: 1 - mistakenMs / (subjects * watchedMs),
    bytesPerNodeSecond,
  }
}
