/**
 * Disseminates the replicated state over control links. A link carries gossip while either end follows the
 * other (`gossip-peers.ts`). There are three mechanisms:
 * - Initial sync: the ends exchange version vectors, and each sends what the other lacks.
 * - Push: the link then holds a cursor into the change log, and newer changes are pushed in batches.
 * - Anti-entropy: digests reveal what pushes have missed (`anti-entropy.ts`).
 */
import type { Uid, UniqueAddress } from '../../base/address.js'
import { type Context, earliest, type ReadonlyContext } from '../context/context.js'
import { deltaOf, EMPTY_DELTA } from '../model/entry-factories.js'
import type { AnswerBitmaps, Message } from '../model/messages.js'
import type { Delta } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { ROUND_TRIP_HOPS } from '../reachability/timing.js'
import { deltaFor, deltaSince, wholeState, withoutCarriedStamps } from '../state/deltas.js'
import { AggregationWindow } from './aggregation-window.js'
import { AntiEntropy, type DigestMessage } from './anti-entropy.js'
import { CommittedSummary } from './committed-summary.js'
import { GossipPeers } from './gossip-peers.js'
import { Link } from './link.js'
import { MEMBERSHIP_CHECK_MS, MEMBERSHIP_CHECK_MS_MAX, TREE_HOPS } from './timing.js'

/** The number of peers to which a terminating node sends the full state, which is O(members) in size. */
const FULL_STATE_PEERS_MAX = 3

type VectorMessage = Extract<Message, { type: 'vector' }>

export class GossipLinks {
  readonly gossipPeers: GossipPeers
  private readonly links = new Map<Uid, Link>()
  /** The links that carried gossip at the last `flush`. */
  private active: readonly Link[] = []
  private readonly summary: CommittedSummary
  private readonly window: AggregationWindow
  private readonly antiEntropy: AntiEntropy
  private followed: ReadonlySet<Uid> = new Set()
  private lastPushMs = Number.NEGATIVE_INFINITY
  /** The end of the change log at the last push. */
  private pushedEnd = 0
  /** A link's own state has changed since the last `flush`. */
  private isDirty = false
  private seenVersion = -1
  /** Incremented when a link opens or closes. */
  version = 0
  private readonly membershipCheck: MembershipCheck

  /** `isResponsive` says whether this node watches the peer and finds it healthy. */
  constructor(
    private readonly context: Context,
    offerAdmission: (to: Uid) => void,
    isResponsive: (uid: Uid) => boolean = () => true,
  ) {
    this.gossipPeers = new GossipPeers(context, isResponsive)
    this.summary = new CommittedSummary(context.state)
    this.window = new AggregationWindow(context)
    this.membershipCheck = new MembershipCheck(context)
    this.antiEntropy = new AntiEntropy(context, this.links, {
      exchangeVectors: (link) => this.sendVector(link, true),
      offerAdmission,
      idle: () => this.truncateLog(),
    })
  }

  /** Returns all linked peers, including non-members. */
  peers(): readonly UniqueAddress[] {
    return [...this.links.values()].map(({ peer }) => peer)
  }

  peer(uid: Uid): UniqueAddress | undefined {
    return this.links.get(uid)?.peer
  }

  /** Chooses a peer for epoch acks, and pushes to it, because it ignores the acks of an unknown epoch. */
  towardsRoot(avoided: ReadonlySet<Uid>): Uid | undefined {
    const { parent, isParentSyncing } = this.gossipPeers
    const synced = this.active.filter(
      (link) => !link.isUnsynced && this.context.state.currentMember(link.uid) !== undefined,
    )
    const others = isParentSyncing ? [] : synced.filter(({ uid }) => !avoided.has(uid))
    const link =
      synced.find(({ uid }) => uid === parent) ?? others.find(({ follows }) => follows) ?? others[0]
    if (link !== undefined) this.push(link)
    return link?.uid
  }

