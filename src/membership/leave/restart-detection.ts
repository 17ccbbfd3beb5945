/**
 * Treats a proven restart as the old incarnation's exit confirmation. This is for liveness: a crashed process
 * cannot confirm, so a quick restart of one of two nodes, or of the referee, would cost the cluster its
 * quorum.
 *
 * For safety, both conditions must hold:
 * - Another incarnation answers at the member's address. A refused connection could be a firewall, so it
 *   counts only if the new incarnation asks to join from the same host. Or the new one has the old `dataDir`.
 * - This node heard the old incarnation so recently that it cannot have made a downing decision meanwhile.
 *   A *quick* restart is far within that time. A *late* one is only just (`last-contacts.ts`), and counts for less.
 */

import { type Address, sameAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import type { Context } from '../context/context.js'
import type { MemberEntry } from '../model/model.js'
import type { Restart } from '../quorum/voting-members.js'
import { LastContacts } from './last-contacts.js'
import { HEARD_AGAIN_AFTER_MS, RECENTLY_HEARD_SHARE, RESTART_PROBE_INTERVAL_MS } from './timing.js'

interface Probe {
  readonly sinceMs: number
  readonly isQuick: boolean
  isRefused: boolean
  isAnswered: boolean
}

export class RestartDetection {
  /** When this node began to suspect each silent member. */
  private readonly silentSinceMs = new Map<Uid, number>()
  /**
   * After a local pause or a long silence, a member counts as heard only if it stays unsuspected until this
   * time.
   */
  private readonly doubtedUntilMs = new Map<Uid, number>()
  /** The default for `doubtedUntilMs`, after a pause before this node knew any members. */
  private allDoubtedUntilMs = Number.NEGATIVE_INFINITY
  /** Members whose restart is proven. Each loses its vote once it is also marked down and replaced. */
  private readonly proven = new Map<Uid, Restart>()
  /** Probes of replaced members' addresses, which find out what process answers there. */
  private readonly probes = new Map<Uid, Probe>()
  /** For each linked node that has moved with its `dataDir`, the member that had it before. */
  private readonly predecessors = new Map<Uid, Uid>()

  /** `joiners` returns the nodes that are waiting for admission at this node. */
  constructor(
    private readonly context: Context,
    private readonly isWatched: (uid: Uid) => boolean,
    private readonly joiners: () => readonly UniqueAddress[],
    private readonly contacts = new LastContacts(context, () => false),
  ) {}

  suspicion(uid: Uid, suspected: boolean, silentMs?: number): void {
    this.contacts.suspicion(uid, suspected, silentMs)
    if (suspected) {
      if (!this.silentSinceMs.has(uid)) this.silentSinceMs.set(uid, this.heardMs(uid))
      this.doubtedUntilMs.delete(uid)
      return
    }
    // The heartbeat that ends a long silence may be old. Its sender may have removed this node and crashed
    // since.
    if (this.isLongSilent(uid)) this.doubt(uid)
    this.silentSinceMs.delete(uid)
  }

  private doubt(uid: Uid): void {
    const { nowMs } = this.context
    for (const [known, untilMs] of this.doubtedUntilMs)
      if (untilMs <= nowMs) this.doubtedUntilMs.delete(known)
    this.doubtedUntilMs.set(uid, Math.max(nowMs + HEARD_AGAIN_AFTER_MS, this.doubtedUntilMs.get(uid) ?? 0))
  }

  /** Handles another incarnation answering at the address of `expected`. */
  answered(expected: Uid, actual: UniqueAddress): void {
    const { state } = this.context
    const known = state.currentMember(expected)
    if (known === undefined || known.nodeId !== actual.nodeId || !sameAddress(known.address, actual.address))
      return
    this.noteEnd(expected, this.wasRecentlyHeard(expected))
  }

  /** The peer has the `dataDir` of that incarnation. */
  succeeds(peer: UniqueAddress, predecessor: Uid): void {
    if (this.context.state.currentMember(predecessor)?.nodeId === peer.nodeId)
      this.predecessors.set(peer.uid, predecessor)
  }

  linkDown(uid: Uid): void {
    this.predecessors.delete(uid)
  }

  /** The member's process has ended. */
  private noteEnd(uid: Uid, isQuick: boolean): void {
    if (isQuick) this.proven.set(uid, 'quick')
    else if (!this.proven.has(uid) && this.contacts.isBeforeDecision(uid)) this.proven.set(uid, 'late')
  }

  /** Handles a probe result. `gone` without a refused connection means that another incarnation answered. */
  probed(uid: Uid, outcome: 'alive' | 'gone' | 'unknown'): void {
    const probe = this.probes.get(uid)
    if (probe === undefined) return
    probe.isAnswered = true
    if (outcome === 'gone' && (!probe.isRefused || this.hasSuccessor(uid))) this.noteEnd(uid, probe.isQuick)
  }

  private hasSuccessor(uid: Uid): boolean {
    const member = this.context.state.currentMember(uid)
    return this.joiners().some(
      ({ nodeId, address }) => nodeId === member?.nodeId && address.host === member.address.host,
    )
  }

  refused(address: Address): void {
    for (const [uid, probe] of this.probes) {
      const member = this.context.state.currentMember(uid)
      if (member !== undefined && sameAddress(member.address, address)) probe.isRefused = true
    }
  }

  /** Returns when an unsuspected member was last heard for certain: now, or never if it is in doubt. */
  private heardMs(uid: Uid): number {
    const { nowMs } = this.context
    return nowMs < (this.doubtedUntilMs.get(uid) ?? this.allDoubtedUntilMs) ? Number.NEGATIVE_INFINITY : nowMs
  }

  private wasRecentlyHeard(uid: Uid): boolean {
    return this.isWatched(uid) && !this.isLongSilent(uid) && !this.contacts.mayHaveMarkedSelf(uid)
  }

  private isLongSilent(uid: Uid): boolean {
    const { nowMs, settings } = this.context
    const silentMs = nowMs - (this.silentSinceMs.get(uid) ?? this.heardMs(uid))
    return silentMs >= RECENTLY_HEARD_SHARE * settings.downing.stableAfterMs
  }

  /**
   * Probes a replaced member's address. If the new incarnation dialled first, this node has not yet checked
   * it.
   */
  private probe({ uid, address }: MemberEntry): void {
    const { nowMs } = this.context
    const last = this.probes.get(uid)
    const isTooSoon =
      last !== undefined && (!last.isAnswered || nowMs < last.sinceMs + RESTART_PROBE_INTERVAL_MS)
    const isQuick = this.wasRecentlyHeard(uid)
    if (isTooSoon || !(isQuick || this.contacts.isBeforeDecision(uid))) return
    this.probes.set(uid, { sinceMs: nowMs, isQuick, isRefused: false, isAnswered: false })
    this.context.emit({ type: 'probe', uid, address })
  }

  /**
   * Discards all evidence after a local pause. It is out of date, and a restarted referee may have formed a
   * cluster since.
   */
  discardEvidence(): void {
    this.proven.clear()
    this.contacts.discardEvidence()
    this.context.voters.forgetRestarts()
    const untilMs =
      this.context.nowMs + Math.max(HEARD_AGAIN_AFTER_MS, this.context.settings.downing.stableAfterMs)
    this.doubtedUntilMs.clear()
    if (!this.context.isMember) this.allDoubtedUntilMs = untilMs
    for (const { uid } of this.context.currentMembers()) this.doubtedUntilMs.set(uid, untilMs)
    for (const uid of this.silentSinceMs.keys()) this.silentSinceMs.set(uid, Number.NEGATIVE_INFINITY)
  }

  /**
   * Called on joining; `askedMs` is when this node first asked. A slow welcome may list members that have
   * crashed since.
   */
  welcomed(askedMs: number): void {
    if (this.context.nowMs - askedMs >= RECENTLY_HEARD_SHARE * this.context.settings.downing.stableAfterMs)
      this.discardEvidence()
    // This node has never heard the members that were downed before it joined.
    for (const { uid, status } of this.context.count('down') > 0 ? this.context.currentMembers() : [])
      if (status === 'down') this.silentSinceMs.set(uid, Number.NEGATIVE_INFINITY)
  }

  evaluate(): void {
    const { state } = this.context
    // Only once it is replaced, so that the copy of a running member's disk leaves no proof behind.
    for (const [successor, uid] of this.predecessors) {
      const member = state.currentMember(uid)
      if (member === undefined) this.predecessors.delete(successor)
      else if (this.isReplaced(member) && this.needsProof(member))
        this.noteEnd(uid, this.wasRecentlyHeard(uid))
    }
    if (this.context.count('down') > 0)
      for (const member of this.context.memberCounts().notUp)
        if (this.isReplaced(member) && this.needsProof(member) && !this.proven.has(member.uid))
          this.probe(member)
    for (const uid of this.probes.keys()) if (state.currentMember(uid) === undefined) this.probes.delete(uid)
    for (const uid of this.silentSinceMs.keys())
      if (state.currentMember(uid) === undefined) this.silentSinceMs.delete(uid)
    for (const [uid, restart] of this.proven) {
      const member = state.currentMember(uid)
      if (member === undefined) this.proven.delete(uid)
      else if (this.isReplaced(member)) {
        this.context.voters.noteRestart(uid, restart)
        this.proven.delete(uid)
      }
    }
  }

  /** A joiner has no vote to lose, but Q4 needs it as a witness until it has ended. */
  private needsProof(member: MemberEntry): boolean {
    const { voters } = this.context
    return voters.rules === 'quorum' ? !voters.hasEnded(member) : voters.counts(member)
  }

  /** Also true of a member downed for another reason that restarts before its exit confirmation arrives. */
  private isReplaced({ uid, status, downReason }: MemberEntry): boolean {
    return status === 'down' && (downReason === 'replaced' || this.hasSuccessor(uid))
  }
}
