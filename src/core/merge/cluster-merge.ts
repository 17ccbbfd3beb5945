/**
 * Finding other clusters of this name, and becoming one with them. They come about where a founder is restarted alone, where seeds are the
 * smaller side of a cut, where lists of seeds differ. Whoever answers a call (`cluster-search.ts`) from outside is let in;
 * a member of another cluster is told which cluster this is, and tells the
 * same. Both find the same one that gives way (`lineage.ts`): its members stop what they run and join the other.
 */

import { type Context, earliest } from '../context/context.js'
import type { GossipLinks } from '../gossip/gossip-links.js'
import { prepareShutdown, shutdownPhase } from '../leave/cluster-shutdown.js'
import { type Address, formatAddress, type Uid, type UniqueAddress } from '../model/address.js'
import { digestOf } from '../model/config-check.js'
import type { ClusterCard, Digest, Lineage, MemberEntry, OtherCluster } from '../model/model.js'
import { isSameCluster, precedes, shouldYield } from '../state/lineage.js'
import { ClusterIdentity } from './cluster-identity.js'
import { ClusterSearch } from './cluster-search.js'
import { MutualRemoval } from './mutual-removal.js'
import { SameLineage } from './same-lineage.js'

/** Between two words to a member of another cluster: one of the two may have grown. */
const GREET_INTERVAL_MS = 1000

/** Word of a newcomer may come later than the newcomer itself. An older release does not say which cluster it belongs to. */
const STRANGE_AFTER_MS = 5000

/** Whoever is met again after so long is news. */
const NEWS_AFTER_MS = 60_000

/** All members of a cluster that gives way hear of it within this time; who does not is in another one as well. */
const YIELD_WAIT_MS = 5000

const CONTACTS_MAX = 64

interface Contact {
  readonly peer: UniqueAddress
  readonly sinceMs: number
  card: ClusterCard
  /** When it said so last. */
  heardMs: number
  greetedMs: number
  /** Since when this cluster is to give way. */
  behindMs?: number | undefined
}

interface Judgement {
  readonly outcome: OtherCluster['outcome']
  readonly why: string
}

export class ClusterMerge {
  private readonly context: Context
  private readonly leader: () => MemberEntry | undefined
  private readonly isFenced: () => boolean
  /** Members of other clusters that are linked here. */
  private readonly contacts = new Map<Uid, Contact>()
  /** Members that speak for another cluster: they were let in here, and have not heard so. */
  private readonly elsewhere = new Set<Uid>()
  /** Members that take themselves for those of another cluster, and when they were last told of this one. */
  private readonly answeredMs = new Map<Uid, number>()
  /** By lineage: what users were told last, and when it was heard of last. */
  private readonly told = new Map<string, { outcome: OtherCluster['outcome']; heardMs: number }>()
  private readonly mutualRemoval: MutualRemoval
  private readonly sameLineage: SameLineage
  readonly identity: ClusterIdentity
  readonly search: ClusterSearch
  private list: readonly OtherCluster[] = []
  /** The last word of somebody who says that it is all that is left of its cluster. */
  private over: { readonly by: Uid; readonly lineage: Lineage; readonly atMs: number } | undefined
  private leftOverMs: number | undefined
  /** Since when this cluster gives way. */
  private yieldingSinceMs: number | undefined
  /** What this node has said of its cluster of late, once for each lineage: others may be giving way by that. */
  private claims: readonly { readonly lineage: Lineage; readonly untilMs: number }[] = []
  private readonly configuration: Digest

  /** `isFenced`: this node stood still, and what it missed is not known yet. */
  constructor(
    context: Context,
    leader: () => MemberEntry | undefined,
    isFenced: () => boolean,
    private readonly links: Pick<GossipLinks, 'peer' | 'peers' | 'flushNow'>,
  ) {
    this.context = context
    this.leader = leader
    this.isFenced = isFenced
    this.configuration = digestOf(context.settings.configuration)
    this.mutualRemoval = new MutualRemoval(context)
    this.identity = new ClusterIdentity(context, (uid) => links.peer(uid))
    this.sameLineage = new SameLineage(context)
    this.search = new ClusterSearch(context, {
      leads: () => this.leads,
      isLeftOver: () => this.isLeftOver,
      peers: () => links.peers(),
      lostAt: () => this.mutualRemoval.addresses(),
      vacated: () => this.mutualRemoval.vacated,
      leftAt: () => this.mutualRemoval.left,
      answer: (uid) => this.answer(uid),
    })
  }

