/**
 * Merges two sides that have removed each other, through operators or `unsafeAutoDown`.
 *
 * Each side has quarantined the other, so they cannot exchange cluster cards (`cluster-merge.ts`). But a
 * rejected handshake shows that a removed member is alive. Both sides count the survivors of the original
 * membership, and the smaller side yields. If the counts disagree, both may yield and then found one cluster
 * together.
 *
 * A node collects such handshakes for `GATHER_MS`, dials their senders again, and counts those that answer.
 * It acts only if one of them rejects this node. `cluster-merge.ts` applies the outcome.
 *
 * This class also remembers the addresses of removed members, which `cluster-search.ts` dials.
 */

import {
  type Address,
  formatAddress,
  NO_UID,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import { distinct } from '../founding/contacts.js'
import { memoized } from '../model/memoized.js'
import type { MemberEntry, OtherCluster } from '../model/model.js'

/** Every lost member is dialled at least once within this time. */
const GATHER_MS = 10_000

/** The time for a second dial, which confirms that the counted nodes still run. */
const CONFIRM_MS = 2500

/** If the other side has not yielded by then, it has counted differently. */
const YIELDS_WITHIN_MS = 5000

/** This many of the most recently downed members are searched for, even after their tombstones are pruned. */
const LOST_MAX = 32

const VACATED_MAX = 15

const uidsOf = memoized((members: readonly MemberEntry[]) => new Set(members.map(({ uid }) => uid)))

/** The members are in uid order, so the newest incarnation is set last. */
const newestByNodeId = memoized(
  (members: readonly MemberEntry[]) => new Map(members.map((m) => [m.nodeId, m.uid])),
)

/** A member that this side has downed and removed. */
interface LostMember {
  readonly node: UniqueAddress
  /** The members at the time of its removal. */
  readonly membersAtRemoval: ReadonlySet<Uid>
}

/** A node that runs at the address of a lost member. */
interface Survivor {
  readonly sinceMs: number
  heardMs: number
  readonly address: Address
  /** The member that was removed at this address. */
  readonly lost: LostMember
  /** It has quarantined this node. A node that only answers may have been paused, unaware of its removal. */
  refuses: boolean
}

export class MutualRemoval {
  private readonly lost = new Map<Uid, LostMember>()
  /** Members that have confirmed their exit. Their processes may answer for a little longer. */
  private readonly exitConfirmed = new Set<Uid>()
  /** Removals that have been processed. */
  private readonly seenRemovals = new Set<Uid>()
  /** The other side: removed members that are alive, and their successors that reject this node. */
  private readonly survivors = new Map<Uid, Survivor>()
  /** Addresses dropped from `lost`, latest first. The original node may restart at one of them. */
  vacated: readonly Address[] = []
  /** The addresses of members that have left, latest first. */
  left: readonly Address[] = []
  private readonly leavers = new Set<Uid>()
  private seenVersion = -1
  /** A rejection by a node that was never a member here. */
  private refusal: (Omit<Survivor, 'lost' | 'refuses'> & { readonly uid: Uid }) | undefined
  /** When the confirming dials were made. */
  private redialledMs: number | undefined
  /** Since when the other side is expected to yield. */
  private waitingSinceMs: number | undefined
  private isOverdue = false

  constructor(private readonly context: Context) {}

  /** The dialled node has quarantined this one. */
  refusedBy(uid: Uid, address: Address): void {
    this.trackRemovals()
    if (this.context.state.currentMember(uid) !== undefined) return
    const lost = this.lost.get(uid) ?? this.lostAt(address)
    if (lost !== undefined) this.noteSurvivor(uid, address, lost, true)
    else if (!this.context.state.members.has(uid)) {
      const { nowMs } = this.context
      this.refusal ??= { uid, address, sinceMs: nowMs, heardMs: nowMs }
      this.refusal.heardMs = nowMs
    }
  }

  /**
   * Reports an unknown cluster that has removed this node, for example before its welcome arrived. The node
   * can only join it as a new incarnation.
   */
  removingCluster(): OtherCluster | undefined {
    const { refusal } = this
    if (refusal === undefined || !this.confirmByRedial(refusal.sinceMs)) return undefined
    this.refusal = undefined
    if (refusal.heardMs < (this.redialledMs as number)) return undefined
    // The rejecting node may belong to a known side, and then the counts decide.
    if (this.isRefused()) return undefined
    const { uid, address } = refusal
    const why = 'it has removed this node, which joins it again'
    // A rejected handshake carries no nodeId.
    return { uid, nodeId: formatAddress(address), address, lineage: undefined, outcome: 'yields', why }
  }

  /** Redials the other side after `GATHER_MS`. Returns true once it has had time to answer. */
  private confirmByRedial(sinceMs: number): boolean {
    const { nowMs } = this.context
    if (nowMs < sinceMs + GATHER_MS) return false
    if (this.redialledMs === undefined || this.redialledMs < sinceMs) this.redialAll()
    return nowMs >= (this.redialledMs as number) + CONFIRM_MS
  }

  private redialAll(): void {
    this.redialledMs = this.context.nowMs
    const toRedial = [...this.survivors.values()]
    for (const { address } of this.refusal === undefined ? toRedial : [...toRedial, this.refusal])
      this.context.dialTargets.redial(address)
  }

  /** A removed member is alive. */
  removedMemberAnswered(address: Address): void {
    this.trackRemovals()
    const lost = this.lostAt(address)
    if (lost !== undefined) this.noteSurvivor(lost.node.uid, address, lost, false)
  }

  /** A newer incarnation of a removed member has connected, so the older one no longer counts. */
  forgetOlderIncarnations({ nodeId, uid }: UniqueAddress): void {
    for (const [other, { lost }] of this.survivors)
      if (lost.node.nodeId === nodeId && other < uid) this.survivors.delete(other)
  }

  private noteSurvivor(uid: Uid, address: Address, lost: LostMember, refuses: boolean): void {
    const { nowMs } = this.context
    const known = this.survivors.get(uid)
    if (known !== undefined) {
      known.heardMs = nowMs
      known.refuses ||= refuses
    } else if (!this.exitConfirmed.has(uid))
      this.survivors.set(uid, { sinceMs: nowMs, heardMs: nowMs, address, lost, refuses })
  }

  /** The member that was last removed at this address. */
  private lostAt(address: Address): LostMember | undefined {
    return [...this.lost.values()].findLast(({ node }) => sameAddress(node.address, address))
  }

  /** Decides which side yields. Undefined if there is no other side. */
  decide(): OtherCluster | undefined {
    this.trackRemovals()
    if (this.survivors.size === 0) return this.stopWaiting()
    const first = this.survivors.values().next().value?.lost
    if (first === undefined || !this.isRefused()) return this.stopWaiting()
    const { uid, nodeId, address } = first.node
    const peer = { uid, nodeId, address, lineage: undefined }
    const reason = 'the two clusters have removed each other'
    if (!this.confirmByRedial(this.firstHeardMs()))
      return { ...peer, outcome: 'waits', why: `${reason}: the smaller one yields` }
    for (const [other, { heardMs }] of this.survivors)
      if (heardMs < (this.redialledMs as number)) this.survivors.delete(other)
    if (!this.isRefused()) return this.stopWaiting()
    const theirs = [...this.survivors.keys()].sort()
    const ours = this.context
      .currentMembers()
      .flatMap((m) => (first.membersAtRemoval.has(m.uid) ? m.uid : []))
      .sort()
    const isSmaller = ours.length < theirs.length
    const isTied = ours.length === theirs.length
    // In a tie, the side with the lowest uid, and so the oldest incarnation, stays.
    const isYounger = (theirs[0] as Uid) < (ours[0] ?? NO_UID)
    const yields = isSmaller || (isTied && isYounger) || this.isOverdue
    if (!yields) this.awaitOtherSide()
    const why = `${reason}, ${ours.length} here and ${theirs.length} there: ${yields ? 'this one yields and joins it' : 'it yields and joins this one'}`
    return { ...peer, outcome: yields ? 'yields' : 'waits', why }
  }

  private isRefused(): boolean {
    return [...this.survivors.values()].some(({ refuses }) => refuses)
  }

  private stopWaiting(): undefined {
    this.waitingSinceMs = undefined
    this.isOverdue = false
  }

  /** For liveness: if the other side has not yielded within `YIELDS_WITHIN_MS`, this side yields instead. */
  private awaitOtherSide(): void {
    const { nowMs } = this.context
    this.waitingSinceMs ??= nowMs
    if (nowMs < this.waitingSinceMs + YIELDS_WITHIN_MS) return
    this.isOverdue = true
    // The other side may have ended meanwhile.
    this.redialAll()
  }

  nextDeadline(): number | undefined {
    const deadlines: number[] = []
    if (this.waitingSinceMs !== undefined) deadlines.push(this.waitingSinceMs + YIELDS_WITHIN_MS)
    if (this.refusal !== undefined) deadlines.push(this.refusal.sinceMs + GATHER_MS)
    if (this.survivors.size > 0) deadlines.push(this.firstHeardMs() + GATHER_MS)
    if (this.redialledMs !== undefined) deadlines.push(this.redialledMs + CONFIRM_MS)
    return earliest(...deadlines.filter((at) => at > this.context.nowMs))
  }

  private firstHeardMs(): number {
    return Math.min(...[...this.survivors.values()].map(({ sinceMs }) => sinceMs))
  }

  /** The addresses of the other side. */
  otherAddresses(): readonly Address[] {
    return [...this.survivors.values()].map(({ address }) => address)
  }

  /** The addresses of downed members that have not returned. */
  downedAddresses(): readonly Address[] {
    this.trackRemovals()
    return [...this.lost.values()].map(({ node }) => node.address)
  }

  /** Records new exits and tombstones. Forgets lost members that have rejoined, or that exceed `LOST_MAX`. */
  private trackRemovals(): void {
    const { state, voters } = this.context
    if (this.context.count('down') > 0)
      for (const member of this.context.memberCounts().notUp)
        if (voters.isOver(member)) this.exitConfirmed.add(member.uid)
    if (state.membersVersion === this.seenVersion) return
    this.seenVersion = state.membersVersion
    for (const { uid, nodeId, address, cause } of state.tombstones()) {
      if (cause === 'left' && !this.leavers.has(uid)) {
        this.leavers.add(uid)
        this.left = distinct([address, ...this.left]).slice(0, VACATED_MAX)
      }
      if (cause !== 'downed' || this.seenRemovals.has(uid)) continue
      this.seenRemovals.add(uid)
      this.lost.set(uid, {
        node: { uid, nodeId, address },
        membersAtRemoval: uidsOf(this.context.currentMembers()),
      })
    }
    for (const uids of [this.seenRemovals, this.exitConfirmed, this.leavers])
      for (const uid of uids) if (!state.members.has(uid)) uids.delete(uid)
    for (const [uid, { node }] of this.lost) {
      if (this.lost.size <= LOST_MAX && !this.hasRejoined(node)) continue
      this.forget(uid)
      this.vacated = distinct([node.address, ...this.vacated]).slice(0, VACATED_MAX)
    }
  }

  private forget(uid: Uid): void {
    this.lost.delete(uid)
    for (const [other, { lost }] of this.survivors) if (lost.node.uid === uid) this.survivors.delete(other)
  }

  private hasRejoined({ uid, nodeId }: UniqueAddress): boolean {
    return (newestByNodeId(this.context.currentMembers()).get(nodeId) ?? NO_UID) > uid
  }
}
