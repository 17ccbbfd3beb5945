/** Formats accuracy results for both the terminal and the HTML report. */
import { countText, digits, MISSING, timeText } from '../../../operate/page/format.js'
import type { AccuracyResult } from '../result.js'
import { detectionMs, shownRangeMs, type TimeAtRate } from './curve.js'

export { countText, timeText }

/** Formats the observed false-positive rate, or its upper bound if none was observed. */
export function falsePositivesText({ mistakesPerNodeDay, mistakesUpper95 }: AccuracyResult): string {
  if (Number.isNaN(mistakesPerNodeDay)) return MISSING
  return mistakesPerNodeDay > 0 ? digits(mistakesPerNodeDay, 2) : `< ${digits(mistakesUpper95, 2)}`
}

/** Prefixes `<=` or `>` if the time is at the edge of the tested thresholds. */
export function atRateText(time: TimeAtRate): string {
  const [leastMs, mostMs] = shownRangeMs(time)
  if (time.edge === 'slowest') return leastMs > 0 ? `> ${timeText(leastMs)}` : MISSING
  return `${time.edge === 'fastest' ? '<= ' : ''}${timeText(mostMs)}`
}

/** Formats the confidence interval of a detection time, which may be open at either end. */
export function withinText({ lowerMs, upperMs, slowestMs }: TimeAtRate): string {
  if (Number.isFinite(upperMs)) return lowerMs > 0 ? rangeText(lowerMs, upperMs) : `<= ${timeText(upperMs)}`
  const leastMs = Math.min(lowerMs, slowestMs)
  return leastMs > 0 ? `> ${timeText(leastMs)}` : MISSING
}

/** Formats a protocol's mean detection time, with its relative error if known. */
export function meanDetectionText(result: AccuracyResult): string {
  const { faults, undetected = 0, tdMeanLowerMs, tdMeanUpperMs } = result
  if (undetected > 0) return `${undetected} of ${faults} undetected`
  const mean = timeText(detectionMs(result))
  if (tdMeanLowerMs === undefined || tdMeanUpperMs === undefined) return mean
  return `${mean} ±${digits((100 * (tdMeanUpperMs - detectionMs(result))) / (detectionMs(result) || 1), 2)} %`
}

/** Writes the unit once if both ends share it. */
function rangeText(fromMs: number, untilMs: number): string {
  const [from, until] = [timeText(fromMs), timeText(untilMs)]
  const [number, unit] = from.split(' ')
  return `${until.endsWith(` ${unit}`) ? number : from}–${until}`
}

/** Formats the settings other than the threshold. May be empty. */
export function settingsText({ settings = {} }: AccuracyResult): string {
  return Object.entries(settings)
    .map(([name, value]) =>
      typeof value === 'number' ? caseText({ [name]: value }) : `${wordsOf(name)} ${value}`,
    )
    .join(', ')
}

/** Formats a percentage with two significant digits of its distance from 100%. */
export function shareText(share: number): string {
  if (Number.isNaN(share)) return MISSING
  if (share === 1) return '100 %'
  const missing = Number((100 * (1 - share)).toPrecision(2))
  return `${(100 * share).toFixed(Math.max(0, 1 - Math.floor(Math.log10(missing))))} %`
}

/** Formats case parameters: strings alone, and numbers with their names. */
export function caseText(parameters: NonNullable<AccuracyResult['parameters']>): string {
  return Object.entries(parameters)
    .map(([name, value]) => {
      if (typeof value === 'string') return value
      return `${wordsOf(name.replace(/Ms$/, ''))} ${name.endsWith('Ms') ? timeText(value) : countText(value)}`
    })
    .join(', ')
}

/** Splits a camelCase name into lowercase words. */
export function wordsOf(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
}
