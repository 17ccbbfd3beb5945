/**
 * Two sides that have removed each other: by orders of operators on both, or by `unsafeAutoDown`. Each refuses to hear of the other, so they cannot
 * tell which cluster they are. But whoever was removed here, and refuses to be called from here, is alive; and the same members can be counted from
 * both sides: those that were together when the first of them were removed, and are alive. The smaller side gives way. Where a count is
 * wrong both may, and then found one cluster together.
 */

import { type Context, earliest } from '../context/context.js'
import { distinct } from '../founding/contacts.js'
import {
  type Address,
  formatAddress,
  NO_UID,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../model/address.js'
import type { OtherCluster } from '../model/model.js'

/** The addresses of lost members are called at least once in ten seconds. */
const GATHER_MS = 10_000

/** Then they are called once more, and answer within this time: whoever was heard may have ended since. */
const CONFIRM_MS = 2500

/** Whichever side is to give way has done so by then, or has counted wrong as well. */
const GIVES_WAY_WITHIN_MS = 5000

/** Lost members that are looked for, those lost last. They are remembered for longer than their removals: a cut may last. */
const LOST_MAX = 32

const VACATED_MAX = 15

interface Lost {
  readonly node: UniqueAddress
  /** Who was here when it was removed. */
  readonly companions: ReadonlySet<Uid>
}

interface Other {
  readonly sinceMs: number
  /** When it last answered. */
  heardMs: number
  /** Where it answers. */
  readonly address: Address
  /** Who was removed from there. */
  readonly lost: Lost
  /** It has removed this node. Whoever only answers may have stood still, and does not know yet that it is out. */
  refuses: boolean
}

export class MutualRemoval {
  private readonly context: Context
  private readonly lost = new Map<Uid, Lost>()
  /** Members that have said their last word: their processes may answer for a moment yet. */
  private readonly ended = new Set<Uid>()
  /** Removals that have been looked at. */
  private readonly known = new Set<Uid>()
  /**
   * Members of the other side, and since when they are known: removed ones that are alive, and whoever came to them since and refuses this node.
   */
  private readonly others = new Map<Uid, Other>()
  /** Where those were that are lost no more, or too long ago, the latest first. A copy may have taken the name, and the member start again where it was. */
  vacated: readonly Address[] = []
  /** Where members were that have left, the latest first; and whose departure has been looked at. */
  left: readonly Address[] = []
  private readonly leavers = new Set<Uid>()
  private seenVersion = -1
  /** By somebody who was never here. */
  private refusal: (Omit<Other, 'lost' | 'refuses'> & { readonly uid: Uid }) | undefined
  /** When those that are to be counted were called again. */
  private calledMs: number | undefined
  /** Since when the other side is expected to give way; and whether that was in vain. */
  private expectedMs: number | undefined
  private isOverdue = false

  constructor(context: Context) {
    this.context = context
  }

  /** A call was refused: the node there has quarantined this one. It may have come to the other side after it was removed from here. */
  refusedBy(uid: Uid, address: Address): void {
    this.note()
    if (this.context.state.living(uid) !== undefined) return
    const lost = this.lost.get(uid) ?? this.lostAt(address)
    if (lost !== undefined) this.met(uid, address, lost, true)
    else if (!this.context.state.members.has(uid)) {
      const { nowMs } = this.context
      this.refusal ??= { uid, address, sinceMs: nowMs, heardMs: nowMs }
      this.refusal.heardMs = nowMs
    }
  }

  /**
   * A cluster of which this one knows nobody has removed this node: before it heard that it was let in, or all that did have gone since. It
   * can come in there as another incarnation only, whoever else is here.
   */
  outcast(): OtherCluster | undefined {
    const { refusal } = this
    if (refusal === undefined || !this.isConfirmed(refusal.sinceMs)) return undefined
    this.refusal = undefined
    if (refusal.heardMs < (this.calledMs as number)) return undefined
    // It may have come to a side that is known here, and the smaller of the two gives way.
    if (this.isRefused()) return undefined
    const { uid, address } = refusal
    const why = 'it has removed this node, which joins it again'
    // It has refused to say more of itself.
    return { uid, nodeId: formatAddress(address), address, lineage: undefined, outcome: 'yields', why }
  }

  /** Some time after the first sign of another side all that are known of it are called again, and have had the time to answer. */
  private isConfirmed(sinceMs: number): boolean {
    const { nowMs } = this.context
    if (nowMs < sinceMs + GATHER_MS) return false
    if (this.calledMs === undefined || this.calledMs < sinceMs) this.callAll()
    return nowMs >= (this.calledMs as number) + CONFIRM_MS
  }

  private callAll(): void {
    this.calledMs = this.context.nowMs
    const signs = [...this.others.values()]
    for (const { address } of this.refusal === undefined ? signs : [...signs, this.refusal])
      this.context.dialTargets.redial(address)
  }

  /** A removed member is alive. */
  answers(address: Address): void {
    this.note()
    const lost = this.lostAt(address)
    if (lost !== undefined) this.met(lost.node.uid, address, lost, false)
  }

  /** A younger incarnation of a removed member is heard: the elder one has gone, and has no side. */
  succeeded({ nodeId, uid }: UniqueAddress): void {
    for (const [other, { lost }] of this.others)
      if (lost.node.nodeId === nodeId && other < uid) this.others.delete(other)
  }

  private met(uid: Uid, address: Address, lost: Lost, refuses: boolean): void {
    const { nowMs } = this.context
    const known = this.others.get(uid)
    if (known !== undefined) {
      known.heardMs = nowMs
      known.refuses ||= refuses
    } else if (!this.ended.has(uid))
      this.others.set(uid, { sinceMs: nowMs, heardMs: nowMs, address, lost, refuses })
  }

  /** Who was removed from there last. */
  private lostAt(address: Address): Lost | undefined {
    return [...this.lost.values()].findLast(({ node }) => sameAddress(node.address, address))
  }

  /** What comes of it; undefined while there is no such side. */
  judge(): OtherCluster | undefined {
    this.note()
    if (this.others.size === 0) return this.settled()
    const first = this.others.values().next().value?.lost
    if (first === undefined || !this.isRefused()) return this.settled()
    const { uid, nodeId, address } = first.node
    const peer = { uid, nodeId, address, lineage: undefined }
    const reason = 'each of the two has removed the other'
    if (!this.isConfirmed(this.sinceMs()))
      return { ...peer, outcome: 'waits', why: `${reason}: the smaller one gives way` }
    for (const [other, { heardMs }] of this.others)
      if (heardMs < (this.calledMs as number)) this.others.delete(other)
    if (this.others.size === 0) return this.settled()
    const theirs = [...this.others.keys()].sort()
    const ours = this.context
      .living()
      .flatMap((m) => (first.companions.has(m.uid) ? m.uid : []))
      .sort()
    const isSmaller = ours.length < theirs.length
    const isTied = ours.length === theirs.length
    const isYounger = (theirs[0] as Uid) < (ours[0] ?? NO_UID)
    const givesWay = isSmaller || (isTied && isYounger) || this.isOverdue
    if (!givesWay) this.expect()
    const why = `${reason}, ${ours.length} here and ${theirs.length} there: ${givesWay ? 'this one gives way and joins it' : 'it gives way and joins this one'}`
    return { ...peer, outcome: givesWay ? 'yields' : 'waits', why }
  }

  private isRefused(): boolean {
    return [...this.others.values()].some(({ refuses }) => refuses)
  }

  private settled(): undefined {
    this.expectedMs = undefined
    this.isOverdue = false
  }

  /** Each side may have counted members that the other does not know of, and both wait: whoever finds that out gives way. */
  private expect(): void {
    const { nowMs } = this.context
    this.expectedMs ??= nowMs
    if (nowMs < this.expectedMs + GIVES_WAY_WITHIN_MS) return
    this.isOverdue = true
    // All are called once more: the others may have ended by now.
    this.callAll()
  }

  nextDeadline(): number | undefined {
    const ends: number[] = []
    if (this.expectedMs !== undefined) ends.push(this.expectedMs + GIVES_WAY_WITHIN_MS)
    if (this.refusal !== undefined) ends.push(this.refusal.sinceMs + GATHER_MS)
    if (this.others.size > 0) ends.push(this.sinceMs() + GATHER_MS)
    if (this.calledMs !== undefined) ends.push(this.calledMs + CONFIRM_MS)
    return earliest(...ends.filter((at) => at > this.context.nowMs))
  }

  private sinceMs(): number {
    return Math.min(...[...this.others.values()].map(({ sinceMs }) => sinceMs))
  }

  /** Of the other side. */
  whereabouts(): readonly Address[] {
    return [...this.others.values()].map(({ address }) => address)
  }

  /** Where lost members were, that have not come back. */
  addresses(): readonly Address[] {
    this.note()
    return [...this.lost.values()].map(({ node }) => node.address)
  }

  private note(): void {
    const { state, voters } = this.context
    if (this.context.count('down') > 0)
      for (const member of this.context.living()) if (voters.isOver(member)) this.ended.add(member.uid)
    if (state.membersVersion === this.seenVersion) return
    this.seenVersion = state.membersVersion
    let companions: ReadonlySet<Uid> | undefined
    for (const { uid, nodeId, address, cause } of state.tombstones()) {
      if (cause === 'left' && !this.leavers.has(uid)) {
        this.leavers.add(uid)
        this.left = distinct([address, ...this.left]).slice(0, VACATED_MAX)
      }
      if (cause !== 'downed' || this.known.has(uid)) continue
      companions ??= new Set(this.context.living().map((m) => m.uid))
      this.known.add(uid)
      this.lost.set(uid, { node: { uid, nodeId, address }, companions })
    }
    for (const uids of [this.known, this.ended, this.leavers])
      for (const uid of uids) if (!state.members.has(uid)) uids.delete(uid)
    for (const [uid, { node }] of this.lost) {
      if (this.lost.size <= LOST_MAX && !this.isBack(node)) continue
      this.forget(uid)
      this.vacated = distinct([node.address, ...this.vacated]).slice(0, VACATED_MAX)
    }
  }

  private forget(uid: Uid): void {
    this.lost.delete(uid)
    for (const [other, { lost }] of this.others) if (lost.node.uid === uid) this.others.delete(other)
  }

  private isBack({ uid, nodeId }: UniqueAddress): boolean {
    return this.context.living().some((m) => m.nodeId === nodeId && m.uid > uid)
  }
}
