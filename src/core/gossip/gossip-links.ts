/**
 * Disseminates the replicated state over control links. A link carries gossip while either end follows the
 * other (`gossip-peers.ts`). There are three mechanisms:
 * - Initial sync: the ends exchange version vectors, and each sends what the other lacks.
 * - Push: the link then holds a cursor into the change log, and newer changes are pushed in batches.
 * - Anti-entropy: a node periodically sends its digest to a random linked member. A mismatch starts a new
 *   vector exchange.
 */

import { type Context, earliest } from '../context/context.js'
import { MembershipCheck, type Question } from '../fencing/membership-check.js'
import { NO_UID, type Uid, type UniqueAddress } from '../model/address.js'
import { deltaOf, hasOnlyRows } from '../model/entry-factories.js'
import type { Delta, Message } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import type { ClusterIdentity } from '../state/replicated-state.js'
import { CommittedSummary } from './committed-summary.js'
import { GossipPeers, type RingPositions, ringPositionsOf } from './gossip-peers.js'
import { RedundantSuspicions } from './redundant-suspicions.js'
import { IDLE_DIGEST_INTERVALS, UNKNOWN_PEER_TIMEOUT_MS } from './timing.js'

interface Link {
  readonly uid: Uid
  readonly peer: UniqueAddress
  readonly session: number
  readonly positions: RingPositions
  /** This node has subscribed to the peer's updates. */
  follows: boolean
  /** The peer has subscribed to this node's updates. */
  followed: boolean
  /** The peer has everything before this position of the change log. Undefined until its vector arrives. */
  cursor: number | undefined
  /** The cluster identity last sent on this link. */
  sentIdentity: ClusterIdentity | undefined
  vectorSent: boolean
  /** When this node last sent its vector. */
  vectorMs: number
  /** The peer sent its vector before this node knew it as a member, and still needs a reply. */
  vectorOwed: boolean
  /** When `vectorOwed` was set. */
  owedSinceMs: number
  /** A summary from the peer could not be expanded. Its gossip is ignored until it answers our vector. */
  needsResync: boolean
}

/** How many digest comparisons in a row may be skipped because the state is changing. */
const COMPARISONS_SKIPPED_MAX = 10

/** The number of peers to which a terminating node sends the full state, which is O(members) in size. */
const FULL_STATE_PEERS_MAX = 3

/**
 * Up to this many rows entries, resending some to a neighbour is cheaper than encoding a separate message.
 */
const SHARED_ROWS_MAX = 64

type VectorMessage = Extract<Message, { type: 'vector' }>
type DigestMessage = Extract<Message, { type: 'digest' }>

export class GossipLinks {
  private readonly context: Context
  private readonly links = new Map<Uid, Link>()
  private readonly gossipPeers: GossipPeers
  private readonly summary: CommittedSummary
  private readonly redundant: RedundantSuspicions
  private followed: ReadonlySet<Uid> = new Set()
  private nextDigestMs: number | undefined
  private lastPushMs = Number.NEGATIVE_INFINITY
  /** The end of the change log at the last push. */
  private pushedEnd = 0
  /** A link's own state has changed since the last `flush`. */
  private isDirty = false
  private seenVersion = -1
  /** Incremented when a link opens or closes. */
  version = 0
  private readonly membershipCheck: MembershipCheck
  /** The end of the change log when a digest comparison was last due. */
  private comparedEnd = 0
  private comparisonsSkipped = 0
  /** The number of consecutive digest intervals without a change. */
  private idleIntervals = 0
  /** When a digest mismatch last started a vector exchange. */
  private comparedMs = Number.NEGATIVE_INFINITY

  constructor(
    context: Context,
    private readonly offerAdmission: (to: Uid) => void,
  ) {
    this.context = context
    this.gossipPeers = new GossipPeers(context)
    this.summary = new CommittedSummary(context.state)
    this.redundant = new RedundantSuspicions(context)
    this.membershipCheck = new MembershipCheck(context)
  }

  /** Returns all linked peers, including non-members. */
  peers(): readonly UniqueAddress[] {
    return [...this.links.values()].map(({ peer }) => peer)
  }

  peer(uid: Uid): UniqueAddress | undefined {
    return this.links.get(uid)?.peer
  }

  /** Returns the linked peers that are current members. */
  neighbours(): readonly Uid[] {
    return [...this.links.keys()].filter((uid) => this.context.state.living(uid) !== undefined)
  }

