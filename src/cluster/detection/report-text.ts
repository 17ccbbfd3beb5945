/** What a report of detection means, in one sentence, and its figures as lines. */
import { durationText } from '../text/duration.js'
import { targetsText, wayOutText } from './infeasible.js'
import type { AccuracySeen, DetectionReport, ShadowQuality } from './report.js'

/** A rate below this is not worth believing in: no network is watched for so long. */
const RATE_MIN = 0.001

/** A detector that has seen few beats waits up to 1.4 times as long. */
const STRETCHED = 1.5

export function detectionText({ asked, set, nearest, links }: Omit<DetectionReport, 'why'>): string {
  const { intervalMs, silenceMs, basis, expected } = set
  const how = `beats every ${intervalMs} ms, suspicion after ${silenceMs} ms of silence`
  if (asked === undefined || expected === undefined) {
    const stretched =
      links.tdMaxMs > STRETCHED * silenceMs
        ? `; for now after up to ${Math.round(links.tdMaxMs)} ms, since beats or this process were late. That passes by itself`
        : ''
    return `${how}, ${basis === 'default' ? 'by default' : 'set by hand'}${stretched}`
  }
  const of = basis === 'measured' ? 'on the network as measured' : 'until the network is known'
  if (nearest === undefined)
    return (
      `${how} ${of}: a silent crash is reported within ${Math.round(expected.detectWithinMs)} ms, ` +
      `with at most ${rateText(expected.mistakesPerNodeDay)} mistakes a node and day`
    )
  return `${targetsText(asked)} cannot be kept ${of}. ${wayOutText(nearest)}. Now: ${how}`
}

/** The figures that belong to it. */
export function detectionFigures(report: DetectionReport): string[] {
  const { links, members, shadows, bytesPerSecond } = report
  return [
    `members: ${accuracyText(members)}`,
    `own detectors: ${accuracyText(links)}; a silent crash is suspected within ${Math.round(links.tdMaxMs)} ms`,
    `cost: ${Math.round(bytesPerSecond)} bytes/s`,
    ...(shadows.length === 0 ? [] : [`mistakes with other silences: ${shadows.map(shadowText).join(', ')}`]),
  ]
}

function shadowText({ silenceMs, mistakes }: ShadowQuality): string {
  return `${mistakes} at ${silenceMs} ms`
}

function accuracyText({ observedMs, mistakes, mistakesUpper95, tmMeanMs, pA }: AccuracySeen): string {
  if (observedMs === 0) return 'nothing observed yet'
  const long = mistakes === 0 ? '' : ` of ${durationText(tmMeanMs)} on average, P_A ${pA.toFixed(6)}`
  return `${mistakes} mistakes${long} in ${durationText(observedMs)} of observation, so at most ${rateText(mistakesUpper95)} a day`
}

function rateText(perDay: number): string {
  return perDay < RATE_MIN ? String(RATE_MIN) : Number(perDay.toPrecision(2)).toString()
}