  /** Returns the peers that follow this node, and that it does not follow. */
  children(): readonly Uid[] {
    return this.active.filter(({ follows }) => !follows).map(({ uid }) => uid)
  }

  follows(uid: Uid): boolean {
    return this.followed.has(uid)
  }

  up(peer: UniqueAddress, session: number): void {
    this.version++
    this.isDirty = true
    this.links.set(peer.uid, new Link(peer, session))
    // Safety: pushes may have been lost with a replaced socket, so its cursor must not be used again.
    this.active = this.active.filter((link) => link.uid !== peer.uid)
  }

  down(uid: Uid, session: number): void {
    if (this.links.get(uid)?.session !== session) return
    this.version++
    this.links.delete(uid)
    this.active = this.active.filter((link) => link.uid !== uid)
  }

  /** Handles a peer's `follow` or `unfollow`. */
  receiveFollow(from: Uid, follows: boolean): void {
    const link = this.links.get(from)
    if (link === undefined) return
    this.isDirty = true
    link.followed = follows
    this.dropCursorIfIdle(link)
  }

  /**
   * Handles a message that the transport rejected. The peer may now have a gap, so pushes stop until vectors
   * are exchanged at the next digest interval. An immediate retry could loop without time passing.
   */
  sendFailed(uid: Uid): void {
    const link = this.links.get(uid)
    if (link !== undefined) link.cursor = undefined
    this.antiEntropy.hurry()
  }

  /**
   * Returns the delta of a gossip message with its committed summary expanded. If that fails, requests a
   * resync and returns undefined. Later pushes depend on the skipped one, so they are ignored until the
   * answer arrives.
   */
  expandGossip(
    from: Uid,
    { delta, answers = false }: Extract<Message, { type: 'gossip' }>,
  ): Delta | undefined {
    const link = this.links.get(from)
    if (link?.needsResync === true && !answers) return undefined
    const whole = this.summary.expand(from, delta)
    if (link === undefined) return whole
    if (from === this.gossipPeers.parent) this.window.parentPushed()
    link.needsResync = whole === undefined
    if (whole !== undefined) return whole
    this.sendVector(link, false)
    this.antiEntropy.hurry()
    return undefined
  }

  /** Merges roll call answers. Call it after the delta that they came with, because they vouch for its content. */
  receiveAnswers(from: Uid, received: AnswerBitmaps): void {
    const { answers } = this.context.state
    const link = this.links.get(from)
    const hadAll = link?.knownAnswers === answers.bitmaps()
    const hasAll = answers.merge(received) || hadAll
    if (link !== undefined && hasAll) link.knownAnswers = answers.bitmaps()
  }

  /**
   * Sends the peer what its version vector lacks, and starts the link's cursor. `insists` means that the peer
   * could not expand a summary: it needs the explicit list, and an answer even if that is empty.
   */
  receiveVector(from: Uid, { vector, floor, reply, insists = false }: VectorMessage): void {
    const link = this.links.get(from)
    if (link === undefined) return
    // A member that left gracefully passes this check, so it can still learn of its removal after a pause.
    if (!this.mayGossipWith(from) || !this.context.isMember) {
      if (!link.vectorOwed) link.owedSinceMs = this.context.nowMs
      link.vectorOwed = true
      this.antiEntropy.hurry()
      return
    }
    const known = new Map(vector)
    // A valid vector always includes its sender.
    if (!known.has(from)) return this.context.drop(from, 'malformed')
    this.context.state.removePrunedByPeer(known, floor)
    const lacked = deltaFor(this.context.state, known, floor)
    const whole = this.context.isLarge ? withoutCarriedStamps(lacked) : lacked
    const delta = insists ? whole : this.summary.shorten(whole)
    // A vector says nothing about roll call answers.
    const rollCalls = this.context.state.answers.bitmaps()
    link.knownAnswers = rollCalls
    if (insists || !isEmpty(delta) || rollCalls !== undefined)
      this.context.send(from, { type: 'gossip', delta, answers: true, ...(rollCalls && { rollCalls }) })
    link.cursor = this.context.state.log.end
    this.isDirty = true
    if (reply || (link.carriesGossip && !link.vectorSent)) this.sendVector(link, false)
    this.dropCursorIfIdle(link)
  }

