/**
 * Ends a joiner whose cluster disappears before it is up, so that it does not continue as a cluster. The
 * members that were up may have been downed, have left, or be unreachable. A node that is still `joining`
 * normally retries as a new incarnation, and one that is `weaklyUp` fails its join.
 */

import type { Uid } from '../../base/address.js'
import { type Context, nextAfter } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'
import { counts, effectiveStatus, isDownable } from '../state/member-status.js'

/** A reachable member answers a direct probe (`direct-probes.ts`) within this time. */
const DIRECT_PROBE_MS = 2000

export class OrphanedJoiner {
  /** Since when no member that is up has been reachable. */
  private aloneSinceMs: number | undefined
  /** Unknown peers that treat this node as a member, and have been asked for their cluster. */
  private readonly unknownPeers = new Set<Uid>()

  /** `startOver` makes the node retry as a new incarnation. */
  constructor(
    private readonly context: Context,
    private readonly startOver: () => void,
  ) {}

  /** `startedMs`: when this node began to join. */
  tick(startedMs: number): void {
    const { context } = this
    const { selfEntry } = context
    const status = selfEntry && effectiveStatus(selfEntry)
    if (status !== 'joining' && status !== 'weaklyUp') return
    if (this.isOrphan())
      return this.giveUp('all members that were up were downed while this node was joining')
    // The cluster still waits for its first members.
    if (!context.formed) return
    const reachesNoUpMember = this.reachesNoUpMember()
    this.aloneSinceMs = reachesNoUpMember ? (this.aloneSinceMs ?? context.nowMs) : undefined
    if (selfEntry?.status === 'joining' && context.nowMs >= this.assumedRemovedAtMs()) return this.startOver()
    if (!reachesNoUpMember || context.nowMs < this.giveUpAtMs(startedMs)) return
    if (selfEntry?.status !== 'leaving')
      context.end('joinTimeout', 'admitted, but no member that is up can be reached any more')
    else if (!this.wouldStayListed()) context.end('left', 'left; no member was reachable to confirm it')
  }

  /** M2: under manual downing, the unreachable voters never remove a leaver that they have not seen exit. */
  private wouldStayListed(): boolean {
    const { settings, voters } = this.context
    return settings.downing.stableAfterMs === 0 && voters.counted().length > 0
  }

  /**
   * When the last members leave, their joiners take over only if all of them are reachable. Joiners do not
   * vote, so each side of a partition would otherwise survive. Call this before downing decides.
   */
  evaluate(): void {
    const { context } = this
    const { selfEntry, voters } = context
    if (selfEntry?.upNumber !== 0 || !context.formed || context.count('up') > 0) return
    if (!isDownable(selfEntry) || voters.counted().length > 0) return
    const mayTakeOver = (m: MemberEntry) => m.upNumber === 0 && m.uid !== context.self && !voters.hasEnded(m)
    if (context.currentMembers().some((m) => mayTakeOver(m) && context.isUnreachable(m.uid)))
      this.giveUp(
        'all members that were up have left, and another joining member that may take over is unreachable',
      )
  }

  /** The peer treats this node as a member. It may have joined later, through members now unreachable. */
  knownTo(peer: Uid): void {
    const { context } = this
    if (
      context.selfEntry?.upNumber !== 0 ||
      context.state.members.has(peer) ||
      context.verdicts.status.size === 0
    )
      return
    const isCutOff = context.formed
      ? this.reachesNoUpMember()
      : context.voters.counted().every(({ uid }) => context.isUnreachable(uid))
    if (!isCutOff) return
    this.unknownPeers.add(peer)
    context.send(peer, { type: 'initJoin' })
  }

  hasAsked(peer: Uid): boolean {
    return this.unknownPeers.has(peer)
  }

  linkDown(peer: Uid): void {
    this.unknownPeers.delete(peer)
  }

  private reachesNoUpMember(): boolean {
    const { context } = this
    return !context
      .currentMembers()
      .some((m) => counts({ status: effectiveStatus(m) }) && !context.isUnreachable(m.uid))
  }

  private giveUp(why: string): void {
    const status = this.context.selfEntry?.status
    if (status === 'joining') this.startOver()
    else if (status === 'weaklyUp') this.context.end('joinTimeout', why)
    else this.context.end('left', 'left; no member was reachable to confirm it')
  }

  nextDeadline(startedMs: number): number | undefined {
    const { selfEntry, nowMs } = this.context
    const status = selfEntry && effectiveStatus(selfEntry)
    const end = this.giveUpAtMs(startedMs)
    if (status !== 'joining' && status !== 'weaklyUp') return undefined
    const assumedRemovedAtMs = this.assumedRemovedAtMs()
    return nextAfter(nowMs, end, Number.isFinite(assumedRemovedAtMs) ? assumedRemovedAtMs : undefined)
  }

  /** By this time any surviving members have removed this node, so it must stop admitting others. */
  private assumedRemovedAtMs(): number {
    const { stableAfterMs } = this.context.settings.downing
    if (this.aloneSinceMs === undefined || stableAfterMs === 0) return Number.POSITIVE_INFINITY
    return this.aloneSinceMs + stableAfterMs + DIRECT_PROBE_MS
  }

  /**
   * When an isolated joiner gives up: after `joinTimeoutMs`, but not before direct probes could be answered.
   */
  private giveUpAtMs(startedMs: number): number {
    const probedByMs = (this.aloneSinceMs ?? Number.NEGATIVE_INFINITY) + DIRECT_PROBE_MS
    return Math.max(startedMs + this.context.settings.joinTimeoutMs, probedByMs)
  }

  /** All members that were up have been downed. Members that leave hand over instead. */
  private isOrphan(): boolean {
    const { context } = this
    if (!context.formed || context.count('up', 'exiting') > 0) return false
    if (context.currentMembers().some((m) => m.status === 'leaving' && m.upNumber > 0)) return false
    return context.state.members
      .values()
      .some((m) => m.upNumber > 0 && (m.status === 'down' || m.cause === 'downed'))
  }
}