  up(peer: UniqueAddress, session: number): void {
    this.version++
    this.isDirty = true
    this.links.set(peer.uid, {
      uid: peer.uid,
      peer,
      session,
      positions: ringPositionsOf(peer.uid),
      follows: false,
      followed: false,
      cursor: undefined,
      sentIdentity: undefined,
      vectorSent: false,
      vectorMs: Number.NEGATIVE_INFINITY,
      vectorOwed: false,
      owedSinceMs: 0,
      needsResync: false,
    })
  }

  down(uid: Uid, session: number): void {
    if (this.links.get(uid)?.session !== session) return
    this.version++
    this.links.delete(uid)
  }

  /** Handles a peer's `follow` or `unfollow`. */
  receiveFollow(from: Uid, follows: boolean): void {
    const link = this.links.get(from)
    if (link === undefined) return
    this.isDirty = true
    link.followed = follows
    this.closeIfIdle(link)
  }

  /**
   * Handles a message that the transport rejected. The peer may now have a gap, so pushes stop until vectors
   * are exchanged at the next digest interval. An immediate retry could loop without time passing.
   */
  sendFailed(uid: Uid): void {
    const link = this.links.get(uid)
    if (link !== undefined) link.cursor = undefined
    this.wake()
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
    link.needsResync = whole === undefined
    if (link.needsResync) this.sendVector(link, false)
    return whole
  }

  receiveVector(from: Uid, { vector, floor, reply, insists = false }: VectorMessage): void {
    const link = this.links.get(from)
    if (link === undefined) return
    // A member that left gracefully passes this check, so it can still learn of its removal after a pause.
    if (!this.mayGossipWith(from) || !this.context.isMember) {
      if (!link.vectorOwed) link.owedSinceMs = this.context.nowMs
      link.vectorOwed = true
      this.wake()
      return
    }
    const known = new Map(vector)
    // A valid vector always includes its sender.
    if (!known.has(from)) return this.context.drop(from, 'malformed')
    this.context.state.removePrunedByPeer(known, floor)
    const whole = this.context.state.deltaFor(known, floor)
    const delta = insists ? whole : this.summary.shorten(whole)
    if (insists || !isEmpty(delta)) this.context.send(from, { type: 'gossip', delta, answers: true })
    link.cursor = this.context.state.log.end
    this.isDirty = true
    if (reply || (carriesGossip(link) && !link.vectorSent)) this.sendVector(link, false)
    this.closeIfIdle(link)
  }

  receiveDigest(from: Uid, { high, low, asks }: DigestMessage): void {
    const link = this.links.get(from)
    const { digest } = this.context.state
    // Do not sync with a non-member: its gossip would be dropped here, while it assumed delivery.
    if (link === undefined || this.context.state.living(from) === undefined) return
    if (asks !== undefined) return this.answer(link, asks)
    if (digest.high === high && digest.low === low) return
    // Rate-limit the exchanges. After a partition heals, many digests differ and one exchange fixes most of
    // them.
    const { nowMs } = this.context
    if (nowMs < this.comparedMs + this.context.scaledDelayMs(PACE.vectorMs)) return
    this.comparedMs = nowMs
    this.sendVector(link, true)
  }

  /**
   * Starts a membership check among current and future neighbours, or stops it if `question` is undefined.
   */
  checkMembership(question: Question | undefined): void {
    this.isDirty = true
    this.membershipCheck.begin(question)
  }

  /**
   * Confirms the peer's membership, after sending it everything known here. A downed peer gets only the push,
   * from which it learns its status.
   */
  private answer(link: Link, asks: number): void {
    const { state } = this.context
    if (link.cursor === undefined) return this.sendVector(link, true)
    this.push(link)
    if (state.living(link.uid)?.status === 'down') return
    this.context.send(link.uid, { ...this.ownDigest(), answers: asks })
  }

  private ownDigest(): DigestMessage {
    const { high, low } = this.context.state.digest
    return { type: 'digest', high, low }
  }