  /** Other clusters that are in contact with this node; the same list until it changes. */
  others(): readonly OtherCluster[] {
    return this.list
  }

  /** Whoever stood still while all others ended is nobody's cluster any more: they may have founded the next one. */
  private get lineage(): Lineage | undefined {
    const { lineage } = this.context.state
    return this.isLeftOver && lineage !== undefined ? { ...lineage, peak: 0 } : lineage
  }

  get isLeftOver(): boolean {
    const { context } = this
    const isGone = ({ uid, status }: MemberEntry): boolean =>
      uid === context.self || status === 'down' || this.elsewhere.has(uid)
    return this.isFenced() && context.living().every(isGone)
  }

  /** This node stood still, and does not know yet whether its cluster is still there: others must not give way to it. */
  private get isInDoubt(): boolean {
    return this.isFenced() && !this.isLeftOver
  }

  private get isYielding(): boolean {
    return this.context.state.yieldsTo.length > 0
  }

  /** What this node tells outsiders and others of its cluster. */
  card(): ClusterCard {
    const { self } = this.context
    const { lineage } = this
    const leader = this.leader()
    if (lineage !== undefined) this.claim(lineage)
    return {
      ...(lineage && { lineage }),
      configuration: this.configuration,
      ...(leader !== undefined && leader.uid !== self && { leader: leader.address }),
    }
  }

  sendCard(to: Uid): void {
    this.context.send(to, { type: 'initJoinAck', ...this.card(), evidence: this.identity.evidenceFor(to) })
  }

  private claim(lineage: Lineage): void {
    const { nowMs } = this.context
    const others = this.claims.filter((one) => nowMs < one.untilMs && !isSameCluster(one.lineage, lineage))
    this.claims = [...others, { lineage, untilMs: nowMs + YIELD_WAIT_MS }]
  }

  private hasClaimedMore(lineage: Lineage): boolean {
    return this.claims.some((one) => this.context.nowMs < one.untilMs && shouldYield(lineage, one.lineage))
  }

  /** Somebody speaks as a member. */
  hear(peer: UniqueAddress, card: ClusterCard): void {
    const { context } = this
    if (!context.isMember) return
    if (card.lineage !== undefined && this.isOwn(peer.uid, card.lineage)) {
      this.contacts.delete(peer.uid)
      this.elsewhere.delete(peer.uid)
      if (context.state.members.has(peer.uid)) return
      const isUndisputed = !this.isFenced() && !this.isYielding && this.list.length === 0
      this.sameLineage.hear(peer.uid, card.leader, this.leads && isUndisputed)
      // Only one of two clusters may have an address of the other.
      return this.answer(peer.uid)
    }
    if (context.state.members.has(peer.uid)) {
      // It was let in here, and has founded a cluster or come into another one before it heard so.
      if (card.lineage !== undefined) {
        this.elsewhere.add(peer.uid)
        this.answer(peer.uid)
      }
      if (!this.isAhead(card)) return
    }
    const known = this.contacts.get(peer.uid)
    const { nowMs } = context
    if (card.lineage?.peak === 0) this.over = { by: peer.uid, lineage: card.lineage, atMs: nowMs }
    if (known !== undefined) {
      known.card = card
      known.heardMs = nowMs
    } else if (this.contacts.size < CONTACTS_MAX) this.contacts.set(peer.uid, newContact(peer, card, nowMs))
  }

  /** A member that has spoken here may have yet to hear that this cluster has begun anew. */
  private isOwn(uid: Uid, lineage: Lineage): boolean {
    const { state } = this.context
    if (isSameCluster(lineage, state.lineage)) return true
    return state.living(uid) !== undefined && state.presences.has(uid) && precedes(lineage, state.lineage)
  }

