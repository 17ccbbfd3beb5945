/** What all strategies that decide by themselves have in common: their times. */
import type { DowningStrategy } from '../strategy.js'

export interface DowningOptions {
  /** Quiet time before a decision. Default 20_000; 1_000 to 600_000. Larger clusters need longer: 20 s suits up to 100 members. */
  readonly stableAfterMs?: number | undefined
  /**
   * When reachability has gone on changing for `stableAfterMs` plus this, everybody goes down but the holder of a lease.
   * Default three quarters of `stableAfterMs`, at least 4_000; 0 or false: never.
   */
  readonly downAllWhenUnstableMs?: number | false | undefined
  /** What `memberRemoved` tells those who start replacements to wait. Default `stableAfterMs`. */
  readonly downRemovalMarginMs?: number | undefined
}

const STABLE_AFTER_MS = 20_000
const UNSTABLE_MIN_MS = 4000

/** Every time with its value. Ranges are checked where a node joins. */
export function timesOf(
  options: DowningOptions,
  unstableMinMs = UNSTABLE_MIN_MS,
): Required<Pick<DowningStrategy, 'stableAfterMs' | 'downAllWhenUnstableMs' | 'downRemovalMarginMs'>> {
  const { stableAfterMs = STABLE_AFTER_MS } = options
  const derivedMs = Math.max(unstableMinMs, Math.floor((stableAfterMs * 3) / 4))
  const unstable = options.downAllWhenUnstableMs ?? derivedMs
  return {
    stableAfterMs,
    downAllWhenUnstableMs: unstable === false ? 0 : unstable,
    downRemovalMarginMs: options.downRemovalMarginMs ?? stableAfterMs,
  }
}

/** A role among the settings, where one was given. */
export function roleSetting(role: string | undefined): { readonly role?: string } {
  return role === undefined ? {} : { role }
}
