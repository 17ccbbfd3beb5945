/**
 * Detects that the only pending gossip is more suspicions of members that are already unreachable. An
 * optimisation for large clusters: neighbours already have enough suspicions for the verdict, so the rest can
 * be batched. They then do not delay members that have yet to learn of the failure.
 */
import type { Env } from '../context/context.js'

export class Surplus {
  /** `version()` at the last push, if every suspect was unreachable by then. */
  private pushedVersion: number | undefined

  constructor(private readonly env: Env) {}

  /** Called after each push to the neighbours. */
  pushed(): void {
    this.pushedVersion = this.areAllConvicted() ? this.version() : undefined
  }

  /**
   * True if every suspect was unreachable at the last push, and the only changes since are more suspicions of
   * the same members.
   */
  get isAllNews(): boolean {
    return this.pushedVersion !== undefined && this.pushedVersion === this.version()
  }

  /** A counter that rises on every change except further suspicions of the same members. */
  private version(): number {
    const { version, rowsVersion, newest, tally } = this.env.state
    return version - rowsVersion + newest.rollCall + tally.turns
  }

  private areAllConvicted(): boolean {
    const { env } = this
    if (env.verdicts.status.size === 0 || !env.isLarge) return false
    for (const [uid, accusers] of env.state.tally.silent)
      if (accusers * 2 <= env.settings.observersMax || !env.isUnreachable(uid)) return false
    return true
  }
}
