/** A newcomer whose cluster has gone before it came up belongs to nobody: it must not go on as a cluster of its own. */

import { type Env, nextAfter } from '../context/context.js'
import type { Uid } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import { counts, isDownable, standingOf } from '../state/member-status.js'

/** Whoever has missed a roll call is called itself (`seeking.ts`), and has answered within this time if it can be reached. */
const SOUGHT_MS = 2000

export class Stranding {
  /** Since when no member that is up can be reached. */
  private aloneSinceMs: number | undefined
  /** Linked peers that take this node for a member, were none here, and have been asked for their cluster. */
  private readonly strangers = new Set<Uid>()

  /** `startOver`: this node is to come back as another incarnation. */
  constructor(
    private readonly env: Env,
    private readonly startOver: () => void,
  ) {}

  /** `startedMs`: when this node began to join. */
  tick(startedMs: number): void {
    const { env } = this
    const { selfEntry } = env
    const status = selfEntry && standingOf(selfEntry)
    if (status !== 'joining' && status !== 'weaklyUp') return
    if (this.isOrphan())
      return this.giveUp('all members that were up have gone down, and this one was still coming in')
    // Nobody has come up yet: there is nothing to have lost, and the others are still to come.
    if (!env.formed) return
    const isAlone = this.isAlone()
    this.aloneSinceMs = isAlone ? (this.aloneSinceMs ?? env.nowMs) : undefined
    if (selfEntry?.status === 'joining' && env.nowMs >= this.removedMs()) return this.startOver()
    if (!isAlone || env.nowMs < this.endMs(startedMs)) return
    if (selfEntry?.status === 'leaving') env.end('left', 'left; nobody was there to confirm it')
    else env.end('joinTimeout', 'admitted, but no member that is up can be reached any more')
  }

  /**
   * The last members that leave hand over to their newcomers. None of these counts, so each side of a cut would be enough: they take over all
   * together, or found the next cluster. To be called before anything is decided on who is missing.
   */
  settle(): void {
    const { env } = this
    const { selfEntry, agreement } = env
    if (selfEntry?.upNumber !== 0 || !env.formed || env.count('up') > 0) return
    if (!isDownable(selfEntry) || agreement.counted().length > 0) return
    const mayTakeOver = (m: MemberEntry) => m.upNumber === 0 && m.uid !== env.self && !agreement.hasEnded(m)
    if (env.living().some((m) => mayTakeOver(m) && env.isUnreachable(m.uid)))
      this.giveUp('all members that were up have left, and another newcomer that may go on cannot be reached')
  }

  /** The peer takes this node for a member. It may have come in just after it, and all who could tell of that are out of reach. */
  knownTo(peer: Uid): void {
    const { env } = this
    if (env.selfEntry?.upNumber !== 0 || env.state.members.has(peer) || env.verdicts.status.size === 0) return
    const isCutOff = env.formed
      ? this.isAlone()
      : env.agreement.counted().every(({ uid }) => env.isUnreachable(uid))
    if (!isCutOff) return
    this.strangers.add(peer)
    env.send(peer, { type: 'initJoin' })
  }

  hasAsked(peer: Uid): boolean {
    return this.strangers.has(peer)
  }

  linkDown(peer: Uid): void {
    this.strangers.delete(peer)
  }

  private isAlone(): boolean {
    const { env } = this
    return !env.living().some((m) => counts({ status: standingOf(m) }) && !env.isUnreachable(m.uid))
  }

  private giveUp(why: string): void {
    const status = this.env.selfEntry?.status
    if (status === 'joining') this.startOver()
    else if (status === 'weaklyUp') this.env.end('joinTimeout', why)
    else this.env.end('left', 'left; nobody was there to confirm it')
  }

  nextDeadline(startedMs: number): number | undefined {
    const { selfEntry, nowMs } = this.env
    const status = selfEntry && standingOf(selfEntry)
    const end = this.endMs(startedMs)
    if (status !== 'joining' && status !== 'weaklyUp') return undefined
    const removedMs = this.removedMs()
    return nextAfter(nowMs, end, Number.isFinite(removedMs) ? removedMs : undefined)
  }

  /** By then the members have removed this node, if there are any. Until it goes it lets others into a cluster that may have ended. */
  private removedMs(): number {
    const { stableAfterMs } = this.env.settings.downing
    if (this.aloneSinceMs === undefined || stableAfterMs === 0) return Number.POSITIVE_INFINITY
    return this.aloneSinceMs + stableAfterMs + SOUGHT_MS
  }

  private endMs(startedMs: number): number {
    const soughtMs = (this.aloneSinceMs ?? Number.NEGATIVE_INFINITY) + SOUGHT_MS
    return Math.max(startedMs + this.env.settings.joinTimeoutMs, soughtMs)
  }

  /** Whoever was up has gone down. Those that leave hand over. */
  private isOrphan(): boolean {
    const { env } = this
    if (!env.formed || env.count('up', 'exiting') > 0) return false
    if (env.living().some((m) => m.status === 'leaving' && m.upNumber > 0)) return false
    return env.state.members
      .values()
      .some((m) => m.upNumber > 0 && (m.status === 'down' || m.cause === 'downed'))
  }
}
