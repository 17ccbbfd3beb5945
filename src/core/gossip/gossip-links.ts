/**
 * Disseminates the replicated state over control links. A link carries gossip while either end follows the
 * other (`gossip-peers.ts`). There are three mechanisms:
 * - Initial sync: the ends exchange version vectors, and each sends what the other lacks.
 * - Push: the link then holds a cursor into the change log, and newer changes are pushed in batches.
 * - Anti-entropy: a node periodically sends its digest to a random linked member. A mismatch starts a new
 *   vector exchange.
 */

import { type Env, earliest } from '../context/context.js'
import { Inquiry, type Question } from '../fencing/membership-check.js'
import { NO_UID, type Uid, type UniqueAddress } from '../model/address.js'
import { deltaOf, hasOnlyRows } from '../model/entry-factories.js'
import type { Delta, Message } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import type { Agreement } from '../state/replicated-state.js'
import { Shorthand } from './committed-summary.js'
import { Following, type Places, placesOf } from './gossip-peers.js'
import { Surplus } from './redundant-suspicions.js'

interface Link {
  readonly uid: Uid
  readonly peer: UniqueAddress
  readonly session: number
  readonly places: Places
  /** This node has subscribed to the peer's updates. */
  follows: boolean
  /** The peer has subscribed to this node's updates. */
  followed: boolean
  /** The peer has everything before this position of the change log. Undefined until its vector arrives. */
  cursor: number | undefined
  /** The cluster identity last sent on this link. */
  told: Agreement | undefined
  vectorSent: boolean
  /** When this node last sent its vector. */
  vectorMs: number
  /** The peer sent its vector before this node knew it as a member, and still needs a reply. */
  vectorOwed: boolean
  /** When `vectorOwed` was set. */
  owedSinceMs: number
  /** A summary from the peer could not be expanded. Its gossip is ignored until it answers our vector. */
  misses: boolean
}

/** How many digest comparisons in a row may be skipped because the state is changing. */
const COMPARISONS_SKIPPED_MAX = 10

/**
 * After this many idle digest intervals, a large cluster multiplies the interval by the same number. Digests
 * are all that wakes its event loops.
 */
const RESTING_INTERVALS = 5

/** The number of peers to which a terminating node sends the full state, which is O(members) in size. */
const TOLD_WHOLE_MAX = 3

/** How long a peer may claim membership while unknown here. Longer than an admission takes to spread. */
const STRANGER_AFTER_MS = 2000

/**
 * Up to this many rows entries, resending some to a neighbour is cheaper than encoding a separate message.
 */
const ALIKE_ROWS_MAX = 64

type VectorMessage = Extract<Message, { type: 'vector' }>
type DigestMessage = Extract<Message, { type: 'digest' }>

export class Links {
  private readonly env: Env
  private readonly links = new Map<Uid, Link>()
  private readonly following: Following
  private readonly shorthand: Shorthand
  private readonly surplus: Surplus
  private followed: ReadonlySet<Uid> = new Set()
  private nextDigestMs: number | undefined
  private lastPushMs = Number.NEGATIVE_INFINITY
  /** The end of the change log at the last push. */
  private pushedEnd = 0
  /** A link's own state has changed since the last `flush`. */
  private isTouched = false
  private seenVersion = -1
  /** Incremented when a link opens or closes. */
  version = 0
  private readonly inquiry: Inquiry
  /** The end of the change log when a digest comparison was last due. */
  private comparedEnd = 0
  private comparisonsSkipped = 0
  /** The number of consecutive digest intervals without a change. */
  private restingCount = 0
  /** When a digest mismatch last started a vector exchange. */
  private comparedMs = Number.NEGATIVE_INFINITY

  constructor(
    env: Env,
    private readonly greet: (to: Uid) => void,
  ) {
    this.env = env
    this.following = new Following(env)
    this.shorthand = new Shorthand(env.state)
    this.surplus = new Surplus(env)
    this.inquiry = new Inquiry(env)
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
    return [...this.links.keys()].filter((uid) => this.env.state.living(uid) !== undefined)
  }