  receiveDigest(from: Uid, message: DigestMessage): void {
    const link = this.links.get(from)
    // Do not sync with a non-member: its gossip would be dropped here, while it assumed delivery.
    if (link === undefined || this.context.state.currentMember(from) === undefined) return
    if (message.asks === undefined) this.antiEntropy.receive(link, message)
    else this.answerMembershipCheck(link, message.asks)
  }

  /**
   * Starts a membership check among current and future neighbours, or stops it if `question` is undefined.
   */
  checkMembership(question: number | undefined): void {
    this.isDirty = true
    this.membershipCheck.begin(question)
  }

  /**
   * Confirms the peer's membership, after sending it everything known here. A downed peer gets only the push,
   * from which it learns its status.
   */
  private answerMembershipCheck(link: Link, asks: number): void {
    const { state } = this.context
    if (link.cursor === undefined) return this.sendVector(link, true)
    this.push(link)
    if (state.currentMember(link.uid)?.status === 'down') return
    this.context.send(link.uid, { ...this.context.digestMessage(), answers: asks })
  }

  /** Starts the initial sync on links that now carry gossip, and pushes changes on the others when due. */
  flush(): void {
    const { context, gossipPeers, membershipCheck, window } = this
    const { state, nowMs } = context
    if (!context.isMember) return
    this.antiEntropy.tick()
    membershipCheck.tick()
    const followed = gossipPeers.choose(this.links, this.version, membershipCheck.isOverdue)
    const isDirty = this.isDirty || followed !== this.followed || state.membersVersion !== this.seenVersion
    const isPushDue = nowMs >= (this.pushDueMs() ?? Number.POSITIVE_INFINITY)
    const hasNothingToForward = this.hasNothingToForward()
    const isDue = isPushDue || hasNothingToForward
    if (!isDue && !isDirty && !membershipCheck.isOpen) return
    this.isDirty = false
    this.followed = followed
    this.seenVersion = state.membersVersion
    const isWithheld =
      isDue &&
      window.withholds(
        gossipPeers.parent !== undefined,
        this.active.some(({ follows }) => !follows),
      )
    for (const link of isDirty ? this.links.values() : this.active) {
      const follows = followed.has(link.uid)
      this.flushLink(link, follows, isDue && (!isWithheld || follows))
    }
    if (isDirty) this.active = [...this.links.values()].filter((link) => link.carriesGossip)
    if (!isDue) return
    if (!hasNothingToForward) this.lastPushMs = nowMs
    this.pushedEnd = state.log.end
  }

  /** Whether this node is a leaf whose pending updates all came from its parent. It then needs no timer. */
  private hasNothingToForward(): boolean {
    const { log, answers } = this.context.state
    const link = this.active[0]
    if (log.end === this.pushedEnd || this.active.length > 1 || link?.cursor === undefined) return false
    if (link.uid !== this.gossipPeers.parent || link.knownAnswers !== answers.bitmaps()) return false
    return log.isKnownBy(link.uid, link.cursor)
  }

  /** Updates the subscription on one link, syncs or pushes, and sends an open membership check. */
  private flushLink(link: Link, follows: boolean, isDue: boolean): void {
    // The transport closes this link too, but a blocked event loop may see that only after the tombstone is
    // pruned.
    if (this.context.state.members.get(link.uid)?.cause === 'downed') return this.down(link.uid, link.session)
    this.setFollowing(link, follows)
    if (!link.carriesGossip || !this.mayGossipWith(link.uid)) return
    if (!link.vectorSent) this.sendVector(link, link.vectorOwed || link.hasUnfollowed)
    else if (isDue) this.push(link)
    const { question } = this.membershipCheck
    if (question !== undefined && this.membershipCheck.mayAsk(link.uid))
      this.context.send(link.uid, { ...this.context.digestMessage(), asks: question })
  }

