/**
 * How long a majority may wait for the lease of a holder that may have died.
 *
 * Safety: the holder may instead be alive behind a partition. It can remove this side after `stableAfterMs`,
 * and take over its work one removal margin later, so the wait ends before that. The lease must also record
 * removals. Otherwise this side could acquire it after the holder has removed this side and died.
 */

import type { DowningStrategy } from '../../model/downing-strategy.js'
import { DOWN_ALL_SKEW_MS } from '../timing.js'

export interface DeadHolderWait {
  /** How long a lease outlasts its holder, or 0 if that is unknown. */
  readonly ttlMs: number
  /** The end of the wait, counted from when the first undecided member became unreachable. */
  readonly endsAfterMs: number
}

/** Returns undefined if the strategy allows no such wait. */
export function deadHolderWait(
  strategy: DowningStrategy & { readonly lease?: { readonly ttlMs: number } },
): DeadHolderWait | undefined {
  if (strategy.decidesByLease !== true || strategy.forgetsRemoved === true) return undefined
  const { stableAfterMs, downRemovalMarginMs = stableAfterMs, downAllWhenUnstableMs = 0, lease } = strategy
  // Every `ttlMs` is below `stableAfterMs`, so a longer wait would gain nothing.
  const usefulMs = downAllWhenUnstableMs + stableAfterMs
  const endsAfterMs = stableAfterMs + Math.min(downRemovalMarginMs - DOWN_ALL_SKEW_MS, usefulMs)
  return { ttlMs: lease?.ttlMs ?? 0, endsAfterMs }
}
