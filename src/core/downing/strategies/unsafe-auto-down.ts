import type { DowningStrategy } from '../strategy.js'

export interface UnsafeAutoDownOptions {
  /** How long a member may be unreachable, 1_000 to 600_000. */
  readonly afterMs: number
}

/**
 * A bare timeout, to be compared with and not to be used: whoever has been unreachable for `afterMs` is downed. Each side of a
 * cut downs the other, and two clusters go on, each sure to be the only one.
 */
export function unsafeAutoDown({ afterMs }: UnsafeAutoDownOptions): DowningStrategy & UnsafeAutoDownOptions {
  return {
    name: 'unsafeAutoDown',
    afterMs,
    stableAfterMs: afterMs,
    downRemovalMarginMs: 0,
    settings: {},
    perMember: true,
    caution: () =>
      `a network problem of more than ${afterMs} ms splits this cluster for good: each side downs and quarantines the other, ` +
      'and both go on, with every singleton twice. Choose keepMajority() or another strategy that lets one side survive',
    decide: () => ({
      decision: 'downUnreachable',
      evidence: { afterMs, why: `unreachable for ${afterMs} ms, which proves nothing` },
    }),
  }
}
