/**
 * Merges two clusters of the same name, as after a seed has restarted alone. Their member lists are not
 * combined. One cluster *yields*: its members stop their work, and join the other as new incarnations.
 *
 * 1. `cluster-search.ts` dials the addresses at which another cluster may be.
 * 2. Linked members of the two clusters exchange *cards*. A card has the cluster's lineage (its founder,
 *    generation and peak size), a digest of its configuration, and its leader's address. Cards have no
 *    message type of their own: they travel as `initJoinAck`. `dispatch.ts` passes one to `receiveCard` only
 *    if its sender belongs to this deployment (`cluster-identity.ts`).
 * 3. `rules.ts` calls `evaluate`, which finds an outcome for each such peer (a *contact*). This cluster
 *    `yields`, it `waits` for the other to yield, or it `stays` because the two cannot merge.
 * 4. The leader of the yielding cluster gossips the target as `state.yieldsTo`. Each member ends its
 *    incarnation once all know of it, or after `YIELD_WAIT_MS`.
 *
 * The cluster with the lower peak yields. With current sizes, each could hold a stale size of the other, and
 * both would yield. Several waits in this file guard against the same result. In a tie, the later founder
 * yields, and then the lower generation. The generation rises when a cluster continues without members that may
 * also continue (`state/lineage.ts`).
 *
 * Cards cannot rank clusters that have the same lineage (`SameLineage`), or that have quarantined each
 * other (`mutual-removal.ts`).
 */
