/** Formats a threshold with its unit. It needs the catalogue of detectors, which the HTML report omits. */
import { detectorNamed } from '../../detectors/catalogue.js'
import type { AccuracyResult } from '../result.js'
import { timeText } from './format.js'

/** The threshold of a custom detector has no known unit. */
export function thresholdText({ detector, threshold }: AccuracyResult): string {
  const { unit = '', knob } = detectorNamed(detector) ?? {}
  if (unit === 'ms') return timeText(threshold)
  return [knob === 'phi' ? knob : '', Number(threshold.toPrecision(4)), unit].join(' ').trim()
}
