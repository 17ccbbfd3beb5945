/**
 * Treats a proven restart as the old incarnation's exit confirmation. This is for liveness: a crashed process
 * cannot confirm, so a quick restart of one of two nodes, or of the referee, would cost the cluster its
 * quorum.
 *
 * For safety, both conditions must hold:
 * - Another incarnation answers at the member's address. A refused connection could be a firewall, so it
 *   counts only if the new incarnation asks to join from the same host.
 * - This node heard the old incarnation so recently that it cannot have made a downing decision meanwhile.
 */

import type { Context } from '../context/context.js'
import { type Address, sameAddress, type Uid, type UniqueAddress } from '../model/address.js'
import type { MemberEntry } from '../model/model.js'
import { HEARD_AGAIN_AFTER_MS, RECENTLY_HEARD_SHARE, RESTART_PROBE_INTERVAL_MS } from './timing.js'

interface Probe {
  readonly sinceMs: number
  isRefused: boolean
  isAnswered: boolean
}

export class RestartDetection {
  private readonly context: Context
  private readonly isWatched: (uid: Uid) => boolean
  private readonly joiners: () => readonly UniqueAddress[]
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
  private readonly proven = new Set<Uid>()
  /** Probes of replaced members' addresses, which find out what process answers there. */
  private readonly probes = new Map<Uid, Probe>()

  /** `joiners` returns the nodes that are waiting for admission at this node. */
  constructor(context: Context, isWatched: (uid: Uid) => boolean, joiners: () => readonly UniqueAddress[]) {
    this.context = context
    this.isWatched = isWatched
    this.joiners = joiners
  }

  suspicion(uid: Uid, suspected: boolean): void {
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
    if (this.wasRecentlyHeard(expected)) this.proven.add(expected)
  }

  /** Handles a probe result. `gone` without a refused connection means that another incarnation answered. */
  probed(uid: Uid, outcome: 'alive' | 'gone' | 'unknown'): void {
    const probe = this.probes.get(uid)
    if (probe === undefined) return
    probe.isAnswered = true
    if (outcome === 'gone' && (!probe.isRefused || this.hasSuccessor(uid))) this.proven.add(uid)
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
    return this.isWatched(uid) && !this.isLongSilent(uid)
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
    if (isTooSoon || !this.wasRecentlyHeard(uid)) return
    this.probes.set(uid, { sinceMs: nowMs, isRefused: false, isAnswered: false })
    this.context.emit({ type: 'probe', uid, address })
  }

  /**
   * Discards all evidence after a local pause. It is out of date, and a restarted referee may have formed a
   * cluster since.
   */
  discardEvidence(): void {
    this.proven.clear()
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
    if (this.context.count('down') > 0)
      for (const member of this.context.memberCounts().notUp)
        if (this.isReplaced(member) && this.needsProof(member) && !this.proven.has(member.uid))
          this.probe(member)
    for (const uid of this.probes.keys()) if (state.currentMember(uid) === undefined) this.probes.delete(uid)
    for (const uid of this.silentSinceMs.keys())
      if (state.currentMember(uid) === undefined) this.silentSinceMs.delete(uid)
    for (const uid of this.proven) {
      const member = state.currentMember(uid)
      if (member === undefined) this.proven.delete(uid)
      else if (this.isReplaced(member)) {
        this.context.voters.noteRestart(uid)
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