  /** Returns when the next push is due on all links, or undefined if nothing has changed. */
  private pushDueMs(): number | undefined {
    const { settings, state } = this.context
    if (state.log.end === this.pushedEnd) return this.window.endMs
    const paceMs = state.log.urgentEnd > this.pushedEnd ? PACE.pushMs : PACE.answerMs
    const intervalMs = state.members.size * paceMs
    return (
      this.lastPushMs + settings.pushIntervalMinMs + intervalMs + this.context.suspicionsDelayMs() / TREE_HOPS
    )
  }

  /**
   * Pushes pending changes immediately, before this node terminates. If no link is synced yet, as just after
   * joining, it sends the full state to a few peers, which pass it on.
   */
  flushNow(): void {
    const links = [...this.links.values()].filter((link) => this.mayGossipWith(link.uid))
    const known = links.filter((link) => link.cursor !== undefined)
    for (const link of known) this.push(link, true)
    const others = known.length === 0 ? links : this.extraExitRecipients(links)
    if (others.length === 0) return
    const delta = wholeState(this.context.state)
    for (const { uid } of others.slice(0, FULL_STATE_PEERS_MAX))
      this.context.send(uid, { type: 'gossip', delta })
  }

  /**
   * Returns further peers for the exit confirmation of a downed node. In a tree its only peer may be ending
   * too, and the survivors may need the confirmation for their quorum.
   */
  private extraExitRecipients(links: readonly Link[]): readonly Link[] {
    const { context } = this
    if (!context.isLarge || context.selfEntry?.status !== 'down') return []
    const staying = links.filter(
      ({ uid }) => context.state.currentMember(uid)?.status === 'up' && !context.isUnreachable(uid),
    )
    // An operator downs members one by one, so a peer that is still up may be the next.
    const isCovered =
      context.selfEntry.downReason !== 'operator' && staying.some(({ cursor }) => cursor !== undefined)
    return isCovered ? [] : staying.filter(({ cursor }) => cursor === undefined)
  }

  nextDeadline(): number | undefined {
    if (!this.context.isMember) return undefined
    const checkMs = this.membershipCheck.nextDeadline()
    return earliest(
      this.pushDueMs(),
      this.gossipPeers.nextDeadline(),
      this.antiEntropy.nextDeadline(),
      checkMs,
    )
  }

  private setFollowing(link: Link, follows: boolean): void {
    if (follows === link.follows) return
    // In a tree, this link may be the peer's only path to the pending updates.
    if (!follows && this.context.isLarge && this.mayGossipWith(link.uid)) {
      this.push(link)
      link.hasUnfollowed = true
    }
    link.follows = follows
    this.context.send(link.uid, { type: follows ? 'follow' : 'unfollow' })
    this.dropCursorIfIdle(link)
  }

  /** Drops the cursor if neither end follows the other. A later `follow` starts a new initial sync. */
  private dropCursorIfIdle(link: Link): void {
    if (link.carriesGossip) return
    link.cursor = undefined
    link.vectorSent = false
  }

  /**
   * Whether to gossip with the peer: a current member, or one that left and may be waiting to see its
   * removal.
   */
  private mayGossipWith(uid: Uid): boolean {
    const entry = this.context.state.members.get(uid)
    return entry !== undefined && entry.cause !== 'downed'
  }

  private sendVector(link: Link, reply: boolean): void {
    link.vectorSent = link.carriesGossip
    link.vectorMs = this.context.nowMs
    link.vectorOwed = false
    link.hasUnfollowed = false
    const { state } = this.context
    this.context.send(link.uid, {
      type: 'vector',
      vector: state.compactVector(),
      floor: state.floor,
      reply,
      ...(link.needsResync && { insists: true }),
    })
  }

