/**
 * Gossip over links. A link carries gossip while one of its ends follows the other (`following.ts`), and then keeps a
 * cursor into the learn log: what lies before it the peer knows. It starts without one; vectors are exchanged, what the other
 * lacks is sent whole, and from then on pushes carry only news. Digests, compared now and then with any linked member, find what
 * should never happen: a difference nobody noticed.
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
  /** This end wants to hear at once of what is new at the other. */
  follows: boolean
  /** The other end wants to hear of it from here. */
  followed: boolean
  /** Position in the learn log up to which the peer knows everything; undefined until its vector has come. */
  cursor: number | undefined
  /** What it was told last of the cluster as a whole. */
  told: Agreement | undefined
  vectorSent: boolean
  /** When it was. */
  vectorMs: number
  /** The peer sent its vector before we knew it as a member. */
  vectorOwed: boolean
  /** When it did; what it was told since, if anything, is not repeated before the next comparison of digests. */
  owedSinceMs: number
  /** What it said could not be understood without the answer to a vector of ours: what comes before is not taken. */
  misses: boolean
}

/** In a row, since there was news. */
const COMPARISONS_SKIPPED_MAX = 10

/** After so many comparisons without news a large cluster compares so many times as seldom: they are all that its loops wake for. */
const RESTING_INTERVALS = 5

/** Members that are told the whole state by one that goes: it grows with the cluster. */
const TOLD_WHOLE_MAX = 3

/** Longer than the word of an admission takes to spread. */
const STRANGER_AFTER_MS = 2000

