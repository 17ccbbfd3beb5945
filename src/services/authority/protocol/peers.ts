/** The coordinator's knowledge of all members, itself included, and the rounds of calls that refresh it. */

import type { Uid } from '../../../base/address.js'
import { memberByUid } from '../../../membership/model/member-index.js'
import type { Member } from '../../../membership/model/model.js'
import type { Emit } from './machine-io.js'
import type { Call, Status } from './messages.js'
import { type AuthorityRecord, compareRecords } from './record.js'
import { applyPatch } from './record-patch.js'

export interface Peer {
  member: Member
  /** Its latest answer. */
  status: Status | undefined
  /** When that answer arrived. */
  answeredAtMs: number
  sentRound: number
  sentAtMs: number
  /** It is to be called at once, although it may have answered this round. */
  isDue: boolean
  /** It is unreachable, or has not answered since it was. It may have changed its history meanwhile (A8). */
  isOutdated: boolean
}

export type AnsweredPeer = Peer & { readonly status: Status }

export class Peers {
  round = 0
  /** The first round since this node last followed another member. */
  #firstOwnRound = 0
  #members: readonly Member[] = []
  /** Optimisation: built on demand, because only a coordinator needs it. */
  #all: readonly Peer[] | undefined
  #byUid = new Map<Uid, Peer>()
  /** Speed: likewise. After a partition, the coordinator asks for them once per lost holder. */
  #reporters: readonly AnsweredPeer[] | undefined
  /** The newest record seen of each history. */
  readonly #records = new Map<string, AuthorityRecord>()

  constructor(private readonly emit: Emit) {}

  /** Ordered by address. */
  get all(): readonly Peer[] {
    return this.#all ?? this.#build()
  }

  has(uid: Uid): boolean {
    return memberByUid(this.#members, uid) !== undefined
  }

  get(uid: Uid): Peer | undefined {
    if (this.#all === undefined) this.#build()
    return this.#byUid.get(uid)
  }

  setMembers(members: readonly Member[]): void {
    this.#members = members
    this.#all = this.#reporters = undefined
  }

  /** Forgets all answers. */
  reset(): void {
    this.#byUid.clear()
    this.#all = this.#reporters = undefined
  }

  /** This node does not coordinate. Another one may move the members to a new history meanwhile. */
  stopCalling(): void {
    this.#firstOwnRound = this.round + 1
  }

  #build(): readonly Peer[] {
    this.#all = this.#members.map((member) => {
      const peer = this.#byUid.get(member.uid) ?? {
        status: undefined,
        answeredAtMs: 0,
        sentRound: 0,
        sentAtMs: 0,
        isDue: true,
        isOutdated: false,
      }
      if (member.reachability === 'unreachable') peer.isOutdated = peer.isDue = true
      return Object.assign(peer, { member })
    })
    this.#byUid = new Map(this.#all.map((peer) => [peer.member.uid, peer]))
    return this.#all
  }

  receive(from: Uid, status: Status, nowMs: number): void {
    const peer = this.get(from)
    if (peer === undefined) return
    const last = peer.status
    // Answers can overtake each other.
    if (last !== undefined && (status.round - last.round || status.sentAtMs - last.sentAtMs) < 0) return
    const record = status.record && applyPatch(status.record)
    if (record !== undefined) this.learn(record)
    // Speed: a copy that adds a field would get a hidden class of its own, and slow every later visit.
    peer.status = status.record === undefined ? status : { ...status, record: undefined }
    peer.answeredAtMs = nowMs
    this.#reporters = undefined
    peer.isOutdated = !isInReach(peer)
    // A candidate's first call lacks the record, which this member may need.
    if (last === undefined) peer.isDue = true
  }

  learn(record: AuthorityRecord): void {
    const known = this.newest(record.history.id)
    if (known === undefined || compareRecords(record, known) > 0) this.#records.set(record.history.id, record)
  }

  newest(history: string): AuthorityRecord | undefined {
    return this.#records.get(history)
  }

  /** The members that have answered `round` or a later one. */
  answeredSince(round: number): readonly AnsweredPeer[] {
    return this.all.filter((peer): peer is AnsweredPeer => (peer.status?.round ?? -1) >= round)
  }

  /** W4: those of `answeredSince` that report silent holders. */
  reportersSince(round: number): readonly AnsweredPeer[] {
    this.#reporters ??= this.answeredSince(0).filter(({ status }) => status.silent !== undefined)
    return this.#reporters.filter(({ status }) => status.round >= round)
  }

  /** Those of `answeredSince` that have been in reach since their answer. A candidate judges only these. */
  currentSince(round: number): readonly AnsweredPeer[] {
    return this.answeredSince(round).filter(({ isOutdated }) => !isOutdated)
  }

  /** The newest record of each history that one of these members holds. */
  recordsOf(peers: readonly AnsweredPeer[]): readonly AuthorityRecord[] {
    const held = new Set(peers.map(({ status }) => status.stamp?.history))
    return [...this.#records.values()].filter(({ history }) => held.has(history.id))
  }

  /**
   * A8: the histories that a candidate judges, and that it then lists as losers. The answers of its earlier terms
   * count, unless it has followed another member since: those may name a history that no member holds any more.
   */
  recordsInReach(): readonly AuthorityRecord[] {
    return this.recordsOf(this.currentSince(this.#firstOwnRound))
  }

  /**
   * Calls each member that has not answered the current round, unless it is unreachable. A member that owes
   * an answer is called once per `retryMs`. Returns when the next repetition is due.
   */
  call(callOf: (peer: Peer) => Call, nowMs: number, retryMs: number, except?: ReadonlySet<Uid>): number {
    let dueMs = Number.POSITIVE_INFINITY
    for (const peer of this.all) {
      const answered = peer.status?.round ?? -1
      if (!isInReach(peer) || except?.has(peer.member.uid) || (answered >= this.round && !peer.isDue))
        continue
      if (peer.isDue || answered >= peer.sentRound || nowMs >= peer.sentAtMs + retryMs) {
        this.emit({ type: 'send', to: peer.member.uid, message: callOf(peer) })
        peer.sentRound = this.round
        peer.sentAtMs = nowMs
        peer.isDue = false
      }
      dueMs = Math.min(dueMs, peer.sentAtMs + retryMs)
    }
    return dueMs
  }
}

export function idsOf(peers: readonly AnsweredPeer[]): ReadonlySet<string> {
  return new Set(peers.map(({ status }) => status.id))
}

/** W6: it is not upgraded yet, or its transport cannot echo. */
export function lacksEchoes({ status }: Peer): boolean {
  return status !== undefined && status.hasEchoes !== true
}

/** R7: a short lease would abort this member's work when event loops are slow, or its coordinator falls silent. */
export function needsLongLease(peer: Peer): boolean {
  return peer.status !== undefined && (peer.status.hasFastFailover !== true || lacksEchoes(peer))
}

export function isInReach({ member }: Peer): boolean {
  return member.reachability !== 'unreachable'
}