  /** What a member says to outsiders: here it may be of another cluster by now, which is told of this one, and answers. */
  hearOf({ uid }: UniqueAddress, founder: Uid): void {
    if (this.context.isMember && founder !== this.context.state.lineage?.founder) this.answer(uid)
  }

  /** This cluster would give way to that one. */
  private isAhead({ lineage }: ClusterCard): boolean {
    const own = this.lineage
    return own !== undefined && lineage !== undefined && shouldYield(own, lineage)
  }

  /** A member here that is one of another cluster, and says nothing in this one. */
  private isElsewhere(uid: Uid | undefined): boolean {
    const contact = uid === undefined ? undefined : this.contacts.get(uid)
    return contact !== undefined && this.isAhead(contact.card) && this.isOld(contact)
  }

  private isOld({ sinceMs }: Contact): boolean {
    return this.context.nowMs >= sinceMs + STRANGE_AFTER_MS
  }

  answer(uid: Uid): void {
    const { context } = this
    if (!context.isMember || this.isInDoubt || this.isYielding) return
    if (context.nowMs < (this.answeredMs.get(uid) ?? Number.NEGATIVE_INFINITY) + GREET_INTERVAL_MS) return
    this.answeredMs.set(uid, context.nowMs)
    this.sendCard(uid)
  }

  /** The peer has no cluster that could be joined. */
  declinedBy(uid: Uid): void {
    this.contacts.delete(uid)
  }

  /** Somebody who was called has quarantined this node. */
  refusedBy(uid: Uid, address: Address): void {
    this.search.noteClosed(address)
    this.mutualRemoval.refusedBy(uid, address)
  }

  /** Somebody answers a call whom this node has quarantined. */
  quarantinedAnswers(address: Address): void {
    this.search.noteClosed(address)
    this.mutualRemoval.answers(address)
  }

  linkUp(peer: UniqueAddress): void {
    this.mutualRemoval.succeeded(peer)
    this.search.linkUp(peer)
  }

  linkDown(uid: Uid): void {
    this.answeredMs.delete(uid)
    this.sameLineage.forget(uid)
    this.contacts.delete(uid)
    this.elsewhere.delete(uid)
  }

  /**
   * Looks for others, and draws the conclusions of having met some. `isDowningDue`: the strategy is about to decide on those that are missing. In a
   * cluster that gives way they have gone ahead, and this node follows them instead.
   */
  evaluate(isDowningDue = false): void {
    this.search.evaluate()
    this.judge()
    const { context } = this
    const { yieldsTo } = context.state
    if (context.ended || yieldsTo.length === 0) return
    this.yieldingSinceMs ??= context.nowMs
    const isOverdue = context.nowMs >= this.yieldingSinceMs + YIELD_WAIT_MS
    if (isOverdue || isDowningDue || shutdownPhase(context) === 'ready') this.goOver(yieldsTo)
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    const ends: number[] = []
    for (const { greetedMs, sinceMs } of this.contacts.values())
      ends.push(greetedMs + GREET_INTERVAL_MS, sinceMs + STRANGE_AFTER_MS)
    // What was said of the present lineage holds nothing up.
    for (const { lineage, untilMs } of this.claims)
      if (this.contacts.size > 0 && !isSameCluster(lineage, this.context.state.lineage)) ends.push(untilMs)
    if (this.leftOverMs !== undefined && this.contacts.size > 0)
      ends.push(this.leftOverMs + GREET_INTERVAL_MS)
    if (this.yieldingSinceMs !== undefined) ends.push(this.yieldingSinceMs + YIELD_WAIT_MS)
    return earliest(
      this.mutualRemoval.nextDeadline(),
      this.search.nextDeadline(),
      ...ends.filter((at) => at > nowMs),
    )
  }

  private get leads(): boolean {
    return this.leader()?.uid === this.context.self
  }