  /** Starts the initial sync on links that now carry gossip, and pushes changes on the others when due. */
  flush(): void {
    const { state, nowMs } = this.context
    if (!this.context.isMember) return
    this.compareDigests()
    const followed = this.gossipPeers.choose(this.links, this.version)
    const isDue = nowMs >= (this.pushDueMs() ?? Number.POSITIVE_INFINITY)
    const isDirty = this.isDirty || followed !== this.followed || state.membersVersion !== this.seenVersion
    // Fast path: nothing to send.
    if (!isDue && !isDirty && !this.membershipCheck.isOpen) return
    this.isDirty = false
    this.membershipCheck.tick()
    this.followed = followed
    this.seenVersion = state.membersVersion
    if (isDue) this.pushSharedRows()
    for (const link of this.links.values()) this.serve(link, followed.has(link.uid), isDue)
    if (!isDue) return
    this.lastPushMs = nowMs
    this.pushedEnd = state.log.end
    this.redundant.pushed()
  }

  /**
   * Sends one shared message to all up-to-date neighbours if only a few rows changed. An optimisation for
   * large clusters: suspicions arrive from all directions, so each neighbour would otherwise need its own
   * encoding.
   */
  private pushSharedRows(): void {
    const { context, pushedEnd } = this
    const { state } = context
    if (state.rowCount === 0 || !context.isLarge || state.log.end > pushedEnd + SHARED_ROWS_MAX) return
    const delta = state.deltaSince(pushedEnd, NO_UID)
    if (delta === undefined || !hasOnlyRows(delta)) return
    const identity = state.clusterIdentity()
    const links = [...this.links.values()].filter(
      (link) => link.cursor === pushedEnd && this.mayGossipWith(link.uid),
    )
    const hasIdentity = links.every(({ sentIdentity }) => sentIdentity === identity)
    const message: Message = { type: 'gossip', delta: hasIdentity ? delta : deltaOf(delta, delta, identity) }
    for (const link of links) {
      link.cursor = state.log.end
      if (state.log.isKnownBy(link.uid, pushedEnd)) continue
      link.sentIdentity = identity
      context.send(link.uid, message)
    }
  }

  private serve(link: Link, follows: boolean, isDue: boolean): void {
    // The transport closes this link too, but a blocked event loop may see that only after the tombstone is
    // pruned.
    if (this.context.state.members.get(link.uid)?.cause === 'downed') return this.down(link.uid, link.session)
    this.follow(link, follows)
    if (!carriesGossip(link) || !this.mayGossipWith(link.uid)) return
    if (!link.vectorSent) this.sendVector(link, link.vectorOwed)
    else if (isDue) this.push(link)
    const { question } = this.membershipCheck
    if (question === undefined || (question.byVector && !this.isUpToDate(link))) return
    if (!this.membershipCheck.mayAsk(link.uid)) return
    if (question.byVector) this.sendVector(link, true)
    else this.context.send(link.uid, { ...this.ownDigest(), asks: question.number })
  }

