/** Linked peers that are outside any cluster, too, and what they have said of whom they would have found one. */
import {
  type Address,
  addressKey,
  compareAddress,
  NO_UID,
  type Uid,
  type UniqueAddress,
} from '../model/address.js'
import type { Message } from '../model/model.js'
import type { Voter } from './voters.js'

/** Questions to one peer that are not answered yet. */
const ASKED_MAX = 32

export interface Outsider {
  readonly peer: UniqueAddress
  /** When each question was asked that is not answered yet, as `turn`. */
  readonly asked: number[]
  /** It has said that it is outside, or asked whether this node is. */
  isHeard: boolean
  hasAsked: boolean
  /** When the newest answer was asked for; undefined before the first. */
  answerTurn: number | undefined
  answeredMs: number
  /** Whom it has named in that. Undefined of nodes of 9bb8f11 and older, which name nobody. */
  named: Uid | undefined
  /** Since when it names that one. */
  namedMs: number
  /** It remembers a cluster: it is the node whose nodeId it has, wherever it is now. */
  remembers: boolean
}

export class Outsiders {
  private readonly all = new Map<Uid, Outsider>()
  /** A whole cluster may be outside at once, and ask whoever is to found the next one. */
  private readonly byAddress = new Map<string, Outsider[]>()
  private readonly byNodeId = new Map<string, Outsider[]>()
  /** Which of them each voter is. Many ask while a large cluster forms, and few of those are voters. */
  private readonly voters = new Map<Voter, Outsider | undefined>()
  /** At a first start there are none among however many. */
  private readonly remembering = new Set<Outsider>()
  /** Those whose last question said that they are about to found a cluster, and when. */
  private readonly notices = new Map<Outsider, number>()
  /** Counts questions, and words that this node gives, to tell what came first. */
  turn = 0

  get(uid: Uid): Outsider | undefined {
    return this.all.get(uid)
  }

  asked(peer: UniqueAddress): void {
    this.of(peer).asked.push(++this.turn)
  }

  /** Whoever asks is outside as well: it may be named in the very first answer that it is given. */
  askedBy(peer: UniqueAddress, nowMs: number, isAboutToFound: boolean): void {
    const outsider = this.of(peer)
    if (isAboutToFound) this.notices.set(outsider, nowMs)
    else this.notices.delete(outsider)
    if (!outsider.isHeard) this.voters.clear()
    outsider.isHeard = true
    outsider.hasAsked = true
    outsider.answeredMs = nowMs
  }

  /** True for a peer that has answered nothing for long: asking it again and again is of no use. */
  isSilent(uid: Uid): boolean {
    return (this.all.get(uid)?.asked.length ?? 0) >= ASKED_MAX
  }

  /** A member whose cluster has ended without it answers like an outsider, and asks nobody. */
  isLeftOver(uid: Uid): boolean {
    const outsider = this.all.get(uid)
    return outsider?.named === NO_UID && !outsider.hasAsked && !outsider.remembers
  }

  /** An answer: the peer is outside. */
  answered(
    from: Uid,
    { named, remembers = false }: Extract<Message, { type: 'initJoinNack' }>,
    nowMs: number,
  ): void {
    const outsider = this.all.get(from)
    const turn = outsider?.asked.shift()
    if (outsider === undefined || turn === undefined) return
    if (!outsider.isHeard || outsider.remembers !== remembers) this.voters.clear()
    outsider.isHeard = true
    outsider.answerTurn = turn
    outsider.answeredMs = nowMs
    if (outsider.named !== named) outsider.namedMs = nowMs
    outsider.named = named
    outsider.remembers = remembers
    if (remembers) this.remembering.add(outsider)
    else this.remembering.delete(outsider)
  }

  /** The peer is no outsider, or its link is new or gone. */
  forget(uid: Uid): void {
    const outsider = this.all.get(uid)
    if (outsider === undefined) return
    this.all.delete(uid)
    this.notices.delete(outsider)
    this.remembering.delete(outsider)
    remove(this.byAddress, addressKey(outsider.peer.address), outsider)
    remove(this.byNodeId, outsider.peer.nodeId, outsider)
    this.voters.clear()
  }

