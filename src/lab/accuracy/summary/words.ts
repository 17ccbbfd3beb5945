/** Figures for people, the same on the terminal and on the page. */
import { countText, digits, MISSING, timeText } from '../../../page/words.js'
import type { AccuracyResult } from '../result.js'
import { detectionMs, type TimeAtRate } from './curve.js'

export { countText, timeText }

/** A rate that was seen; where none was, the most that the time allows for. */
export function mistakesText({ mistakesPerNodeDay, mistakesUpper95 }: AccuracyResult): string {
  if (Number.isNaN(mistakesPerNodeDay)) return MISSING
  return mistakesPerNodeDay > 0 ? digits(mistakesPerNodeDay, 2) : `< ${digits(mistakesUpper95, 2)}`
}

/** At the edge of a sweep it says so. */
export function atRateText({ ms, edge, slowestMs }: TimeAtRate): string {
  if (edge === 'slowest') return slowestMs > 0 ? `> ${timeText(slowestMs)}` : MISSING
  return `${edge === 'fastest' ? '<= ' : ''}${timeText(ms)}`
}

/** The interval of a time at equal mistakes, open where the settings or the time watched end. */
export function withinText({ lowerMs, upperMs, slowestMs }: TimeAtRate): string {
  if (Number.isFinite(upperMs)) return lowerMs > 0 ? rangeText(lowerMs, upperMs) : `<= ${timeText(upperMs)}`
  const leastMs = Math.min(lowerMs, slowestMs)
  return leastMs > 0 ? `> ${timeText(leastMs)}` : MISSING
}

/** Of a protocol, with its interval where there is one. */
export function meanDetectionText(result: AccuracyResult): string {
  const { faults, undetected = 0, tdMeanLowerMs, tdMeanUpperMs } = result
  if (undetected > 0) return `${undetected} of ${faults} never`
  const mean = timeText(detectionMs(result))
  if (tdMeanLowerMs === undefined || tdMeanUpperMs === undefined) return mean
  return `${mean} ±${digits((100 * (tdMeanUpperMs - detectionMs(result))) / (detectionMs(result) || 1), 2)} %`
}

/** With one unit where both have the same. */
function rangeText(fromMs: number, untilMs: number): string {
  const [from, until] = [timeText(fromMs), timeText(untilMs)]
  const [number, unit] = from.split(' ')
  return `${until.endsWith(` ${unit}`) ? number : from}–${until}`
}

/** What is set beside the threshold; empty if there is nothing. */
export function settingsText({ settings = {} }: AccuracyResult): string {
  return Object.entries(settings)
    .map(([name, value]) =>
      typeof value === 'number' ? caseText({ [name]: value }) : `${wordsOf(name)} ${value}`,
    )
    .join(', ')
}

/** What is missing to 100 % in two digits: nines say nothing else. */
export function shareText(share: number): string {
  if (Number.isNaN(share)) return MISSING
  if (share === 1) return '100 %'
  const missing = Number((100 * (1 - share)).toPrecision(2))
  return `${(100 * share).toFixed(Math.max(0, 1 - Math.floor(Math.log10(missing))))} %`
}

/** What was varied: words as they are, numbers with their names. */
export function caseText(parameters: NonNullable<AccuracyResult['parameters']>): string {
  return Object.entries(parameters)
    .map(([name, value]) => {
      if (typeof value === 'string') return value
      return `${wordsOf(name.replace(/Ms$/, ''))} ${name.endsWith('Ms') ? timeText(value) : countText(value)}`
    })
    .join(', ')
}

/** A name in code as people would write it. */
export function wordsOf(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => ` ${letter.toLowerCase()}`)
}
