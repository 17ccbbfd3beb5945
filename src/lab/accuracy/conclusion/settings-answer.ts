/** Answers which `joinCluster` options suit a recorded trace. */
import { HEARTBEAT_DEFAULTS } from '../../../transport/defaults.js'
import type { Recommendation } from '../result.js'
import { countText, timeText } from '../summary/format.js'
import type { Panel } from '../summary/panel.js'
import type { Answer, TradeOff } from './answer.js'
import { pointOf, tradeOffOf } from './example.js'

/** The range of `heartbeat.intervalMs`. */
const INTERVAL_MS = { min: 20, max: 60_000 }
const DAY_MS = 86_400_000

const KEEP_DEFAULTS =
  "Recommended: keep skein's defaults, because this trace does not show that other options are better."
const FASTER_NOTE =
  'A faster threshold is recommended only if the trace proves it under 1 false positive per day.'
const CAVEATS = {
  proven: 'The trace proves under 1 false positive per day at 95% confidence.',
  open: 'The trace is too short to prove under 1 false positive per day, which takes 3 days or more.',
  missed:
    'No pause up to 30 s gives under 1 false positive per day, so investigate the outages in the trace.',
}

type Advice = Pick<Answer, 'sentences' | 'options'> & { readonly isReplayed: boolean }

/** `panel` has the detectors on the same links. `isOneOfSeveral` is true if the trace has other intervals too. */
export function settingsAnswer(
  recommendation: Recommendation,
  panel: Panel | undefined,
  isOneOfSeveral = false,
): Answer {
  const { isReplayed, ...advice } = adviceOf(recommendation)
  const links = isOneOfSeveral
    ? `the links with an interval of ${timeText(recommendation.intervalMs)}`
    : 'this network'
  return {
    question: `Which heartbeat settings suit ${links}?`,
    best: [],
    ...advice,
    tables: [],
    plot:
      panel && recommendation.doubts === undefined ? plotOf(panel, recommendation, isReplayed) : undefined,
  }
}

/** Says what was read, and what the reader had to assume. */
export function inputOf(recommendation: Recommendation): string[] {
  const { intervalMs, beats, lost, inferred = 0, skippedLinks = 0, result } = recommendation
  const { assumptions = [], doubts } = recommendation
  if (doubts !== undefined)
    return [
      `Read ${beats - lost} heartbeats that arrived. The file does not show how many were lost.`,
      ...assumptions,
      ...doubts,
    ]
  const condition = inferred > 0 ? ', if the gaps in the times are losses' : ''
  const inference = `The file has no row for ${inferred} of these losses, so they are inferred. A pause of the recorder looks the same. To be sure, add a column seq with the sequence number of each probe.`
  return [
    `Read ${beats} heartbeats (${lost} lost), ${timeText(intervalMs)} apart${condition}; evaluated ${timeText((result.nodeDays ?? 0) * DAY_MS)} of link time.`,
    ...(inferred > 0 ? [inference] : []),
    ...(skippedLinks > 0 ? [`Skipped ${skippedLinks} link(s) with too few heartbeats.`] : []),
    ...assumptions,
  ]
}

function adviceOf({
  intervalMs,
  inferred = 0,
  doubts,
  keepsDefaults,
  target,
  result,
}: Recommendation): Advice {
  const {
    threshold,
    tdMeanMs = Number.NaN,
    tdP99Ms,
    mistakes = 0,
    mistakesPerNodeDay,
    mistakesUpper95,
  } = result
  const withoutFigures = (...sentences: string[]): Advice => ({ sentences, isReplayed: false })
  if (doubts !== undefined)
    return withoutFigures(
      'No recommendation, because the file does not show its losses.',
      'The comparison of detectors counts every gap as an outage, so do not rely on it.',
    )
  if (keepsDefaults && intervalMs > HEARTBEAT_DEFAULTS.intervalMs)
    return withoutFigures(
      KEEP_DEFAULTS,
      `To estimate their accuracy, record again at an interval of ${timeText(HEARTBEAT_DEFAULTS.intervalMs)}.`,
      ...(target === 'missed' ? [CAVEATS.missed] : []),
    )
  if (!keepsDefaults && (intervalMs < INTERVAL_MS.min || intervalMs > INTERVAL_MS.max))
    return withoutFigures(
      `No recommendation: record again at an interval that skein supports (${timeText(INTERVAL_MS.min)} to ${timeText(INTERVAL_MS.max)}).`,
    )
  const figures = [
    `Expected detection time of a silent crash: mean ${timeText(tdMeanMs)}, p99 ${timeText(tdP99Ms)}.`,
    `False positives: ${mistakes.toLocaleString('en')} in this trace, which makes ${countText(mistakesPerNodeDay)} per link and day (95% upper bound ${countText(mistakesUpper95)}).`,
    CAVEATS[target],
  ]
  const silence = `They tolerate ${timeText(intervalMs + threshold)} of silence, which is a threshold of ${timeText(threshold)} at this trace's interval.`
  if (keepsDefaults) return { sentences: [KEEP_DEFAULTS, silence, ...figures], isReplayed: true }
  const defaults = HEARTBEAT_DEFAULTS
  const reason =
    intervalMs + threshold < defaults.intervalMs + defaults.acceptablePauseMs
      ? 'this network allows faster detection than the defaults'
      : 'the defaults give over 1 false positive per day'
  const interval = intervalMs === defaults.intervalMs ? '' : `intervalMs: ${intervalMs}, `
  return {
    sentences: [
      `Recommended joinCluster options for skein's detector, because ${reason}:`,
      ...figures,
      ...(inferred > 0 ? ['These options are needed only if the inferred losses are real.'] : []),
    ],
    options: `heartbeat: { ${interval}acceptablePauseMs: ${threshold} },`,
    isReplayed: true,
  }
}

/**
 * `isReplayed` is true if the recommendation's result has the figures of the advice. The labels tell the advice
 * from skein's other thresholds, which may be faster without a false positive in a short trace.
 */
function plotOf(panel: Panel, { result, keepsDefaults }: Recommendation, isReplayed: boolean): TradeOff {
  const { rate: _, ...plot } = tradeOffOf(panel, { named: ['skein'], owns: [], recommended: undefined })
  if (!isReplayed) return plot
  const others = plot.lines.map((line) =>
    line.detector === 'skein' ? { ...line, label: 'skein, other thresholds' } : line,
  )
  const label = `recommended ${keepsDefaults ? 'defaults' : 'options'}`
  const advised = { detector: 'skein', label, isStressed: true, points: [pointOf(result, true)] }
  return { ...plot, note: `${plot.note} ${FASTER_NOTE}`, lines: [...others, advised] }
}
