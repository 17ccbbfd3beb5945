/**
 * Ends this node's membership: confirms its exit and decides when it terminates. Also closes the links to
 * other members that have left.
 * Rule numbers such as A4 refer to `docs/internals/rules.md`.
 */

import type { Uid } from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import { shutdownPhase } from '../convergence/cluster-shutdown.js'
import type { GossipLinks } from '../gossip/gossip-links.js'
import type { MemberEntry, TerminationReason } from '../model/model.js'
import { isSilentLeaver } from '../state/member-status.js'
import { EXIT_WAIT_MS, LINK_LINGER_MS } from './timing.js'

export class Leaving {
  private readonly context: Context
  private readonly links: GossipLinks
  /** When to close the link to each member that has left. */
  private readonly lingering = new Map<Uid, number>()
  private seenVersion = -1
  /** Since when this node has waited for its removal, after confirming its exit. */
  private exitingSinceMs: number | undefined
  /** This node has nothing left to finish. */
  private ready: boolean
  /** The authority service needs this node's vote. */
  isVoting = false
  private votesUntilMs: number | undefined

  constructor(context: Context, links: GossipLinks) {
    this.context = context
    this.links = links
    this.ready = context.settings.holdExit !== true
  }

  /** Called when the I/O layer has finished its work before the exit. */
  finish(): void {
    this.ready = true
  }

  /**
   * Confirms the exit once this node is exiting and ready, which lets the leader remove it. Returns true the
   * first time.
   */
  confirmExit(): boolean {
    const own = this.context.state.ownPresence
    if (!this.ready || this.context.selfEntry?.status !== 'exiting') return false
    if (own.exitConfirmed) return false
    this.context.state.putPresence({ ...own, exitConfirmed: true })
    this.exitingSinceMs = this.context.nowMs
    return true
  }

  /**
   * If this node is down, confirms that it has stopped, so that others no longer count it. The confirmation
   * is gossiped with all its state, because a quorum without it must know what it acknowledged.
   */
  confirmDown(): void {
    const { state, selfEntry } = this.context
    if (selfEntry?.status !== 'down') return
    state.putPresence({ ...state.ownPresence, exitConfirmed: true })
  }

  /** Closes the links to members that have left, after `LINK_LINGER_MS`. */
  closeLingeringLinks(): void {
    const { context } = this
    const version = context.state.membersVersion + this.links.version
    if (version !== this.seenVersion) {
      this.seenVersion = version
      for (const { uid, cause } of context.state.tombstones()) {
        if (cause === 'left' && this.links.peer(uid) !== undefined && !this.lingering.has(uid))
          this.lingering.set(uid, context.nowMs + LINK_LINGER_MS)
      }
    }
    for (const [uid, at] of this.lingering) {
      if (context.nowMs < at) continue
      this.lingering.delete(uid)
      const peer = this.links.peer(uid)
      if (peer !== undefined) context.dialTargets.closeIfUnused(peer.address)
    }
  }

  /**
   * Returns why this node must terminate, if it is down, is removed, or has timed out waiting for its
   * removal.
   */
  termination(): { readonly reason: TerminationReason; readonly detail: string } | undefined {
    const entry = this.context.selfEntry
    if (entry === undefined || this.keepsVoting()) return undefined
    if (isSilentLeaver(entry))
      return { reason: 'left', detail: 'left the cluster, which had lost contact with it' }
    if (entry.status === 'down' || entry.cause === 'downed')
      return { reason: 'downed', detail: `marked down (${entry.downReason})` }
    if (entry.status === 'removed') return { reason: 'left', detail: 'left the cluster gracefully' }
    if (entry.status === 'exiting' && this.context.state.ownPresence.exitConfirmed)
      this.exitingSinceMs = this.isCutOff() ? undefined : (this.exitingSinceMs ?? this.context.nowMs)
    const hasTimedOut =
      this.exitingSinceMs !== undefined && this.context.nowMs >= this.exitingSinceMs + EXIT_WAIT_MS
    return hasTimedOut
      ? { reason: 'left', detail: 'left, but timed out waiting to see its own removal' }
      : undefined
  }

  /**
   * M2 in `docs/internals/membership-protocol.md`: whether all voters that stay are unreachable. They may have missed
   * this node's exit, and no strategy would remove it for them.
   */
  private isCutOff(): boolean {
    const { context } = this
    if (context.voters.rules !== 'manual' || context.count('up') === 0) return false
    const isWitness = ({ uid, status }: MemberEntry) => status === 'up' && !context.isUnreachable(uid)
    return !context.voters.counted().some(isWitness) && shutdownPhase(context) !== 'ready'
  }

  /**
   * Liveness (A4): if the others are not a quorum without it, a voter that an operator has downed stays until
   * they have dropped it from the authority service's record. It has stopped its work, and waits
   * `EXIT_WAIT_MS` at most.
   */
  private keepsVoting(): boolean {
    const { selfEntry, voters, state, nowMs } = this.context
    if (!this.isVoting || selfEntry?.status !== 'down' || selfEntry.downReason !== 'operator') return false
    const stays = (uid: Uid) =>
      state.currentMember(uid)?.status !== 'down' && !this.context.isUnreachable(uid)
    this.votesUntilMs ??= voters.hasQuorum(stays) ? nowMs : nowMs + EXIT_WAIT_MS
    return nowMs < this.votesUntilMs
  }

  nextDeadline(): number | undefined {
    const exit = this.exitingSinceMs === undefined ? undefined : this.exitingSinceMs + EXIT_WAIT_MS
    return earliest(exit, this.votesUntilMs, ...this.lingering.values())
  }
}
