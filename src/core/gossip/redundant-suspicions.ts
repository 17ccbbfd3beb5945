/**
 * Words against members that are convicted already. In a large cluster they are still under way when the verdict is made, and neighbours that have
 * been told enough for it do not need them: they go out later, together, and hold up nobody who has yet to hear of the deaths.
 */
import type { Env } from '../context/context.js'

export class Surplus {
  /** As it was at the last push, if that told of convicted members only. */
  private pushedVersion: number | undefined

  constructor(private readonly env: Env) {}

  /** Neighbours have been told all that is known here. */
  pushed(): void {
    this.pushedVersion = this.areAllConvicted() ? this.version() : undefined
  }

  /** Whether all that is new since then only adds to it. */
  get isAllNews(): boolean {
    return this.pushedVersion !== undefined && this.pushedVersion === this.version()
  }

  /** Rises with everything but further words against the same members. */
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
