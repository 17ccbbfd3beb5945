/** The timing options of all built-in strategies except `manual` and `unsafeAutoDown`. */

import type { DowningStrategy } from '../../model/downing-strategy.js'
import { STABLE_AFTER_MS, UNSTABLE_MIN_MS } from '../timing.js'

export interface DowningOptions {
  /**
   * How long membership and reachability must be unchanged before a decision, 1_000 to 600_000. Default
   * 20_000, which suits up to 100 members. Larger clusters need longer.
   */
  readonly stableAfterMs?: number | undefined
  /**
   * If reachability keeps changing for `stableAfterMs` plus this time, the wait ends. By default, that is
   * three quarters of `stableAfterMs`, at least 4_000 (more with `leaseMajority`), and a side with a quorum
   * survives, except with `downAll`. If you set it, all members except a lease holder go down. 0 or false
   * disables it.
   */
  readonly downAllWhenUnstableMs?: number | false | undefined
  /**
   * How long a downed member may keep running after its removal. It is reported in `memberRemoved`, for work that
   * your program moves by itself. Units and locks have leases instead. Default `stableAfterMs`.
   */
  readonly downRemovalMarginMs?: number | undefined
}

/** Fills in the defaults. Ranges are validated when a node joins. */
export function timesOf(
  options: DowningOptions,
  unstableMinMs = UNSTABLE_MIN_MS,
): Required<Pick<DowningStrategy, 'stableAfterMs' | 'downAllWhenUnstableMs' | 'downRemovalMarginMs'>> &
  Pick<DowningStrategy, 'defaultUnstableMs'> {
  const { stableAfterMs = STABLE_AFTER_MS } = options
  const derivedMs = Math.max(unstableMinMs, Math.floor((stableAfterMs * 3) / 4))
  const unstable = options.downAllWhenUnstableMs ?? derivedMs
  return {
    stableAfterMs,
    downAllWhenUnstableMs: unstable === false ? 0 : unstable,
    ...(options.downAllWhenUnstableMs === undefined && { defaultUnstableMs: derivedMs }),
    downRemovalMarginMs: options.downRemovalMarginMs ?? stableAfterMs,
  }
}

/** Returns the `role` entry of a strategy's settings, if a role was given. */
export function roleSetting(role: string | undefined): { readonly role?: string } {
  return role === undefined ? {} : { role }
}
