/**
 * A safety rule for leases that do not record removals. The other side may have acquired the lease, removed
 * this node and released it again. A node that cannot rule that out downs itself instead of requesting the
 * lease.
 */
import type { Env } from '../../context/context.js'
import type { Decided } from '../decide.js'
import type { DowningTiming } from '../stable-after.js'

/**
 * Allowance for late timers, so that a punctual minority may request the lease even with a short
 * `releaseAfterMs`.
 */
const ON_TIME_MS = 250

/** Returns why this node must not request the lease, or undefined if it may. */
export function whyNotToAsk(
  env: Env,
  timing: DowningTiming,
  { lease, evidence }: Decided,
  stoodStill: boolean,
): string | undefined {
  if (env.settings.downing.forgetsRemoved !== true || lease === undefined) return undefined
  if (stoodStill) return 'this process was paused, and the other members may have removed it meanwhile'
  if (evidence['minority'] !== true) return undefined
  // Successive leaders of a refused side each make a request. Allow them half of the time for which the
  // winner holds the lease. The rest covers a slow lease and skew between the sides.
  const spareMs = Math.max(ON_TIME_MS, (lease.releaseAfterMs - lease.acquireDelayMs) / 2)
  const dueAtMs = timing.firstDueAtMs((_, verdictMs) => verdictMs) ?? env.nowMs
  if (env.nowMs <= dueAtMs + spareMs) return undefined
  return 'the majority may already have used and released the lease, which does not record removals'
}