  /** What a voter has said, if it is heard and outside. */
  heard(voter: Voter): Outsider | undefined {
    if (!this.voters.has(voter)) this.voters.set(voter, this.find(voter.address, voter.nodeId))
    return this.voters.get(voter)
  }

  isHeardAt(address: Address): boolean {
    return this.find(address) !== undefined
  }

  /** Those that would found a cluster themselves, as far as they have said. */
  rivals(): readonly Outsider[] {
    return [...this.all.values()].filter(({ peer, isHeard, named }) => isHeard && named === peer.uid)
  }

  /** Those that have said after this that they are about to found a cluster, and not taken it back. */
  thatGaveNotice(atMs = Number.NEGATIVE_INFINITY): readonly Outsider[] {
    return [...this.notices].filter(([, noticeMs]) => noticeMs > atMs).map(([outsider]) => outsider)
  }

  heardSince(atMs: number): readonly Outsider[] {
    return [...this.all.values()].filter(({ answeredMs }) => answeredMs > atMs)
  }

  /** Another process has its address. */
  isReplaced({ uid, address }: Pick<UniqueAddress, 'uid' | 'address'>): boolean {
    return this.byAddress.get(addressKey(address))?.some(({ peer }) => peer.uid !== uid) === true
  }

  /** Those that remember a cluster. */
  thatRemember(): readonly UniqueAddress[] {
    return [...this.all.values()].filter(({ remembers }) => remembers).map(({ peer }) => peer)
  }

  /** Some look for a cluster and have answered, and none remembers one. */
  areAllNew(): boolean {
    if (this.remembering.size > 0) return false
    for (const { hasAsked, answerTurn } of this.all.values())
      if (hasAsked && answerTurn !== undefined) return true
    return false
  }

  /** Those of them that name nobody. */
  objectors(): readonly Outsider[] {
    return [...this.remembering].filter(({ named }) => named === NO_UID)
  }

  /** Those that have said so after this. */
  thatObject(atMs: number): readonly UniqueAddress[] {
    return this.objectors()
      .filter(({ answeredMs }) => answeredMs > atMs)
      .map(({ peer }) => peer)
  }

  /** Those that remember a cluster, and have said nothing after this. */
  silentSince(atMs: number): readonly Outsider[] {
    return [...this.all.values()].filter(({ remembers, answeredMs }) => remembers && answeredMs < atMs)
  }

  lowestThatRemembers(): UniqueAddress | undefined {
    let lowest: UniqueAddress | undefined
    for (const peer of this.thatRemember())
      if (lowest === undefined || compareAddress(peer.address, lowest.address) < 0) lowest = peer
    return lowest
  }

  private of(peer: UniqueAddress): Outsider {
    const known = this.all.get(peer.uid)
    if (known !== undefined) return known
    const outsider: Outsider = {
      peer,
      asked: [],
      isHeard: false,
      hasAsked: false,
      answerTurn: undefined,
      answeredMs: Number.NEGATIVE_INFINITY,
      named: undefined,
      namedMs: 0,
      remembers: false,
    }
    this.all.set(peer.uid, outsider)
    add(this.byAddress, addressKey(peer.address), outsider)
    add(this.byNodeId, peer.nodeId, outsider)
    return outsider
  }

  /** At another address only whoever remembers is the same node: another process may have taken its name. */
  private find(address: Address, nodeId = ''): Outsider | undefined {
    const named = this.byNodeId.get(nodeId)?.find(({ isHeard, remembers }) => isHeard && remembers)
    return named ?? this.byAddress.get(addressKey(address))?.find(({ isHeard }) => isHeard)
  }
}

function add(index: Map<string, Outsider[]>, key: string, outsider: Outsider): void {
  const known = index.get(key)
  if (known === undefined) index.set(key, [outsider])
  else known.push(outsider)
}

function remove(index: Map<string, Outsider[]>, key: string, outsider: Outsider): void {
  const rest = (index.get(key) ?? []).filter((one) => one !== outsider)
  if (rest.length === 0) index.delete(key)
  else index.set(key, rest)
}