/** Up to so many observers' rows cost less to repeat to a neighbour that has told some of them, than a message of its own costs to encode. */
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
  /** Where the learn log ended then: links know all before. */
  private pushedEnd = 0
  /** Something has changed on a link since the last `flush`, besides news. */
  private isTouched = false
  private seenVersion = -1
  /** Rises when a link opens or closes. */
  version = 0
  private readonly inquiry: Inquiry
  /** Where the learn log ended when digests were to be compared last. */
  private comparedEnd = 0
  private comparisonsSkipped = 0
  /** Comparisons in a row with nothing new between them. */
  private restingCount = 0
  /** When a difference has last led to an exchange of vectors. */
  private comparedMs = Number.NEGATIVE_INFINITY

  /** `greet`: offers admission. */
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

  /** Whoever is linked. */
  peers(): readonly UniqueAddress[] {
    return [...this.links.values()].map(({ peer }) => peer)
  }

  peer(uid: Uid): UniqueAddress | undefined {
    return this.links.get(uid)?.peer
  }

  /** Living members that this node is linked to. */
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

  /** The peer begins or ends to follow this node. */
  receiveFollow(from: Uid, follows: boolean): void {
    const link = this.links.get(from)
    if (link === undefined) return
    this.isTouched = true
    link.followed = follows
    this.closeIfIdle(link)
  }

  /**
   * The transport did not take what we sent, so the peer may lack it: nothing is pushed on this link until vectors
   * have been exchanged anew, at the next comparison of digests. At once would be a loop without time passing.
   */
  sendFailed(uid: Uid): void {
    const link = this.links.get(uid)
    if (link !== undefined) link.cursor = undefined
    this.wake()
  }

  /**
   * What a peer's gossip says, written out; undefined where that takes the answer to a vector, which is asked for. What it says before then builds on
   * what was not understood.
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
    // Whoever has left, and stood still meanwhile, asks like a member, and hears of its removal.
    if (!this.mayTalk(from) || !this.env.isMember) {
      if (!link.vectorOwed) link.owedSinceMs = this.env.nowMs
      link.vectorOwed = true
      this.wake()
      return
    }
    const known = new Map(vector)
    // Everybody tells what it knows of itself.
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
    // What a stranger answers would be dropped, and it would think that it was heard.
    if (link === undefined || this.env.state.living(from) === undefined) return
    if (asks !== undefined) return this.answer(link, asks)
    if (digest.high === high && digest.low === low) return
    // When a cut heals many compare at once, and what one exchange brings to light settles most of the others.
    const { nowMs } = this.env
    if (nowMs < this.comparedMs + this.env.pauseMs(PACE.vectorMs)) return
    this.comparedMs = nowMs
    this.sendVector(link, true)
  }

  /** Asks neighbours, later ones too, until there is no question any more. */
  inquire(question: Question | undefined): void {
    this.isTouched = true
    this.inquiry.begin(question)
  }

  /** Yes, once the peer has been told all that is known here; nothing to whoever is marked as down, which has heard that by then. */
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

  /** Opens the exchange on links that begin to carry gossip, and sends what is new on the others. */
  flush(): void {
    const { state, nowMs } = this.env
    if (!this.env.isMember) return
    this.compareDigests()
    const followed = this.following.choose(this.links, this.version)
    const isDue = nowMs >= (this.pushDueMs() ?? Number.POSITIVE_INFINITY)
    const isTouched =
      this.isTouched || followed !== this.followed || state.membersVersion !== this.seenVersion
    // Most of the time there is nothing to say.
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

  /** Words against a few members come from all sides, so that no two neighbours lack the same: they are all sent one message. */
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
    // The transport says so, too; but a loop that stands still may read that when the removal is forgotten.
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

  /** What is new goes out on all links together; undefined when nothing is. */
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
   * Sends what is new at once, before this node goes. Where nobody has said yet what it knows, as just after this node has come, a few are told
   * everything: they pass it on.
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

  /** No cursor is kept where neither end follows: the exchange starts anew when one does. */
  private closeIfIdle(link: Link): void {
    if (carriesGossip(link)) return
    link.cursor = undefined
    link.vectorSent = false
  }

  /** Living members, and those who have left and may still be listening for the confirmation of it. */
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

  /** `isLast`: nobody can ask what is meant. */
  private push(link: Link, isLast = false): void {
    const { state } = this.env
    if (link.cursor === undefined || link.cursor >= state.log.end) return
    const news = state.deltaSince(link.cursor, link.uid)
    link.cursor = state.log.end
    if (news === undefined) return
    // Told once on each link: it hardly ever changes, and most of what is pushed is a word or two.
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

  private wake(): void {
    const { nowMs, settings } = this.env
    const rested = this.restingCount > RESTING_INTERVALS
    this.restingCount = 0
    if (!rested || this.nextDigestMs === undefined) return
    // All hear the same news at once, and are not to compare at once afterwards.
    while (this.nextDigestMs > nowMs + settings.digestIntervalMs)
      this.nextDigestMs -= settings.digestIntervalMs
  }

  /** What this node's own rules and all links have been told need not be found again. */
  private forgetOrder(): void {
    const { state } = this.env
    let told = Math.min(state.viewedEnd, this.pushedEnd)
    for (const { cursor } of this.links.values()) if (cursor !== undefined && cursor < told) told = cursor
    state.log.letGo(told)
  }

  /** Digests differ while news is under way, and that would be taken for a lack of it; but there may always be some. */
  private isQuiet(): boolean {
    const { end } = this.env.state.log
    if (end === this.comparedEnd) this.forgetOrder()
    const isQuiet = end === this.comparedEnd || ++this.comparisonsSkipped > COMPARISONS_SKIPPED_MAX
    this.comparedEnd = end
    if (isQuiet) this.comparisonsSkipped = 0
    return isQuiet
  }

  /**
   * A peer that takes itself for a member, and of which no word has come for a while: whoever let it in did not live to
   * tell. It is offered admission again.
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

/** What concerns the cluster as a whole goes along with something else, never alone. */
function isEmpty({ members, rows, presences, metadata, broadcasts, vector }: Delta): boolean {
  return [members, rows, presences, metadata, broadcasts, vector].every((list) => list.length === 0)
}
