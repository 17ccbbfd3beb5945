/**
 * A safety rule for leases that do not record removals. The other side may have acquired the lease, removed
 * this node and released it again. A node that cannot rule that out downs itself instead of requesting the
 * lease.
 *
 * The *note* is the list of removed members that other leases store (`holder.ts`). `../driver.ts` checks this
 * rule before it requests the lease for a decision.
 */

import type { ReadonlyContext } from '../../context/context.js'
import type { Decided } from '../decide.js'
import type { StableAfterTimer } from '../stable-after.js'
import { TIMER_SLACK_MS } from '../timing.js'

/** Returns why this node must not request the lease, or undefined if it may. */
export function whyLeaseIsUnsafe(
  context: ReadonlyContext,
  timing: StableAfterTimer,
  { lease, evidence }: Decided,
  wasPaused: boolean,
): string | undefined {
  if (context.settings.downing.forgetsRemoved !== true || lease === undefined) return undefined
  if (wasPaused) return 'this process was paused, and the other members may have removed it meanwhile'
  if (evidence['minority'] !== true) return undefined
  // Successive leaders of a refused side each make a request. Allow them half of the time for which the
  // winner holds the lease. The rest covers a slow lease and skew between the sides.
  const spareMs = Math.max(TIMER_SLACK_MS, (lease.releaseAfterMs - lease.acquireDelayMs) / 2)
  const dueAtMs = timing.firstDueAtMs((_, verdictMs) => verdictMs) ?? context.nowMs
  if (context.nowMs <= dueAtMs + spareMs) return undefined
  return 'the majority may already have used and released the lease, which does not record removals'
}