  up(peer: UniqueAddress, session: number): void {
    this.version++
    this.isTouched = true
    this.links.set(peer.uid, {
      uid: peer.uid,
      peer,
      session,
      places: placesOf(peer.uid),
      follows: false,
      followed: false,
      cursor: undefined,
      told: undefined,
      vectorSent: false,
      vectorMs: Number.NEGATIVE_INFINITY,
      vectorOwed: false,
      owedSinceMs: 0,
      misses: false,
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
    this.isTouched = true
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
  understand(from: Uid, { delta, answers = false }: Extract<Message, { type: 'gossip' }>): Delta | undefined {
    const link = this.links.get(from)
    if (link?.misses === true && !answers) return undefined
    const whole = this.shorthand.expand(from, delta)
    if (link === undefined) return whole
    link.misses = whole === undefined
    if (link.misses) this.sendVector(link, false)
    return whole
  }

  receiveVector(from: Uid, { vector, floor, reply, insists = false }: VectorMessage): void {
    const link = this.links.get(from)
    if (link === undefined) return
    // A member that left gracefully passes this check, so it can still learn of its removal after a pause.
    if (!this.mayTalk(from) || !this.env.isMember) {
      if (!link.vectorOwed) link.owedSinceMs = this.env.nowMs
      link.vectorOwed = true
      this.wake()
      return
    }
    const known = new Map(vector)
    // A valid vector always includes its sender.
    if (!known.has(from)) return this.env.drop(from, 'malformed')
    this.env.state.buryForgotten(known, floor)
    const whole = this.env.state.deltaFor(known, floor)
    const delta = insists ? whole : this.shorthand.shorten(whole)
    if (insists || !isEmpty(delta)) this.env.send(from, { type: 'gossip', delta, answers: true })
    link.cursor = this.env.state.log.end
    this.isTouched = true
    if (reply || (carriesGossip(link) && !link.vectorSent)) this.sendVector(link, false)
    this.closeIfIdle(link)
  }

  receiveDigest(from: Uid, { high, low, asks }: DigestMessage): void {
    const link = this.links.get(from)
    const { digest } = this.env.state
    // Do not sync with a non-member: its gossip would be dropped here, while it assumed delivery.
    if (link === undefined || this.env.state.living(from) === undefined) return
    if (asks !== undefined) return this.answer(link, asks)
    if (digest.high === high && digest.low === low) return
    // Rate-limit the exchanges. After a partition heals, many digests differ and one exchange fixes most of
    // them.
    const { nowMs } = this.env
    if (nowMs < this.comparedMs + this.env.pauseMs(PACE.vectorMs)) return
    this.comparedMs = nowMs
    this.sendVector(link, true)
  }

  /**
   * Starts a membership check among current and future neighbours, or stops it if `question` is undefined.
   */
  inquire(question: Question | undefined): void {
    this.isTouched = true
    this.inquiry.begin(question)
  }

  /**
   * Confirms the peer's membership, after sending it everything known here. A downed peer gets only the push,
   * from which it learns its status.
   */
  private answer(link: Link, asks: number): void {
    const { state } = this.env
    if (link.cursor === undefined) return this.sendVector(link, true)
    this.push(link)
    if (state.living(link.uid)?.status === 'down') return
    this.env.send(link.uid, { ...this.ownDigest(), answers: asks })
  }

  private ownDigest(): DigestMessage {
    const { high, low } = this.env.state.digest
    return { type: 'digest', high, low }
  }

  /** Starts the initial sync on links that now carry gossip, and pushes changes on the others when due. */
  flush(): void {
    const { state, nowMs } = this.env
    if (!this.env.isMember) return
    this.compareDigests()
    const followed = this.following.choose(this.links, this.version)
    const isDue = nowMs >= (this.pushDueMs() ?? Number.POSITIVE_INFINITY)
    const isTouched =
      this.isTouched || followed !== this.followed || state.membersVersion !== this.seenVersion
    // Fast path: nothing to send.
    if (!isDue && !isTouched && !this.inquiry.isOpen) return
    this.isTouched = false
    this.inquiry.tick()
    this.followed = followed
    this.seenVersion = state.membersVersion
    if (isDue) this.pushRowsAlike()
    for (const link of this.links.values()) this.serve(link, followed.has(link.uid), isDue)
    if (!isDue) return
    this.lastPushMs = nowMs
    this.pushedEnd = state.log.end
    this.surplus.pushed()
  }

  /**
   * Sends one shared message to all up-to-date neighbours if only a few rows changed. An optimisation for
   * large clusters: suspicions arrive from all directions, so each neighbour would otherwise need its own
   * encoding.
   */
  private pushRowsAlike(): void {
    const { env, pushedEnd } = this
    const { state } = env
    if (state.rowCount === 0 || !env.isLarge || state.log.end > pushedEnd + ALIKE_ROWS_MAX) return
    const delta = state.deltaSince(pushedEnd, NO_UID)
    if (delta === undefined || !hasOnlyRows(delta)) return
    const agreement = state.agreement()
    const links = [...this.links.values()].filter(
      (link) => link.cursor === pushedEnd && this.mayTalk(link.uid),
    )
    const isTold = links.every(({ told }) => told === agreement)
    const message: Message = { type: 'gossip', delta: isTold ? delta : deltaOf(delta, delta, agreement) }
    for (const link of links) {
      link.cursor = state.log.end
      if (state.log.isKnownBy(link.uid, pushedEnd)) continue
      link.told = agreement
      env.send(link.uid, message)
    }
  }

  private serve(link: Link, follows: boolean, isDue: boolean): void {
    // The transport closes this link too, but a blocked event loop may see that only after the tombstone is
    // pruned.
    if (this.env.state.members.get(link.uid)?.cause === 'downed') return this.down(link.uid, link.session)
    this.follow(link, follows)
    if (!carriesGossip(link) || !this.mayTalk(link.uid)) return
    if (!link.vectorSent) this.sendVector(link, link.vectorOwed)
    else if (isDue) this.push(link)
    const { question } = this.inquiry
    if (question === undefined || (question.byVector && !this.isUpToDate(link))) return
    if (!this.inquiry.mayAsk(link.uid)) return
    if (question.byVector) this.sendVector(link, true)
    else this.env.send(link.uid, { ...this.ownDigest(), asks: question.number })
  }

  /** Returns when the next push is due on all links, or undefined if nothing has changed. */
  private pushDueMs(): number | undefined {
    const { settings, state } = this.env
    if (state.log.end === this.pushedEnd) return undefined
    if (this.surplus.isAllNews) return this.lastPushMs + state.members.size * PACE.surplusMs
    const paceMs = state.log.urgentEnd > this.pushedEnd ? PACE.pushMs : PACE.answerMs
    return (
      this.lastPushMs +
      settings.pushIntervalMinMs +
      state.members.size * paceMs +
      (this.env.isLarge ? state.rowCount * PACE.rowPushMs : 0)
    )
  }

  /**
   * Pushes pending changes immediately, before this node terminates. If no link is synced yet, as just after
   * joining, it sends the full state to a few peers, which pass it on.
   */
  flushNow(): void {
    const links = [...this.links.values()].filter((link) => this.mayTalk(link.uid))
    const known = links.filter((link) => link.cursor !== undefined)
    for (const link of known) this.push(link, true)
    if (known.length > 0 || links.length === 0) return
    const delta = this.env.state.whole()
    for (const { uid } of links.slice(0, TOLD_WHOLE_MAX)) this.env.send(uid, { type: 'gossip', delta })
  }

  nextDeadline(): number | undefined {
    if (!this.env.isMember) return undefined
    const inquiryMs = this.inquiry.nextDeadline()
    return earliest(this.pushDueMs(), this.following.nextDeadline(), this.nextDigestMs, inquiryMs)
  }

  private follow(link: Link, follows: boolean): void {
    if (follows === link.follows) return
    link.follows = follows
    this.env.send(link.uid, { type: follows ? 'follow' : 'unfollow' })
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
  private mayTalk(uid: Uid): boolean {
    const entry = this.env.state.members.get(uid)
    return entry !== undefined && entry.cause !== 'downed'
  }

  private isUpToDate({ cursor }: Link): boolean {
    return cursor !== undefined && cursor >= this.env.state.log.end
  }

  private sendVector(link: Link, reply: boolean): void {
    link.vectorSent = carriesGossip(link)
    link.vectorMs = this.env.nowMs
    link.vectorOwed = false
    const { state } = this.env
    this.env.send(link.uid, {
      type: 'vector',
      vector: state.spokenVector(),
      floor: state.floor,
      reply,
      ...(link.misses && { insists: true }),
    })
  }

  /** `isLast` disables the committed summary, because this node will not be there to answer a resync. */
  private push(link: Link, isLast = false): void {
    const { state } = this.env
    if (link.cursor === undefined || link.cursor >= state.log.end) return
    const news = state.deltaSince(link.cursor, link.uid)
    link.cursor = state.log.end
    if (news === undefined) return
    // Send the cluster identity only when it changes: it would be a large part of a typical push.
    const agreement = state.agreement()
    const short = isLast ? news : this.shorthand.shorten(news)
    const delta = link.told === agreement ? short : deltaOf(short, short, agreement)
    link.told = agreement
    this.env.send(link.uid, { type: 'gossip', delta })
  }

  private compareDigests(): void {
    const { nowMs, settings, state } = this.env
    this.nextDigestMs ??= nowMs + settings.digestIntervalMs * (0.5 + settings.random())
    if (this.isTouched || state.log.end !== this.comparedEnd) this.wake()
    if (nowMs < this.nextDigestMs) return
    this.answerStrangers()
    const ready = [...this.links.values()].filter((link) => state.living(link.uid) !== undefined)
    const unanswered = (link: Link): boolean =>
      link.misses || (carriesGossip(link) && link.cursor === undefined)
    const patienceMs = this.env.pauseMs(PACE.vectorMs)
    for (const link of ready)
      if (unanswered(link) && nowMs >= link.vectorMs + patienceMs) this.sendVector(link, true)
    const link = ready[Math.floor(settings.random() * ready.length)]
    if (link !== undefined && !unanswered(link) && this.isQuiet()) this.env.send(link.uid, this.ownDigest())
    const isOwed = ready.some(unanswered) || [...this.links.values()].some(({ vectorOwed }) => vectorOwed)
    this.restingCount = isOwed ? 0 : this.restingCount + 1
    const rests = this.env.isLarge && this.restingCount > RESTING_INTERVALS
    this.nextDigestMs = nowMs + settings.digestIntervalMs * (rests ? RESTING_INTERVALS : 1)
  }

  /** Returns from the idle digest interval to the normal one. */
  private wake(): void {
    const { nowMs, settings } = this.env
    const rested = this.restingCount > RESTING_INTERVALS
    this.restingCount = 0
    if (!rested || this.nextDigestMs === undefined) return
    // Keep this node's phase. All members wake on the same update, and should not send digests in lockstep.
    while (this.nextDigestMs > nowMs + settings.digestIntervalMs)
      this.nextDigestMs -= settings.digestIntervalMs
  }

  /** Frees the part of the change log that the published view and all links have consumed. */
  private forgetOrder(): void {
    const { state } = this.env
    let told = Math.min(state.viewedEnd, this.pushedEnd)
    for (const { cursor } of this.links.values()) if (cursor !== undefined && cursor < told) told = cursor
    state.log.letGo(told)
  }

  /**
   * Whether to send a digest now. Updates in flight cause false mismatches, so this waits for an interval
   * without changes, but only a bounded number of times.
   */
  private isQuiet(): boolean {
    const { end } = this.env.state.log
    if (end === this.comparedEnd) this.forgetOrder()
    const isQuiet = end === this.comparedEnd || ++this.comparisonsSkipped > COMPARISONS_SKIPPED_MAX
    this.comparedEnd = end
    if (isQuiet) this.comparisonsSkipped = 0
    return isQuiet
  }

  /**
   * Offers admission again to peers that act as members but remain unknown here. The member that admitted
   * them probably failed before it could gossip the admission.
   */
  private answerStrangers(): void {
    const { nowMs, state } = this.env
    for (const { peer, vectorOwed, owedSinceMs } of this.links.values()) {
      if (!vectorOwed || state.members.has(peer.uid) || nowMs < owedSinceMs + STRANGER_AFTER_MS) continue
      this.greet(peer.uid)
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
