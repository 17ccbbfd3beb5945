/** The types of `reference-points.mjs`, which a test imports. */

import type { PreparedTrace } from '../../../src/lab/accuracy/replay/prepared-trace.js'
import type { Quality } from '../../../src/lab/accuracy/replay/quality.js'
import type { LinkPlan } from '../../../src/lab/accuracy/trace/synthesise.js'
import type { DetectorEntry } from '../../../src/lab/detectors/catalogue.js'

interface Point {
  readonly detector: string
  /** The mean detection time to tune for. A point has either this or `threshold`. */
  readonly tdMs?: number
  readonly threshold?: number
  readonly learnOutages?: boolean
  readonly mistakesPerDay: number
}

export interface ReferenceCurve {
  readonly name: string
  readonly plan: LinkPlan
  readonly points: readonly Point[]
}

export interface Comparison extends Point {
  readonly measuredPerDay: number
  readonly measuredTdMs: number
  /** The standard error of the ratio of the two rates. */
  readonly chance: number
}

export const REFERENCE_CURVES: readonly ReferenceCurve[]
export function compareWithReference(
  curve: ReferenceCurve,
  times: number,
  seed: number,
): Generator<Comparison>
export function qualityAt(prepared: PreparedTrace, entry: DetectorEntry, tdMs: number): Quality