  private judge(): void {
    const { context } = this
    this.leftOverMs = this.isLeftOver ? (this.leftOverMs ?? context.nowMs) : undefined
    const list: OtherCluster[] = []
    for (const contact of [...this.contacts.values()]) {
      const { peer, card } = contact
      if (context.state.members.has(peer.uid)) {
        // It has joined this cluster, or been a member of it all along; else it goes on telling of the other one.
        if (!this.isAhead(card) || context.nowMs >= contact.heardMs + STRANGE_AFTER_MS)
          this.contacts.delete(peer.uid)
        if (!this.isElsewhere(peer.uid)) continue
      }
      const judgement = this.isInDoubt && !this.hasNothingToLose(card) ? undefined : this.judgementOf(contact)
      if (judgement === undefined) continue
      const other: OtherCluster = { ...peer, lineage: card.lineage, ...judgement }
      list.push(other)
      this.tell(other)
      this.greet(contact)
      if (judgement.outcome === 'yields')
        this.giveWay([card.leader, peer.address], this.isLeaderLate(contact))
      if (context.ended) return
    }
    const outcast = this.mutualRemoval.outcast()
    if (outcast !== undefined && context.settings.yieldsToOthers) {
      this.tell(outcast)
      return this.goOver([outcast.address])
    }
    const estranged = this.mutualRemoval.judge()
    if (estranged !== undefined) {
      const other = context.settings.yieldsToOthers ? estranged : { ...estranged, outcome: 'stays' as const }
      list.push(other)
      this.tell(other)
      if (other.outcome === 'yields') this.giveWay(this.mutualRemoval.whereabouts())
      if (context.ended) return
    }
    // Their leader decides for them: it has to hear of this cluster.
    const leaders = [...this.contacts.values()].flatMap(({ card }) => card.leader ?? [])
    context.dialTargets.setTargets('meeting', [...(this.leads ? leaders : []), ...this.sameLineage.leaders()])
    if (!isSameList(list, this.list)) this.list = list
  }

  /** Nobody is up here, and nobody is in reach who could end the doubt: this node would wait beside that cluster until it gives up. */
  private hasNothingToLose(card: ClusterCard): boolean {
    const { context } = this
    const isLost = ({ uid }: MemberEntry) => uid === context.self || context.isUnreachable(uid)
    return !context.formed && this.isAhead(card) && context.living().every(isLost)
  }

  private judgementOf(contact: Contact): Judgement | undefined {
    const { card } = contact
    const { context } = this
    const own = this.lineage
    const isAlone = context.living().length === 1
    if (!context.settings.yieldsToOthers)
      return {
        outcome: 'stays',
        why: 'this node is set up to tell of it only; stop one of the two, or let them join',
      }
    const { high, low } = card.configuration ?? this.configuration
    if (high !== this.configuration.high || low !== this.configuration.low)
      return {
        outcome: 'stays',
        why: 'its members are configured differently: give all the same configuration, and restart one of the two',
      }
    if (card.lineage === undefined || own === undefined) {
      if (isAlone) return { outcome: 'yields', why: 'this node is alone, and joins it' }
      if (!this.isOld(contact)) return undefined
      return {
        outcome: 'stays',
        why: 'one of the two was founded by an older release: restart the members of the smaller one',
      }
    }
    return this.compare(contact, own, card.lineage)
  }

  private compare(contact: Contact, own: Lineage, other: Lineage): Judgement | undefined {
    const { nowMs } = this.context
    const yields = shouldYield(own, other)
    contact.behindMs = yields ? (contact.behindMs ?? nowMs) : undefined
    if (!yields) this.claim(own)
    // This lineage has just begun anew, and the others may be giving way to the last one.
    if (yields && this.hasClaimedMore(other) && !this.isLeftOver) return undefined
    if (yields && this.isOvertaken(contact)) return void this.greet(contact)
    if (yields && this.isSaidToBeOver(contact)) return void this.greet(contact)
    return yields
      ? {
          outcome: 'yields',
          why: this.isLeftOver
            ? 'this node stood still while all others ended, and joins it'
            : `it has had ${other.peak} members, and this one ${own.peak}: this one gives way and joins it`,
        }
      : {
          outcome: 'waits',
          why: `it has had ${other.peak} members, and this one ${own.peak}: it gives way and joins this one`,
        }
  }