import { type Address, formatAddress, sameAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import { prepareShutdown, shutdownPhase } from '../convergence/cluster-shutdown.js'
import type { FormationTracker } from '../founding/formation-facts.js'
import type { GossipLinks } from '../gossip/gossip-links.js'
import { digestOf } from '../model/config-check.js'
import type { ClusterCard, Digest, Lineage, MemberEntry, MemberKey, OtherCluster } from '../model/model.js'
import { isSameCluster, precedes, shouldYield } from '../state/lineage.js'
import { ClusterIdentity } from './cluster-identity.js'
import { ClusterSearch } from './cluster-search.js'
import { MutualRemoval } from './mutual-removal.js'

/** Cards are repeated at this interval, because either cluster may grow. */
const CARD_INTERVAL_MS = 1000

/**
 * A contact may be a joiner whose gossip or welcome is late. If its card has no lineage, or it is a member
 * here, it counts as another cluster's only after this time.
 */
const JOINER_GRACE_MS = 5000

/** A cluster that was not heard for this long is reported again. */
const REPORT_AGAIN_MS = 60_000

/** All members of a yielding cluster learn of the decision within this time. */
const YIELD_WAIT_MS = 5000

/** Limit on the contacts, and on the clusters that are remembered as reported. */
const CONTACTS_MAX = 64

const NO_VOTERS: readonly UniqueAddress[] = []

/** A linked peer that has sent the card of another cluster. */
interface Contact {
  readonly peer: UniqueAddress
  /** When its first card arrived. */
  readonly sinceMs: number
  card: ClusterCard
  /** When its latest card arrived. */
  heardMs: number
  cardSentMs: number
  /** Since when its cluster outranks this one. */
  outrankedSinceMs?: number | undefined
}

interface Decision {
  readonly outcome: OtherCluster['outcome']
  readonly why: string
}

export class ClusterMerge {
  /** Linked members of other clusters. */
  private readonly contacts = new Map<Uid, Contact>()
  /** Members that were admitted here, but missed the welcome and belong to another cluster. */
  private readonly inOtherCluster = new Set<Uid>()
  /** When `offerCard` last sent a card to each peer. */
  private readonly cardOfferedMs = new Map<Uid, number>()
  /** By lineage: the outcome that was last published, and when the cluster was last heard. */
  private readonly reported = new Map<string, { outcome: OtherCluster['outcome']; heardMs: number }>()
  private readonly mutualRemoval: MutualRemoval
  private readonly sameLineage: SameLineage
  readonly identity: ClusterIdentity
  readonly search: ClusterSearch
  private otherClusters: readonly OtherCluster[] = []
  /** The latest card with a peak of 0, which a node sends if the rest of its cluster has ended. */
  private leftOverCard: { readonly by: Uid; readonly lineage: Lineage; readonly atMs: number } | undefined
  private leftOverSinceMs: number | undefined
  private yieldingSinceMs: number | undefined
  /**
   * This cluster has met one that it cannot merge with, so it may run on copies of that one's disks. Safety (F5):
   * it then stops dialling absent voters, because one that restarts could join the copy.
   */
  private hasStayedApart = false
  /** The lineages that this node has recently announced. Other clusters may be yielding to them. */
  private announcements: readonly { readonly lineage: Lineage; readonly untilMs: number }[] = []
  private readonly configuration: Digest

  /** `isFenced`: this node may have been removed without knowing it. */
  constructor(
    private readonly context: Context,
    private readonly leader: () => MemberEntry | undefined,
    private readonly isFenced: () => boolean,
    private readonly links: Pick<GossipLinks, 'peer' | 'peers' | 'flushNow'>,
    private readonly formation: Pick<FormationTracker, 'absentVoters' | 'movedVoters'>,
  ) {
    this.configuration = digestOf(context.settings.configuration)
    this.mutualRemoval = new MutualRemoval(context)
    const absentVoters = () => (this.hasStayedApart ? NO_VOTERS : formation.absentVoters)
    this.identity = new ClusterIdentity(context, (uid) => links.peer(uid), absentVoters)
    this.sameLineage = new SameLineage(context)
    this.search = new ClusterSearch(context, {
      leader: () => this.leader()?.uid,
      isLeftOver: () => this.isLeftOver,
      peers: () => links.peers(),
      downedAddresses: () => this.mutualRemoval.downedAddresses(),
      vacated: () => this.mutualRemoval.vacated,
      leaverAddresses: () => this.mutualRemoval.left,
      absentVoters,
      offerCard: (uid) => this.offerCard(uid),
    })
  }

  /** The other clusters in contact with this node. Returns the same array until it changes. */
  others(): readonly OtherCluster[] {
    return this.otherClusters
  }

  /** Any linked member of another cluster, whether or not the two have been compared yet. */
  anyContact(): UniqueAddress | undefined {
    return this.contacts.values().next().value?.peer
  }

  /**
   * The lineage that this node announces. If it `isLeftOver`, the others may have formed a new cluster. It
   * then claims a peak of 0, so that it yields to that one.
   */
  private get lineage(): Lineage | undefined {
    const { lineage } = this.context.state
    return this.isLeftOver && lineage !== undefined ? { ...lineage, peak: 0 } : lineage
  }

  /** This node is fenced, and every other member is down or has joined another cluster. */
  get isLeftOver(): boolean {
    const { context } = this
    const isGone = ({ uid, status }: MemberEntry): boolean =>
      uid === context.self || status === 'down' || this.inOtherCluster.has(uid)
    return this.isFenced() && context.currentMembers().every(isGone)
  }

  /** This node does not know whether its cluster still exists, so no other cluster may yield to it. */
  private get isInDoubt(): boolean {
    return this.isFenced() && !this.isLeftOver
  }

  private get isYielding(): boolean {
    return this.context.state.yieldsTo.length > 0
  }

  /** Describes this cluster to another one. */
  card(): ClusterCard {
    const { self } = this.context
    const { lineage } = this
    const leader = this.leader()
    if (lineage !== undefined) this.noteAnnounced(lineage)
    return {
      ...(lineage && { lineage }),
      configuration: this.configuration,
      ...(leader !== undefined && leader.uid !== self && { leader: leader.address }),
      ...this.admissionFacts(),
    }
  }

  private admissionFacts(): Pick<ClusterCard, 'members' | 'isShuttingDown'> {
    // A yield uses the shutdown protocol too.
    const isShuttingDown = !this.isYielding && shutdownPhase(this.context) !== 'none'
    return { members: memberKeys(this.context), ...(isShuttingDown && { isShuttingDown }) }
  }

  /**
   * Without the field `founder`, an `initJoinAck` is a card. A node that has not joined also takes it as an
   * offer of admission.
   */
  sendCard(to: Uid): void {
    this.context.send(to, { type: 'initJoinAck', ...this.card(), evidence: this.identity.evidenceFor(to) })
  }

  private noteAnnounced(lineage: Lineage): void {
    const { nowMs } = this.context
    const others = this.announcements.filter(
      (one) => nowMs < one.untilMs && !isSameCluster(one.lineage, lineage),
    )
    this.announcements = [...others, { lineage, untilMs: nowMs + YIELD_WAIT_MS }]
  }

  /** Whether this node has announced, within `YIELD_WAIT_MS`, a lineage that outranks the given one. */
  private hasAnnouncedHigher(lineage: Lineage): boolean {
    return this.announcements.some(
      (one) => this.context.nowMs < one.untilMs && shouldYield(lineage, one.lineage),
    )
  }

  /**
   * Records the sender of a card as a contact, unless the card is of this cluster. A sender that is a member
   * here becomes a contact only if its card outranks this cluster.
   */
  receiveCard(peer: UniqueAddress, card: ClusterCard): void {
    const { context } = this
    if (!context.isMember) return
    if (card.lineage !== undefined && this.isOwnLineage(peer.uid, card.lineage)) {
      this.contacts.delete(peer.uid)
      this.inOtherCluster.delete(peer.uid)
      if (context.state.members.has(peer.uid)) return
      // An unknown peer with this lineage is a joiner whose gossip is late, or is in a split-off cluster.
      const isUndisputed = !this.isFenced() && !this.isYielding && this.otherClusters.length === 0
      this.sameLineage.receiveCard(peer.uid, card.leader, this.isLeader && isUndisputed)
      // The other cluster may know no address of this one.
      return this.offerCard(peer.uid)
    }
    if (context.state.members.has(peer.uid)) {
      // It was admitted here, but founded or joined another cluster before the welcome arrived.
      if (card.lineage !== undefined) {
        this.inOtherCluster.add(peer.uid)
        this.offerCard(peer.uid)
      }
      if (!this.isOutrankedBy(card)) return
    }
    const known = this.contacts.get(peer.uid)
    const { nowMs } = context
    if (card.lineage?.peak === 0) this.leftOverCard = { by: peer.uid, lineage: card.lineage, atMs: nowMs }
    if (known !== undefined) {
      known.card = card
      known.heardMs = nowMs
    } else if (this.contacts.size < CONTACTS_MAX) this.contacts.set(peer.uid, newContact(peer, card, nowMs))
  }

  /**
   * Whether the peer's lineage is this cluster's. An earlier generation counts if the peer is a member that
   * has gossiped here (it has a presence), because it may not have learned of the new generation yet.
   */
  private isOwnLineage(uid: Uid, lineage: Lineage): boolean {
    const { state } = this.context
    if (isSameCluster(lineage, state.lineage)) return true
    return (
      state.currentMember(uid) !== undefined && state.presences.has(uid) && precedes(lineage, state.lineage)
    )
  }

  /** Handles an ack meant for joiners. If it names another founder, starts an exchange of cards. */
  receiveJoinAck({ uid }: UniqueAddress, founder: Uid): void {
    if (this.context.isMember && founder !== this.context.state.lineage?.founder) this.offerCard(uid)
  }

  /** Whether that cluster outranks this one. */
  private isOutrankedBy({ lineage }: ClusterCard): boolean {
    const own = this.lineage
    return own !== undefined && lineage !== undefined && shouldYield(own, lineage)
  }

  /** Whether a member of this cluster keeps sending the card of a higher-ranking one. */
  private isInHigherCluster(uid: Uid | undefined): boolean {
    const contact = uid === undefined ? undefined : this.contacts.get(uid)
    return contact !== undefined && this.isOutrankedBy(contact.card) && this.isPastJoinerGrace(contact)
  }

  private isPastJoinerGrace({ sinceMs }: Contact): boolean {
    return this.context.nowMs >= sinceMs + JOINER_GRACE_MS
  }

  /**
   * Sends this cluster's card, at most once per `CARD_INTERVAL_MS` to each peer. A node that is in doubt or
   * is yielding sends none, because the peer's cluster might yield to it.
   */
  offerCard(uid: Uid): void {
    const { context } = this
    if (!context.isMember || this.isInDoubt || this.isYielding) return
    if (context.nowMs < (this.cardOfferedMs.get(uid) ?? Number.NEGATIVE_INFINITY) + CARD_INTERVAL_MS) return
    this.cardOfferedMs.set(uid, context.nowMs)
    this.sendCard(uid)
  }

  /** The peer has no cluster that could be joined. */
  declinedBy(uid: Uid): void {
    this.contacts.delete(uid)
  }

  /** A dialled node has quarantined this one. */
  refusedBy(uid: Uid, address: Address): void {
    this.search.noteQuarantine(address)
    this.mutualRemoval.refusedBy(uid, address)
  }

  /** A node that this one has quarantined answers a dial. If it is a seed, it may restart at any time (F6). */
  quarantinedAnswers(address: Address): void {
    this.search.seedRedial.scheduleRedial(address)
    this.search.noteQuarantine(address)
    this.mutualRemoval.removedMemberAnswered(address)
  }

  linkUp(peer: UniqueAddress): void {
    this.mutualRemoval.forgetOlderIncarnations(peer)
    this.search.linkUp(peer)
  }

  linkDown(uid: Uid): void {
    this.cardOfferedMs.delete(uid)
    this.sameLineage.forget(uid)
    this.contacts.delete(uid)
    this.inOtherCluster.delete(uid)
  }

  /**
   * Searches for other clusters, and yields if required. If downing is due in a yielding cluster, the missing
   * members have moved already, and this node follows them.
   */
  evaluate(isDowningDue = false): void {
    this.search.evaluate()
    this.decide()
    const { context } = this
    const { yieldsTo } = context.state
    if (context.ended || yieldsTo.length === 0) return
    this.yieldingSinceMs ??= context.nowMs
    const isOverdue = context.nowMs >= this.yieldingSinceMs + YIELD_WAIT_MS
    if (isOverdue || isDowningDue || shutdownPhase(context) === 'ready') this.endAndRejoinAt(yieldsTo)
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    const deadlines: number[] = []
    for (const { cardSentMs, sinceMs } of this.contacts.values())
      deadlines.push(cardSentMs + CARD_INTERVAL_MS, sinceMs + JOINER_GRACE_MS)
    // An announcement of the current lineage delays nothing.
    for (const { lineage, untilMs } of this.announcements)
      if (this.contacts.size > 0 && !isSameCluster(lineage, this.context.state.lineage))
        deadlines.push(untilMs)
    if (this.leftOverSinceMs !== undefined && this.contacts.size > 0)
      deadlines.push(this.leftOverSinceMs + CARD_INTERVAL_MS)
    if (this.yieldingSinceMs !== undefined) deadlines.push(this.yieldingSinceMs + YIELD_WAIT_MS)
    return earliest(
      this.mutualRemoval.nextDeadline(),
      this.search.nextDeadline(),
      ...deadlines.filter((at) => at > nowMs),
    )
  }

  private get isLeader(): boolean {
    return this.leader()?.uid === this.context.self
  }

  /** Decides the outcome for each contact, reports it, and starts to yield if this cluster must. */
  private decide(): void {
    const { context } = this
    this.leftOverSinceMs = this.isLeftOver ? (this.leftOverSinceMs ?? context.nowMs) : undefined
    const otherClusters: OtherCluster[] = []
    for (const contact of [...this.contacts.values()]) {
      const { peer, card } = contact
      if (context.state.members.has(peer.uid)) {
        // It is a member here, and stays a contact only while it sends the other cluster's card.
        if (!this.isOutrankedBy(card) || context.nowMs >= contact.heardMs + JOINER_GRACE_MS)
          this.contacts.delete(peer.uid)
        if (!this.isInHigherCluster(peer.uid)) continue
      }
      const decision = this.isInDoubt && !this.mayYieldInDoubt(card) ? undefined : this.decisionFor(contact)
      if (decision === undefined) continue
      const other: OtherCluster = { ...peer, lineage: card.lineage, ...decision }
      otherClusters.push(other)
      this.publishOutcome(other)
      this.repeatCard(contact)
      if (decision.outcome === 'stays') this.hasStayedApart = true
      if (decision.outcome === 'yields')
        this.startYielding([card.leader, peer.address], this.isLeaderLate(contact))
      if (context.ended) return
    }
    const removingCluster = this.mutualRemoval.removingCluster()
    if (removingCluster !== undefined && context.settings.yieldsToOthers) {
      this.publishOutcome(removingCluster)
      return this.endAndRejoinAt([removingCluster.address])
    }
    const otherSide = this.mutualRemoval.decide()
    if (otherSide !== undefined) {
      const other = context.settings.yieldsToOthers ? otherSide : { ...otherSide, outcome: 'stays' as const }
      otherClusters.push(other)
      this.publishOutcome(other)
      if (other.outcome === 'yields') this.startYielding(this.mutualRemoval.otherAddresses())
      if (context.ended) return
    }
    // The other cluster's leader decides, so it needs this cluster's card.
    const leaders = [...this.contacts.values()].flatMap(({ card }) => card.leader ?? [])
    context.dialTargets.setTargets('meeting', [
      ...(this.isLeader ? leaders : []),
      ...this.sameLineage.leaders(),
    ])
    if (!isSameList(otherClusters, this.otherClusters)) this.otherClusters = otherClusters
  }

  /**
   * Whether this node may yield although it is in doubt: its cluster has never had a member up, is outranked,
   * and has no reachable member that could unfence this node. It would otherwise wait until it gives up.
   */
  private mayYieldInDoubt(card: ClusterCard): boolean {
    const { context } = this
    const isSelfOrUnreachable = ({ uid }: MemberEntry) => uid === context.self || context.isUnreachable(uid)
    return !context.formed && this.isOutrankedBy(card) && context.currentMembers().every(isSelfOrUnreachable)
  }

  /** Returns the outcome for one contact, or undefined while it is too early to decide. */
  private decisionFor(contact: Contact): Decision | undefined {
    const { card } = contact
    const { context } = this
    const own = this.lineage
    const isAlone = context.currentMembers().length === 1
    if (!context.settings.yieldsToOthers)
      return {
        outcome: 'stays',
        why: 'merging is disabled by onOtherCluster; stop one of the clusters, or enable merging',
      }
    const { high, low } = card.configuration ?? this.configuration
    if (high !== this.configuration.high || low !== this.configuration.low)
      return {
        outcome: 'stays',
        why: 'its members are configured differently: give all the same configuration, and restart one of the two',
      }
    // Two clusters cannot be ranked without their lineages.
    if (card.lineage === undefined || own === undefined) {
      if (isAlone) return { outcome: 'yields', why: 'this node is alone, and joins it' }
      if (!this.isPastJoinerGrace(contact)) return undefined
      return {
        outcome: 'stays',
        why: 'the two cannot be ranked, because one has no lineage: restart the members of the smaller one',
      }
    }
    return this.compareLineages(contact, own, card.lineage)
  }

  /**
   * Ranks the two clusters. Returns undefined instead of `yields` while the other may be yielding or gone.
   */
  private compareLineages(contact: Contact, own: Lineage, other: Lineage): Decision | undefined {
    const { nowMs } = this.context
    const yields = shouldYield(own, other)
    contact.outrankedSinceMs = yields ? (contact.outrankedSinceMs ?? nowMs) : undefined
    if (!yields) this.noteAnnounced(own)
    const facts = this.admissionFacts()
    const refusal =
      (yields ? refusalOf(facts, contact.card) : refusalOf(contact.card, facts)) ??
      refusalOfCopy(this.formation.movedVoters, contact.card)
    if (refusal !== undefined && !this.isYielding && own.peak > 0 && other.peak > 0) {
      contact.outrankedSinceMs = undefined
      // Voters become absent only after a lease, so the other cluster has had time to detect those that moved.
      if (this.formation.absentVoters.length > 0) this.hasStayedApart = true
      // The holders of those nodeIds may have just ended, so the report waits for their detection.
      return this.isPastJoinerGrace(contact)
        ? { outcome: 'stays', why: refusal }
        : void this.repeatCard(contact)
    }
    // The lineage has just changed, and the other cluster may be yielding to the previous one.
    if (yields && this.hasAnnouncedHigher(other) && !this.isLeftOver) return undefined
    if (yields && this.isCardOutdated(contact)) return void this.repeatCard(contact)
    if (yields && this.isReportedEnded(contact)) return void this.repeatCard(contact)
    return yields
      ? {
          outcome: 'yields',
          why: this.isLeftOver
            ? 'this node was paused while all other members ended, and joins it'
            : `it has had ${other.peak} members, and this one ${own.peak}: this one yields and joins it`,
        }
      : {
          outcome: 'waits',
          why: `it has had ${other.peak} members, and this one ${own.peak}: it yields and joins this one`,
        }
  }

  /** The card predates the end of this cluster's other members. Its sender may have yielded since. */
  private isCardOutdated({ heardMs }: Contact): boolean {
    const { leftOverSinceMs } = this
    return (
      leftOverSinceMs !== undefined &&
      heardMs < leftOverSinceMs &&
      this.context.nowMs < leftOverSinceMs + CARD_INTERVAL_MS
    )
  }

  /** Another member of that cluster has reported its end, so this card may be stale. */
  private isReportedEnded({ peer, card }: Contact): boolean {
    const { leftOverCard } = this
    if (
      leftOverCard === undefined ||
      leftOverCard.by === peer.uid ||
      this.context.nowMs >= leftOverCard.atMs + YIELD_WAIT_MS
    )
      return false
    return isSameCluster(leftOverCard.lineage, card.lineage)
  }

  /**
   * Whether this cluster has been outranked for so long that this member decides in place of its leader. The
   * leader may never get the card, for example if the other cluster has quarantined it.
   */
  private isLeaderLate({ outrankedSinceMs }: Contact): boolean {
    return outrankedSinceMs !== undefined && this.context.nowMs >= outrankedSinceMs + 2 * YIELD_WAIT_MS
  }

  /**
   * Publishes `otherCluster` if the cluster is new, has a new outcome, or was absent for `REPORT_AGAIN_MS`.
   */
  private publishOutcome(other: OtherCluster): void {
    const { uid, nodeId, address, lineage, outcome, why } = other
    const key = lineage === undefined ? 'unknown' : `${lineage.founder} ${lineage.generation}`
    const before = this.reported.get(key)
    const shouldPublish =
      before?.outcome !== outcome || this.context.nowMs >= before.heardMs + REPORT_AGAIN_MS
    this.reported.delete(key)
    this.reported.set(key, { outcome, heardMs: this.context.nowMs })
    for (const old of this.reported.keys()) if (this.reported.size > CONTACTS_MAX) this.reported.delete(old)
    if (shouldPublish)
      this.context.publish({ type: 'otherCluster', by: { uid, nodeId, address }, lineage, outcome, why })
  }

  /**
   * Sends the card again if that is due. A yielding cluster sends a nack instead to one that does not outrank
   * it. That one must not yield to this cluster, because it may be the remainder of this cluster's target.
   */
  private repeatCard(contact: Contact): void {
    const { context } = this
    if (context.nowMs < contact.cardSentMs + CARD_INTERVAL_MS) return
    contact.cardSentMs = context.nowMs
    if (this.isYielding && !this.isOutrankedBy(contact.card))
      context.send(contact.peer.uid, { type: 'initJoinNack', reason: 'closing' })
    else this.sendCard(contact.peer.uid)
  }

  /**
   * Starts to yield. A sole or left-over member moves at once. Otherwise the leader decides, because only it
   * raises the peak, which must not rise after the decision. Another member decides only if the leader is
   * late or is in a higher-ranking cluster itself. The cluster shutdown protocol then shows when all members
   * know.
   */
  private startYielding(there: readonly (Address | undefined)[], isLeaderLate = false): void {
    const { context } = this
    const addresses = there.flatMap((address) => address ?? [])
    if (context.currentMembers().length === 1 || this.isLeftOver) this.endAndRejoinAt(addresses)
    else if (
      (this.isLeader || isLeaderLate || this.isInHigherCluster(this.leader()?.uid)) &&
      context.state.yieldsTo.length === 0
    ) {
      context.state.yieldsTo = addresses
      context.state.yieldsBy = context.self
      prepareShutdown(context)
    }
  }

  /** Ends this incarnation. The next one joins through `addresses`. */
  private endAndRejoinAt(addresses: readonly Address[]): void {
    const there = addresses.map(formatAddress).join(', ')
    // The other members wait for this node's acknowledgement.
    this.links.flushNow()
    this.context.end('yielded', `this cluster has yielded to the one at ${there}`, { seeds: addresses })
  }
}

function newContact(peer: UniqueAddress, card: ClusterCard, nowMs: number): Contact {
  return { peer, card, sinceMs: nowMs, heardMs: nowMs, cardSentMs: Number.NEGATIVE_INFINITY }
}

function isSameList(a: readonly OtherCluster[], b: readonly OtherCluster[]): boolean {
  if (a.length === 0 && b.length === 0) return true
  const key = (otherClusters: readonly OtherCluster[]) =>
    otherClusters.map(({ uid, outcome, lineage }) => `${uid} ${outcome} ${lineage?.peak}`).join()
  return key(a) === key(b)
}

/** Raises the lineage's peak size; the leader calls this on convergence. */
export function notePeak({ state, self }: Context, committedCount: number): void {
  const { lineage } = state
  if (state.yieldsTo.length > 0) return
  if (committedCount > (lineage?.peak ?? 0))
    state.lineage = { generation: 0, founder: self, ...lineage, peak: committedCount }
}

// Predicts from two cluster cards whether one cluster would refuse the members of the other. A cluster that
// yielded to it would end instead of merging (F5 in `docs/internals/rules.md`).

/** The members that a joiner cannot replace. All releases must compute the same hashes. */
function memberKeys(context: Context): readonly MemberKey[] {
  return context
    .currentMembers()
    .filter(({ uid, status }) => status !== 'down' && !context.isUnreachable(uid))
    .map(keyOf)
}

function keyOf({ nodeId, address }: UniqueAddress): MemberKey {
  const hash = (text: string) => digestOf([text]).low
  return { nodeId: hash(nodeId), address: hash(formatAddress(address)) }
}

/** Safety (F5): if most voters that have `moved` here still run in the other cluster, these disks are copies. */
function refusalOfCopy(moved: readonly UniqueAddress[], { members }: ClusterCard): string | undefined {
  const addresses = new Map(members?.map(({ nodeId, address }) => [nodeId, address]))
  const running = moved.map(keyOf).filter(({ nodeId, address }) => addresses.get(nodeId) === address)
  if (running.length * 2 <= moved.length) return undefined
  return `this cluster runs on copies of ${running.length} of its members' folders: give each deployment its own name or secret, or stop one of the two`
}

/**
 * Why `target` would refuse most members of `yielding`, if it would. Safety: a sole member or a minority may be
 * duplicates, which must not keep two clusters of one deployment apart.
 */
function refusalOf({ members: joiners = [] }: ClusterCard, target: ClusterCard): string | undefined {
  if (joiners.length < 2) return undefined
  if (target.isShuttingDown === true) return 'the higher-ranking cluster is shutting down, and admits no node'
  const addresses = new Map(target.members?.map(({ nodeId, address }) => [nodeId, address]))
  // A member at the joiner's own address is its predecessor.
  const taken = joiners.filter(({ nodeId, address }) => (addresses.get(nodeId) ?? address) !== address)
  if (taken.length * 2 <= joiners.length) return undefined
  return `${taken.length} nodeIds are in use in both clusters, so a merge would end those members: give each deployment its own name or secret, or stop one of the two`
}

/** Gossip about a real joiner arrives within this time. Cards are repeated every 5 s. */
const SEPARATE_AFTER_MS = 9000

/** The younger leader waits for one more card, so that the two do not both raise their generation. */
const YOUNGER_WAITS_MS = 5000

/** The side that raises its generation first survives, so the smaller side waits for the larger one. */
const SMALLER_WAITS_MS = 15_000

/**
 * Separates two clusters with the same lineage, as after a partition under a lease that records no removals.
 * Each would forever treat the other's members as its own joiners. A healthy leader that keeps hearing such a
 * peer raises its generation, so that one cluster yields. Founder and peak stay the same.
 *
 * A lineage is a cluster's founder, generation and peak size (`state/lineage.ts`). Peers send theirs in a
 * *card*, which `ClusterMerge` passes here if it names this cluster but comes from a non-member.
 */
class SameLineage {
  /** By unknown peer: since when it has been heard while this node could decide, and its leader's address. */
  private readonly unknownPeers = new Map<Uid, { sinceMs: number | undefined; leader: Address | undefined }>()

  constructor(private readonly context: Context) {}

  /** A non-member has sent this lineage. `mayDecide`: this node is the undisputed leader. */
  receiveCard(peer: Uid, leader: Address | undefined, mayDecide: boolean): void {
    const { context } = this
    const { lineage } = context.state
    const size = context.currentMembers().length
    const areAllUpAndReachable = context.verdicts.status.size === 0 && context.count('up') === size
    const sinceMs =
      mayDecide && areAllUpAndReachable ? (this.unknownPeers.get(peer)?.sinceMs ?? context.nowMs) : undefined
    this.unknownPeers.set(peer, { sinceMs, leader })
    if (sinceMs === undefined || lineage === undefined) return
    const staggerMs =
      (context.self > peer ? YOUNGER_WAITS_MS : 0) + (2 * size > lineage.peak ? 0 : SMALLER_WAITS_MS)
    if (context.nowMs < sinceMs + SEPARATE_AFTER_MS + staggerMs) return
    context.state.lineage = { ...lineage, generation: lineage.generation + 1 }
    // Gossip carries the lineage only together with another change.
    context.state.putPresence(context.state.ownPresence)
    for (const known of this.unknownPeers.values()) known.sinceMs = undefined
  }

  /** The leaders of those peers, which need this cluster's card. */
  leaders(): readonly Address[] {
    const { context, unknownPeers } = this
    if (unknownPeers.size === 0) return []
    for (const uid of unknownPeers.keys()) if (context.state.members.has(uid)) unknownPeers.delete(uid)
    const named = [...unknownPeers.values()].flatMap(({ leader }) => leader ?? [])
    return named.filter((at) => !context.currentMembers().some(({ address }) => sameAddress(address, at)))
  }

  forget(peer: Uid): void {
    this.unknownPeers.delete(peer)
  }
}
