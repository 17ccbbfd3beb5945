/** Formats a detection report for `explain()` and the CLI. */
import { durationText } from '../text/duration.js'
import { remedyText, targetsText } from '../text/targets.js'
import type { AccuracySeen, DetectionReport, ShadowQuality } from './report.js'

/** Lower daily rates are rounded up, because no observation is long enough to support them. */
const RATE_MIN = 0.001

/** The threshold for reporting an extended timeout. A detector that is warming up already adds up to 40%. */
const STRETCHED = 1.5

export function detectionText({ asked, set, nearest, links }: Omit<DetectionReport, 'why'>): string {
  const { intervalMs, silenceMs, basis, expected } = set
  const how = `beats every ${intervalMs} ms, suspicion after ${silenceMs} ms of silence`
  const stretched =
    links.tdMaxMs > STRETCHED * silenceMs
      ? `; temporarily up to ${Math.round(links.tdMaxMs)} ms, because heartbeats or this process were delayed`
      : ''
  if (asked === undefined || expected === undefined)
    return `${how}, ${basis === 'default' ? 'by default' : 'as configured'}${stretched}`
  const of = basis === 'measured' ? 'on the network as measured' : 'until the network is known'
  if (nearest === undefined)
    return (
      `${how} ${of}: a silent crash is reported within ${Math.round(expected.detectWithinMs)} ms, ` +
      `with at most ${rateText(expected.mistakesPerNodeDay)} mistakes a node and day${stretched}`
    )
  return `${targetsText(asked)} cannot be met ${of}. ${remedyText(nearest)}. Now: ${how}${stretched}`
}

/** Returns the report's measurements, one line each. */
export function detectionFigures(report: DetectionReport): string[] {
  const { links, members, shadows, bytesPerSecond } = report
  const detection = `; a silent crash is suspected within ${Math.round(links.tdMaxMs)} ms`
  return [
    `members: ${accuracyText(members)}`,
    `local detectors: ${accuracyText(links)}${links.tdMaxMs > 0 ? detection : ''}`,
    `cost: ${Math.round(bytesPerSecond)} bytes/s`,
    ...(shadows.length === 0
      ? []
      : [`false positives with other timeouts: ${shadows.map(shadowText).join(', ')}`]),
  ]
}

function shadowText({ silenceMs, mistakes }: ShadowQuality): string {
  return `${mistakes} at ${silenceMs} ms`
}

function accuracyText({ observedMs, mistakes, mistakesUpper95, tmMeanMs, pA }: AccuracySeen): string {
  if (observedMs === 0) return 'nothing observed yet'
  const long = mistakes === 0 ? '' : ` of ${durationText(tmMeanMs)} on average, P_A ${pA.toFixed(6)}`
  return `${mistakes} false positives${long} in ${durationText(observedMs)} of observation (95% upper bound: ${rateText(mistakesUpper95)} per day)`
}

function rateText(perDay: number): string {
  return perDay < RATE_MIN ? String(RATE_MIN) : Number(perDay.toPrecision(2)).toString()
}