  /** It spoke while this cluster had other members, and may have given way to them. Then its link closes in a moment; else it speaks again. */
  private isOvertaken({ heardMs }: Contact): boolean {
    const { leftOverMs } = this
    return (
      leftOverMs !== undefined && heardMs < leftOverMs && this.context.nowMs < leftOverMs + GREET_INTERVAL_MS
    )
  }

  /** Whoever has said so gives way to this cluster, and the word of another member may be from before its end. */
  private isSaidToBeOver({ peer, card }: Contact): boolean {
    const { over } = this
    if (over === undefined || over.by === peer.uid || this.context.nowMs >= over.atMs + YIELD_WAIT_MS)
      return false
    return isSameCluster(over.lineage, card.lineage)
  }

  /** It may never hear of the other cluster: where that one has quarantined it, say. */
  private isLeaderLate({ behindMs }: Contact): boolean {
    return behindMs !== undefined && this.context.nowMs >= behindMs + 2 * YIELD_WAIT_MS
  }

  private tell(other: OtherCluster): void {
    const { uid, nodeId, address, lineage, outcome, why } = other
    const key = lineage === undefined ? 'unknown' : `${lineage.founder} ${lineage.generation}`
    const before = this.told.get(key)
    const isNews = before?.outcome !== outcome || this.context.nowMs >= before.heardMs + NEWS_AFTER_MS
    this.told.delete(key)
    this.told.set(key, { outcome, heardMs: this.context.nowMs })
    for (const old of this.told.keys()) if (this.told.size > CONTACTS_MAX) this.told.delete(old)
    if (isNews)
      this.context.publish({ type: 'otherCluster', by: { uid, nodeId, address }, lineage, outcome, why })
  }

  /** A cluster that gives way has nobody give way to it: that may be all that is left of the one that it follows. */
  private greet(contact: Contact): void {
    const { context } = this
    if (context.nowMs < contact.greetedMs + GREET_INTERVAL_MS) return
    contact.greetedMs = context.nowMs
    if (this.isYielding && !this.isAhead(contact.card))
      context.send(contact.peer.uid, { type: 'initJoinNack', reason: 'closing' })
    else this.sendCard(contact.peer.uid)
  }

  /** Alone at once; else all together, as soon as everybody knows. The leader alone decides, for it alone may raise the peak. */
  private giveWay(there: readonly (Address | undefined)[], isLeaderLate = false): void {
    const { context } = this
    const addresses = there.flatMap((address) => address ?? [])
    if (context.living().length === 1 || this.isLeftOver) this.goOver(addresses)
    else if (
      (this.leads || isLeaderLate || this.isElsewhere(this.leader()?.uid)) &&
      context.state.yieldsTo.length === 0
    ) {
      context.state.yieldsTo = addresses
      context.state.yieldsBy = context.self
      prepareShutdown(context)
    }
  }

  private goOver(addresses: readonly Address[]): void {
    const there = addresses.map(formatAddress).join(', ')
    // The others wait for its word that it knows.
    this.links.flushNow()
    this.context.end('yielded', `this cluster has given way to the one of ${there}`, { seeds: addresses })
  }
}

function newContact(peer: UniqueAddress, card: ClusterCard, nowMs: number): Contact {
  return { peer, card, sinceMs: nowMs, heardMs: nowMs, greetedMs: Number.NEGATIVE_INFINITY }
}

function isSameList(a: readonly OtherCluster[], b: readonly OtherCluster[]): boolean {
  if (a.length === 0 && b.length === 0) return true
  const key = (list: readonly OtherCluster[]) =>
    list.map(({ uid, outcome, lineage }) => `${uid} ${outcome} ${lineage?.peak}`).join()
  return key(a) === key(b)
}

/**
 * The most members that were ever settled at once: all that count have just reported this leader's cut. A cluster that was founded by an older
 * release has no lineage until none of its members is of one.
 */
export function notePeak({ state, voters, self }: Context, settled: number): void {
  const { lineage } = state
  if (state.yieldsTo.length > 0 || (lineage === undefined && !voters.asksSettled())) return
  if (settled > (lineage?.peak ?? 0))
    state.lineage = { generation: 0, founder: self, ...lineage, peak: settled }
}
