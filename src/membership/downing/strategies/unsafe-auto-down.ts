/** The `unsafeAutoDown` strategy. */
import type { DowningStrategy } from '../../model/downing-strategy.js'

export interface UnsafeAutoDownOptions {
  /** How long a member may be unreachable, 1_000 to 600_000. */
  readonly afterMs: number
}

/**
 * Downs any member that has been unreachable for `afterMs`. For comparison only: in a partition each side
 * downs the other, which causes split brain.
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
      `a network problem of more than ${afterMs} ms causes permanent split brain: each side downs and quarantines the other, ` +
      'and every singleton runs twice. Choose keepMajority() or another strategy that lets one side survive',
    decide: () => ({
      decision: 'downUnreachable',
      evidence: { afterMs, why: `unreachable for ${afterMs} ms; the member may still be running` },
    }),
  }
}
