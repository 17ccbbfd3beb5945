/**
 * Newcomers do not count, and a silent one is removed without the lease. But a leader that was downed may have brought it up, unknown to this side.
 * It could then take the lease and remove all others: so the lease has to note it like a member.
 */

import type { Env } from '../../context/context.js'
import type { Uid } from '../../model/address.js'
import type { MemberEntry } from '../../model/model.js'
import type { Decided } from '../decide.js'
import type { LeaseTerms } from '../strategy.js'

export class DoubtedNewcomers {
  private known: readonly MemberEntry[] = []
  private doubted: ReadonlySet<Uid> = new Set()

  constructor(private readonly env: Env) {}

  observe(): void {
    const { env, known } = this
    if (env.settings.downing.decidesByLease !== true || env.living() === known) return
    this.known = env.living()
    // Until it is up this node hears of the past, and not whether a removal came before a newcomer.
    const wasUp = known.some(({ uid, upNumber }) => uid === env.self && upNumber > 0)
    const before = wasUp ? known : env.state.members.values()
    const isAnyDowned = before.some(({ uid, upNumber }) => {
      const { status, cause } = env.state.members.get(uid) ?? {}
      return upNumber > 0 && (status === 'down' || cause === 'downed')
    })
    const newcomers = this.known.filter(({ upNumber }) => upNumber === 0).map(({ uid }) => uid)
    this.doubted = new Set(newcomers.filter((uid) => isAnyDowned || this.doubted.has(uid)))
  }

  /** One of them, or somebody unknown here, who may have been let in beside them. A holder that is not named may be either. */
  mayInclude(uid: Uid | undefined): boolean {
    const isAnySilent = [...this.doubted].some((doubted) => this.env.isUnreachable(doubted))
    if (uid === undefined) return isAnySilent
    return this.doubted.has(uid) || (isAnySilent && this.env.state.members.get(uid) === undefined)
  }

  /** The same verdict, which takes the lease if it hits one of them. */
  withLease(decided: Decided): Decided {
    if (decided.lease !== undefined || !decided.down.some(({ uid }) => this.doubted.has(uid))) return decided
    const { releaseAfterMs = 0 } = this.env.settings.downing as Partial<LeaseTerms>
    return { ...decided, lease: { acquireDelayMs: 0, releaseAfterMs } }
  }
}
