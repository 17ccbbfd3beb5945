/**
 * F6 without leases: delays the units of a new cluster until a running cluster would have been heard. A seed
 * that remembers nothing cannot tell a first start from a restart, and no record protects the units then.
 * Rule numbers such as F6 refer to `docs/internals/rules.md`.
 */

import { type Context, nextAfter } from '../context/context.js'
import { configuredSeeds, SEED_REDIAL_MS } from './contacts.js'
import { CATCH_UP_MS } from './first-history.js'

/** Covers the pause before the next dial, and the handshakes. Every first start pays it, so it is below a second. */
const QUIET_MS = SEED_REDIAL_MS + 300

/** Two clusters may never merge, so a contact delays the units for at most this long. A yield takes up to 5 s. */
const MERGE_MS_MAX = 6000

export class FirstUnitsWait {
  /** Undefined unless the units wait. */
  private untilMs: number | undefined
  private contactSinceMs: number | undefined
  private wasExtended = false

  constructor(
    private readonly context: Context,
    private readonly meetsOtherCluster: () => boolean,
  ) {}

  /** This node has formed a cluster. `listensForMs`: how much longer a running cluster may take to dial it. */
  founded(listensForMs: number): void {
    const { settings, dials, nowMs } = this.context
    // A node that remembers its members has asked them.
    if (settings.lastMembers.length > 0 || settings.isFirstStart === true) return
    if (configuredSeeds(settings).some((seed) => dials.isOwn(seed)))
      this.untilMs = nowMs + Math.min(QUIET_MS, listensForMs)
  }

  /** The wait ends only here, because a step of the machine first notices a blocked event loop. */
  evaluate(): void {
    if (this.untilMs === undefined) return
    const { nowMs } = this.context
    if (this.meetsOtherCluster()) {
      this.contactSinceMs ??= nowMs
      this.untilMs = Math.min(nowMs + QUIET_MS, this.contactSinceMs + MERGE_MS_MAX)
    }
    if (nowMs >= this.untilMs) this.untilMs = undefined
  }

  /** Returns 0 once the wait is over. */
  remainingMs(nowMs: number): number {
    return this.untilMs === undefined ? 0 : Math.max(1, this.untilMs - nowMs)
  }

  /** Extends the wait, at most once, if it ends during or just after a local pause. */
  discountPause(gapMs: number): void {
    const caughtUpMs = this.context.nowMs + CATCH_UP_MS
    if (this.untilMs === undefined || this.wasExtended || gapMs < CATCH_UP_MS || caughtUpMs < this.untilMs)
      return
    this.wasExtended = true
    this.untilMs = caughtUpMs
  }

  nextDeadline(): number | undefined {
    return nextAfter(this.context.nowMs, this.untilMs)
  }
}
