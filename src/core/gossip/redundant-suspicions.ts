/**
 * Detects that the only pending gossip is more suspicions of members that are already unreachable. An
 * optimisation for large clusters: neighbours already have enough suspicions for the verdict, so the rest can
 * be batched. They then do not delay members that have yet to learn of the failure.
 */
import type { ReadonlyContext } from '../context/context.js'

export class RedundantSuspicions {
  /** `version()` at the last push, if every suspect was unreachable by then. */
  private pushedVersion: number | undefined

  constructor(private readonly context: ReadonlyContext) {}

  /** Called after each push to the neighbours. */
  pushed(): void {
    this.pushedVersion = this.areAllSuspectsUnreachable() ? this.version() : undefined
  }

  /**
   * True if every suspect was unreachable at the last push, and the only changes since are more suspicions of
   * the same members.
   */
  get hasOnlyRedundantChanges(): boolean {
    return this.pushedVersion !== undefined && this.pushedVersion === this.version()
  }

  /** A counter that rises on every change except further suspicions of the same members. */
  private version(): number {
    const { version, rowsVersion, newest, suspicionCounts } = this.context.state
    return version - rowsVersion + newest.rollCall + suspicionCounts.significantChanges
  }

  private areAllSuspectsUnreachable(): boolean {
    const { context } = this
    if (context.verdicts.status.size === 0 || !context.isLarge) return false
    for (const [uid, observers] of context.state.suspicionCounts.bySuspect)
      if (observers * 2 <= context.settings.observersMax || !context.isUnreachable(uid)) return false
    return true
  }
}