  /** `isLast` disables the committed summary, because this node will not be there to answer a resync. */
  private push(link: Link, isLast = false): void {
    const { state } = this.context
    if (link.cursor === undefined || link.cursor >= state.log.end) return
    const bitmaps = state.answers.bitmaps()
    const rollCalls = bitmaps === link.knownAnswers ? undefined : bitmaps
    const changes = deltaSince(state, link.cursor, link.uid) ?? (rollCalls && EMPTY_DELTA)
    link.knownAnswers = bitmaps
    link.cursor = state.log.end
    if (changes === undefined) return
    // Send the cluster identity only when it changes: it would be a large part of a typical push.
    const identity = state.clusterIdentity()
    const short = isLast ? changes : this.summary.shorten(changes)
    const delta = link.sentIdentity === identity ? short : deltaOf(short, short, identity)
    link.sentIdentity = identity
    this.context.send(link.uid, rollCalls ? { type: 'gossip', delta, rollCalls } : { type: 'gossip', delta })
  }

  /** Frees the part of the change log that the published view and all links have consumed. */
  private truncateLog(): void {
    const { state } = this.context
    let consumed = Math.min(state.viewedEnd, this.pushedEnd)
    for (const { cursor } of this.links.values())
      if (cursor !== undefined && cursor < consumed) consumed = cursor
    state.log.truncate(consumed)
  }
}

/** Ignores the cluster identity, which is only ever piggybacked on other content. */
function isEmpty({ members, rows, presences, metadata, broadcasts, vector }: Delta): boolean {
  return [members, rows, presences, metadata, broadcasts, vector].every((list) => list.length === 0)
}

/** The number of neighbours asked per round. */
const ASKED_PER_ROUND = 2

/**
 * Paces a fenced node's question "am I still a member?" to its neighbours; `GossipLinks` sends it. Only a few
 * are asked at a time, because one answer suffices and on an overloaded host all nodes ask at once.
 *
 * A node is fenced while it may have been removed without knowing it (`fencing/self-fence.ts`).
 */
export class MembershipCheck {
  /** The number of the open question. An answer repeats it. */
  question: number | undefined
  /** No answer has come, although even lagging peers have had time for one. */
  isOverdue = false
  private sinceMs = 0
  private readonly asked = new Set<Uid>()
  private asksLeftInRound = 0
  private nextRoundMs = 0
  private waitMs = MEMBERSHIP_CHECK_MS

  constructor(private readonly context: ReadonlyContext) {}

  get isOpen(): boolean {
    return this.question !== undefined
  }

  begin(question: number | undefined): void {
    if (!this.isOpen) this.sinceMs = this.context.nowMs
    this.question = question
    this.isOverdue &&= question !== undefined
    this.waitMs = Math.max(MEMBERSHIP_CHECK_MS, this.context.state.members.size * PACE.membershipCheckMs)
    this.asked.clear()
    this.startRound()
  }

  /** Starts the next round if it is due. Call it before `mayAsk`. */
  tick(): void {
    if (!this.isOpen || this.context.nowMs < this.nextRoundMs) return
    this.isOverdue ||= this.context.nowMs >= this.sinceMs + this.context.worstLagMs * ROUND_TRIP_HOPS
    // All neighbours were asked. An answer may have been lost, so back off and start over.
    if (this.asksLeftInRound > 0) {
      this.waitMs = Math.min(MEMBERSHIP_CHECK_MS_MAX, 2 * this.waitMs)
      this.asked.clear()
    }
    this.startRound()
  }

  /** Whether to ask this neighbour now. If so, records it as asked. */
  mayAsk(uid: Uid): boolean {
    if (this.asksLeftInRound === 0 || this.asked.has(uid)) return false
    this.asksLeftInRound--
    this.asked.add(uid)
    return true
  }

  nextDeadline(): number | undefined {
    return this.isOpen ? this.nextRoundMs : undefined
  }

  private startRound(): void {
    this.asksLeftInRound = ASKED_PER_ROUND
    this.nextRoundMs = this.context.nowMs + this.waitMs
  }
}