  /** Returns when the next push is due on all links, or undefined if nothing has changed. */
  private pushDueMs(): number | undefined {
    const { settings, state } = this.context
    if (state.log.end === this.pushedEnd) return undefined
    if (this.redundant.hasOnlyRedundantChanges)
      return this.lastPushMs + state.members.size * PACE.redundantPushMs
    const paceMs = state.log.urgentEnd > this.pushedEnd ? PACE.pushMs : PACE.answerMs
    return (
      this.lastPushMs +
      settings.pushIntervalMinMs +
      state.members.size * paceMs +
      (this.context.isLarge ? state.rowCount * PACE.rowPushMs : 0)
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
    if (known.length > 0 || links.length === 0) return
    const delta = this.context.state.whole()
    for (const { uid } of links.slice(0, FULL_STATE_PEERS_MAX))
      this.context.send(uid, { type: 'gossip', delta })
  }

  nextDeadline(): number | undefined {
    if (!this.context.isMember) return undefined
    const checkMs = this.membershipCheck.nextDeadline()
    return earliest(this.pushDueMs(), this.gossipPeers.nextDeadline(), this.nextDigestMs, checkMs)
  }

  private follow(link: Link, follows: boolean): void {
    if (follows === link.follows) return
    link.follows = follows
    this.context.send(link.uid, { type: follows ? 'follow' : 'unfollow' })
    this.closeIfIdle(link)
  }

  /** Drops the cursor if neither end follows the other. A later `follow` starts a new initial sync. */
  private closeIfIdle(link: Link): void {
    if (carriesGossip(link)) return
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

  private isUpToDate({ cursor }: Link): boolean {
    return cursor !== undefined && cursor >= this.context.state.log.end
  }

  private sendVector(link: Link, reply: boolean): void {
    link.vectorSent = carriesGossip(link)
    link.vectorMs = this.context.nowMs
    link.vectorOwed = false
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
    const changes = state.deltaSince(link.cursor, link.uid)
    link.cursor = state.log.end
    if (changes === undefined) return
    // Send the cluster identity only when it changes: it would be a large part of a typical push.
    const identity = state.clusterIdentity()
    const short = isLast ? changes : this.summary.shorten(changes)
    const delta = link.sentIdentity === identity ? short : deltaOf(short, short, identity)
    link.sentIdentity = identity
    this.context.send(link.uid, { type: 'gossip', delta })
  }

  private compareDigests(): void {
    const { nowMs, settings, state } = this.context
    this.nextDigestMs ??= nowMs + settings.digestIntervalMs * (0.5 + settings.random())
    if (this.isDirty || state.log.end !== this.comparedEnd) this.wake()
    if (nowMs < this.nextDigestMs) return
    this.inviteUnknownPeers()
    const ready = [...this.links.values()].filter((link) => state.living(link.uid) !== undefined)
    const unanswered = (link: Link): boolean =>
      link.needsResync || (carriesGossip(link) && link.cursor === undefined)
    const timeoutMs = this.context.scaledDelayMs(PACE.vectorMs)
    for (const link of ready)
      if (unanswered(link) && nowMs >= link.vectorMs + timeoutMs) this.sendVector(link, true)
    const link = ready[Math.floor(settings.random() * ready.length)]
    if (link !== undefined && !unanswered(link) && this.isQuiet())
      this.context.send(link.uid, this.ownDigest())
    const isOwed = ready.some(unanswered) || [...this.links.values()].some(({ vectorOwed }) => vectorOwed)
    this.idleIntervals = isOwed ? 0 : this.idleIntervals + 1
    const isIdle = this.context.isLarge && this.idleIntervals > IDLE_DIGEST_INTERVALS
    this.nextDigestMs = nowMs + settings.digestIntervalMs * (isIdle ? IDLE_DIGEST_INTERVALS : 1)
  }

  /** Returns from the idle digest interval to the normal one. */
  private wake(): void {
    const { nowMs, settings } = this.context
    const wasIdle = this.idleIntervals > IDLE_DIGEST_INTERVALS
    this.idleIntervals = 0
    if (!wasIdle || this.nextDigestMs === undefined) return
    // Keep this node's phase. All members wake on the same update, and should not send digests in lockstep.
    while (this.nextDigestMs > nowMs + settings.digestIntervalMs)
      this.nextDigestMs -= settings.digestIntervalMs
  }

  /** Frees the part of the change log that the published view and all links have consumed. */
  private truncateLog(): void {
    const { state } = this.context
    let consumed = Math.min(state.viewedEnd, this.pushedEnd)
    for (const { cursor } of this.links.values())
      if (cursor !== undefined && cursor < consumed) consumed = cursor
    state.log.truncate(consumed)
  }

  /**
   * Whether to send a digest now. Updates in flight cause false mismatches, so this waits for an interval
   * without changes, but only a bounded number of times.
   */
  private isQuiet(): boolean {
    const { end } = this.context.state.log
    if (end === this.comparedEnd) this.truncateLog()
    const isQuiet = end === this.comparedEnd || ++this.comparisonsSkipped > COMPARISONS_SKIPPED_MAX
    this.comparedEnd = end
    if (isQuiet) this.comparisonsSkipped = 0
    return isQuiet
  }

  /**
   * Offers admission again to peers that act as members but remain unknown here. The member that admitted
   * them probably failed before it could gossip the admission.
   */
  private inviteUnknownPeers(): void {
    const { nowMs, state } = this.context
    for (const { peer, vectorOwed, owedSinceMs } of this.links.values()) {
      if (!vectorOwed || state.members.has(peer.uid) || nowMs < owedSinceMs + UNKNOWN_PEER_TIMEOUT_MS)
        continue
      this.offerAdmission(peer.uid)
    }
  }
}

function carriesGossip(link: Link): boolean {
  return link.follows || link.followed
}

/** Ignores the cluster identity, which is only ever piggybacked on other content. */
function isEmpty({ members, rows, presences, metadata, broadcasts, vector }: Delta): boolean {
  return [members, rows, presences, metadata, broadcasts, vector].every((list) => list.length === 0)
}
