/**
 * Converts the false-positive rate of single observers into that of the cluster's verdict. Uses the
 * beta-factor model (IEC 61508-6, annex D): a fixed share of errors has a common cause, such as a busy host,
 * and the rest are independent. All observers see a pause of the subject.
 */
import type { LinkQuality } from './lateness.js'

/** The observers needed for a verdict: a majority (`quorum`) or one (`any`). */
export type VerdictPolicy = 'quorum' | 'any'

/** Share of false positives with a common cause: the top of the standard's range for similar equipment. */
export const COMMON_CAUSE_SHARE = 0.1

/** Returns an upper bound on how often per day a live member is marked unreachable. */
export function falseVerdictsPerDay(link: LinkQuality, observers: number, policy: VerdictPolicy): number {
  const needed = policy === 'any' ? 1 : Math.floor(observers / 2) + 1
  // A false verdict starts when one observer errs while `needed - 1` others already do.
  const others = binomial(observers - 1, needed - 1) * link.mistakenShare ** (needed - 1)
  const independentFactor = observers * Math.min(1, others)
  return (
    link.mistakesPerDay * (COMMON_CAUSE_SHARE + (1 - COMMON_CAUSE_SHARE) * independentFactor) +
    link.stallsPerDay
  )
}

function binomial(of: number, count: number): number {
  let ways = 1
  for (let i = 0; i < count; i++) ways = (ways * (of - i)) / (i + 1)
  return ways
}
