/**
 * The joiner's side of a join. It asks seeds and contacts for a cluster, requests admission from the first
 * that answers as a member, and adopts its state (F1). While no member answers, `founding.ts` decides whether
 * to found a cluster.
 * Rule numbers such as F1 refer to `docs/internals/rules.md`.
 */

import {
  type Address,
  compareAddress,
  NO_UID,
  sameAddress,
  type Uid,
  type UniqueAddress,
} from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import { announcementOf } from '../convergence/announcement.js'
import { ackTimeoutMs } from '../convergence/epoch-acks.js'
import { movedPredecessor } from '../founding/contacts.js'
import type { FormationTracker } from '../founding/formation-facts.js'
import { FOUNDING_REASONS, Founding, type FoundingReason, type Peer } from '../founding/founding.js'
import { differences, digestOf } from '../model/config-check.js'
import type { Message } from '../model/messages.js'
import type { Delta, Discovered, JoinRefusal, JoinRequest, MemberEntry } from '../model/model.js'
import { isSameCluster } from '../state/lineage.js'
import { effectiveStatus } from '../state/member-status.js'
import { OrphanedJoiner } from './orphaned-joiner.js'

/** If the asked member is silent for this share of `joinTimeoutMs`, the joiner asks another. */
export const ANSWER_TIMEOUT_SHARE = 0.2

/** No cluster is founded for this long after a member was last heard. */
const CLUSTER_GONE_MS = 10_000

/** A lost link to a running member is restored within this time. */
const RECONNECT_MS = 2000

/** A peer that has left this many questions unanswered is not asked again. */
const UNANSWERED_MAX = 32

/**
 * `seeking`: looks for a member, with `initJoin`. `asking`: requests admission from `target`, with `join`.
 */
type Phase = 'idle' | 'seeking' | 'asking' | 'done'

export class Joining {
  private phase: Phase = 'idle'
  private startedMs = 0
  private enteredMs = 0
  private retryAtMs: number | undefined
  private target: Uid | undefined
  /** The cluster that was last asked for admission. */
  private askedCluster:
    | { readonly by: Uid; readonly founder: Uid | undefined; readonly atMs: number }
    | undefined
  /** A member of a different cluster that has also sent an ack. */
  private otherOffer: Uid | undefined
  /** When the target was chosen, or last answered. */
  private heardMs = 0
  private lastJoinPendingMs = Number.NEGATIVE_INFINITY
  /** The timeout has been extended once, while a predecessor was being removed. */
  private wasExtended = false
  private readonly founding: Founding
  readonly orphanedJoiner: OrphanedJoiner
  /** Linked peers that have answered as members. */
  private readonly members = new Set<Uid>()
  private memberHeardMs = Number.NEGATIVE_INFINITY
  /** The latest nack came from a member that admits no joiners. */
  private isClosing = false
  private readonly linked = new Map<Uid, Peer>()
  private isForced = false
  /** Members asked again after admission, whose welcome is awaited. */
  private readonly askedAgain = new Set<Uid>()
  /** When such a member first refused. */
  private refusedMs: number | undefined
  /** Earlier targets, and when each was last heard. They may still admit this node. */
  private readonly formerTargets = new Map<Uid, number>()
  private readonly predecessor: Uid | undefined
  /** The time from which `joinTimeoutMs` counts. */
  private timeoutFromMs = 0
  /** The request includes the configuration digest. */
  private sendsConfiguration = true
  /** The join does not time out before this, so that a pending request can be answered. */
  answerDueMs = Number.NEGATIVE_INFINITY
  /** The time of the first join request. */
  firstAskedMs = Number.POSITIVE_INFINITY

  constructor(
    private readonly context: Context,
    private readonly formation: FormationTracker,
  ) {
    this.predecessor = movedPredecessor(context.settings)
    this.founding = new Founding(context, this.linked)
    this.orphanedJoiner = new OrphanedJoiner(context, () => this.removed())
  }

  get done(): boolean {
    return this.phase === 'done'
  }

  /** Starts to join, or continues with new seeds or discovery results. */
  start(discovered?: Discovered): void {
    if (this.done) return
    if (discovered !== undefined) this.founding.discovered = discovered
    const isFirst = this.phase === 'idle'
    const { settings, nowMs } = this.context
    if (isFirst) {
      this.phase = 'seeking'
      this.startedMs = nowMs
      this.context.dates.start(nowMs)
      this.timeoutFromMs = nowMs
      this.retryAtMs = nowMs + settings.joinRetryMs
      this.founding.start()
      this.formation.wait.start()
    }
    this.updateContacts()
    this.foundIfDue()
    if (this.phase === 'seeking' && isFirst) this.sendInitJoinToAll()
  }

  private updateContacts(): void {
    const { founding, context } = this
    const before = founding.contacts.dialled
    founding.updateContacts()
    const { dialled } = founding.contacts
    for (const address of dialled) context.dialTargets.connect('joining', address)
    // The member that is being asked for admission must keep its link.
    if (this.phase === 'asking') return
    for (const address of before)
      if (!dialled.some((at) => sameAddress(at, address))) context.dialTargets.disconnect('joining', address)
  }

  discountPause(gapMs: number): void {
    if (this.done) return
    this.founding.discountPause(gapMs)
    // Otherwise it would read the queued acks, request admission and time out in one step.
    if (gapMs >= this.context.settings.fenceAfterMs)
      this.timeoutFromMs = Math.min(this.context.nowMs, this.timeoutFromMs + gapMs)
  }

  /** The content of this non-member's `initJoinNack`. */
  nackContent(): { readonly named: Uid; readonly remembers?: boolean } {
    const named = this.hearsMember && !this.isClosing ? NO_UID : this.founding.lowestCandidate()
    const remembers = this.context.settings.lastMembers.some(({ isFormer }) => isFormer !== true)
    return { named, ...(remembers && { remembers }) }
  }

  askedBy(from: Uid, isCandidate: boolean): void {
    const peer = this.linked.get(from)
    if (peer === undefined) return
    peer.isCandidate = isCandidate
    this.founding.heard(peer)
  }

  /** F5: the peer answered as a member of an unrelated cluster. */
  foreignAck(from: Uid): void {
    const peer = this.linked.get(from)
    if (peer !== undefined) noteMember(peer, true)
  }

  /** A probe was answered. A probe opens no link, so connect now instead of after the back-off. */
  answers(peer: UniqueAddress): void {
    if (this.phase !== 'seeking') return
    const linked = this.linked.get(peer.uid)
    if (linked === undefined) this.context.dialTargets.connectNow('joining', peer)
    else if (linked.isForeign === true) this.sendInitJoin(linked)
  }

  /** One of the dialled addresses has turned out to be this node. */
  selfFound(): void {
    if (this.phase !== 'idle' && !this.done) this.updateContacts()
  }

  /** Forces founding, regardless of missing contacts. */
  order(): void {
    if (this.phase === 'seeking' || this.phase === 'asking') this.isForced = true
  }

  /** Releases the links that were opened for the join. */
  releaseLinks(): void {
    this.context.dialTargets.setTargets('joining', [])
  }

  linkUp(node: UniqueAddress): void {
    if (this.done) return
    const peer = { ...node, unanswered: 0 }
    this.linked.set(peer.uid, peer)
    const isMassJoiner = this.isMassJoiner(peer)
    if (!isMassJoiner) this.resolveNames(peer)
    // After a restart, the founder needs one answer from each former member.
    const isAsked = !isMassJoiner || this.context.settings.lastMembers.length > 0
    if (this.phase === 'seeking' && isAsked) this.sendInitJoin(peer)
    else if (this.phase === 'asking' && peer.uid === this.target) this.sendJoinRequest()
    // Any member may be the leader, which needs that proof.
    else if (this.phase === 'asking' && this.predecessor !== undefined) this.sendInitJoin(peer)
  }

  /** The peer may be a seed that is listed under another name. Only a probe reports which node answers where. */
  private resolveNames(peer: Peer): void {
    const { founding, context } = this
    if (founding.contacts.dialled.some((at) => sameAddress(context.dials.resolve(at), peer.address))) return
    for (const address of founding.unlinked()) context.dialTargets.redial(address)
  }

  linkDown(uid: Uid): void {
    const peer = this.linked.get(uid)
    // The member will not invite this node twice, so dial it back.
    if (!this.done && peer !== undefined && this.members.has(uid))
      this.context.dialTargets.connect('joining', peer.address)
    this.linked.delete(uid)
    if (this.members.delete(uid)) this.memberHeardMs = this.context.nowMs
    this.formerTargets.delete(uid)
    this.orphanedJoiner.linkDown(uid)
    if (uid !== this.target || this.phase !== 'asking') return
    if (this.isPlaceHeld && !this.wasExtended) {
      // Removing the predecessor closes the link, so this node may have been admitted.
      const { timeoutFromMs } = this
      this.allowForAnswer()
      this.wasExtended = this.timeoutFromMs > timeoutFromMs
    }
    this.seekAgain()
  }

  /** A member has just reported that another incarnation still holds this nodeId or address. */
  get isPlaceHeld(): boolean {
    return this.phase === 'asking' && this.context.nowMs < this.lastJoinPendingMs + RECONNECT_MS
  }

  /** A peer has answered as a member. `peak` is set if it sent its cluster card. */
  ack(from: Uid, founder: Uid | undefined, peak?: number): void {
    if (this.done) return this.askAgain(from, founder)
    const peer = this.linked.get(from)
    if (peer === undefined) return
    // A member whose cluster has ended searches for the next one. Its cards must not delay the founding.
    if (peak === 0 && peer.answer?.named === NO_UID && peer.isCandidate === undefined) return
    this.heardFromMember(from)
    if (this.phase === 'asking' && founder !== undefined && this.askedCluster?.founder !== undefined)
      if (this.isOtherCluster(from, founder)) this.otherOffer = from
    if (this.phase !== 'seeking') return
    if (this.isOtherCluster(from, founder)) {
      // Removing the predecessor may have closed the link. Switching clusters each time would never end.
      if (this.context.nowMs < this.lastJoinPendingMs + RECONNECT_MS) return
      return this.startOver(this.linked.get(from)?.address, 'olderIncarnation', this.context.self)
    }
    if (this.askedCluster === undefined) this.allowForAnswer()
    this.askedCluster = { by: from, founder, atMs: this.context.nowMs }
    this.phase = 'asking'
    this.target = from
    this.heardMs = this.context.nowMs
    this.sendJoinRequest()
  }

  /** Extends the timeout: giving up just after a request would leave a dead member behind. */
  private allowForAnswer(): void {
    const { nowMs, settings } = this.context
    this.answerDueMs = nowMs + Math.min(settings.joinRetryMs, settings.joinTimeoutMs * ANSWER_TIMEOUT_SHARE)
    this.timeoutFromMs = Math.max(this.timeoutFromMs, this.answerDueMs - settings.joinTimeoutMs)
  }

  /**
   * Another cluster to try, if the predecessor is still not removed after half of `joinTimeoutMs`. A node
   * that was sent to its current target stays, so that it does not alternate between two clusters.
   */
  private betterOffer(): Address | undefined {
    const { nowMs, settings } = this.context
    if (this.otherOffer === undefined || !this.isPlaceHeld) return undefined
    const asked = this.linked.get(this.target as Uid)
    if (asked === undefined || settings.clusterAt.some((at) => sameAddress(at, asked.address)))
      return undefined
    if (nowMs < this.timeoutFromMs + settings.joinTimeoutMs / 2) return undefined
    return this.linked.get(this.otherOffer)?.address
  }

  /** A different cluster was asked before. For safety, one incarnation never joins two clusters. */
  private isOtherCluster(from: Uid, founder: Uid | undefined): boolean {
    // The same member may have a new lineage after removing this node's predecessor.
    if (this.askedCluster === undefined || this.askedCluster.by === from) return false
    if (this.askedCluster.founder !== undefined && founder !== undefined)
      return this.askedCluster.founder !== founder
    return this.context.nowMs >= this.askedCluster.atMs + CLUSTER_GONE_MS
  }

  nack(from: Uid, message: Extract<Message, { type: 'initJoinNack' }>): void {
    const peer = this.linked.get(from)
    if (peer === undefined || this.done) return
    if (from === this.target) {
      this.askedCluster = undefined
      this.seekAgain()
    }
    this.isClosing = message.reason === 'closing'
    if (this.isClosing) this.heardFromMember(from)
    else {
      this.members.delete(from)
      peer.answer = { ...message, atMs: this.context.nowMs }
      peer.unanswered = 0
      this.founding.heard(peer)
    }
  }

  private heardFromMember(member: Uid): void {
    noteMember(this.linked.get(member) as Peer, false)
    this.founding.withdraw()
    this.members.add(member)
    this.memberHeardMs = this.context.nowMs
  }

  /** A member is verifying or removing an older incarnation. */
  pending(from: Uid): void {
    if (this.linked.has(from)) this.heardFromMember(from)
    if (from !== this.target) return
    const { nowMs, settings } = this.context
    this.heardMs = this.lastJoinPendingMs = nowMs
    // The member acts only for a joiner that keeps asking, so end any back-off.
    this.retryAtMs = earliest(this.retryAtMs, nowMs + settings.joinRetryMs)
  }

  /** Whether `from` was asked for admission, and `state` includes this node. */
  expectsWelcome(from: Uid, state: Delta): boolean {
    const asked =
      this.acceptsLateWelcome(from) ||
      (this.done ? this.askedAgain.delete(from) : this.phase === 'asking' && from === this.target)
    // A new generation may have the same founder, and its state must not be merged into this one.
    const isUnknown = this.orphanedJoiner.hasAsked(from) && !this.context.state.members.has(from)
    if (isUnknown && !isSameCluster(state.lineage, this.context.state.lineage)) return false
    return asked && state.members.some((m) => m.uid === this.context.self && m.status !== 'removed')
  }

  /**
   * Whether this joiner was admitted by a stale cluster: one of its members has a successor in this state.
   */
  isOutdatedBy({ members }: Delta): boolean {
    if (this.context.selfEntry?.upNumber !== 0) return false
    const known = new Set(members.map(({ uid }) => uid))
    const hasSuccessor = ({ uid, nodeId }: MemberEntry) =>
      members.some((m) => m.status === 'up' && m.nodeId === nodeId && m.uid > uid)
    return this.context
      .currentMembers()
      .some((m) => m.status === 'up' && !known.has(m.uid) && hasSuccessor(m))
  }

  /** A welcome that is delayed beyond `stableAfterMs` is ignored: the cluster may have removed this node. */
  private acceptsLateWelcome(from: Uid): boolean {
    const heardMs = this.formerTargets.get(from)
    if (heardMs === undefined) return false
    return this.done || this.context.nowMs < heardMs + this.welcomeValidMs
  }

  private get welcomeValidMs(): number {
    return Math.max(CLUSTER_GONE_MS, this.context.settings.downing.stableAfterMs || Number.POSITIVE_INFINITY)
  }

  /** Completes the join, after admission or founding. */
  enter(): void {
    this.phase = 'done'
    this.enteredMs = this.context.nowMs
    const { metadata } = this.context.settings
    if (metadata.length > 0) this.context.state.putMetadata(metadata)
  }

  /** This incarnation was removed or orphaned before it was up. The node retries with a new uid. */
  removed(at?: Address): void {
    if (this.phase !== 'idle') this.startOver(at, 'removedIncarnation', this.context.self)
  }

  /** Ends this incarnation, and tells the next one to ask `at` first. */
  private startOver(at: Address | undefined, reason: JoinRefusal, above: Uid | undefined): void {
    const next = {
      ...(above !== undefined && { above }),
      ...(at !== undefined && { seeds: [at] }),
    }
    this.context.end('joinRefused', reason, next)
  }

  /** `above` is the uid that the next incarnation must exceed. */
  refused(from: Uid, reason: JoinRefusal, configuration: readonly string[], above: Uid | undefined): void {
    const isAskedAgain = this.done && this.askedAgain.delete(from) && this.isRefusalFinal(above)
    if (!isAskedAgain && (this.phase !== 'asking' || from !== this.target)) return
    if (reason !== 'incompatibleConfiguration') {
      this.startOver(this.linked.get(from)?.address, reason, above)
      return
    }
    // Only a request with a digest gets this refusal, so it answers a repetition of the earlier request.
    if (!this.sendsConfiguration) return
    const { here, there } = differences(this.context.settings.configuration, configuration)
    const by = this.linked.get(from)
    if (this.context.settings.enforceConfiguration || by === undefined) {
      this.context.end('joinRefused', `${reason}: here ${here.join(', ')}; there ${there.join(', ')}`)
      return
    }
    this.sendsConfiguration = false
    this.context.publish({ type: 'configurationDiffers', by, here, there })
    this.sendJoinRequest()
  }

  /** An admitted node tolerates refusals for `joinTimeoutMs`: gossip about its admission may be in flight. */
  private isRefusalFinal(above: Uid | undefined): boolean {
    const { nowMs, settings } = this.context
    this.refusedMs ??= nowMs
    return above !== undefined || nowMs >= this.refusedMs + settings.joinTimeoutMs
  }

  tick(): void {
    if (this.done) this.orphanedJoiner.tick(this.startedMs)
    if (this.phase !== 'seeking' && this.phase !== 'asking') return
    const { nowMs, settings } = this.context
    if (this.isTimeoutSuspended) this.timeoutFromMs = nowMs
    if (nowMs >= this.timeoutFromMs + settings.joinTimeoutMs) {
      this.context.end('joinTimeout', this.describeContacts())
      return
    }
    const better = this.betterOffer()
    if (better !== undefined) return this.startOver(better, 'olderIncarnation', this.context.self)
    this.foundIfDue()
    if (this.phase === 'seeking') this.founding.dialIfDue()
    if (this.done || this.retryAtMs === undefined || nowMs < this.retryAtMs) return
    this.retryAtMs = nowMs + settings.joinRetryMs + this.founding.backOffMs()
    // A link to a paused or partitioned member can stay open for a long time.
    const isSilent =
      nowMs >= this.heardMs + Math.min(settings.joinTimeoutMs * ANSWER_TIMEOUT_SHARE, this.welcomeValidMs)
    if (this.phase === 'asking' && isSilent) {
      this.formerTargets.set(this.target as Uid, this.heardMs)
      this.seekAgain()
    }
    if (this.phase === 'asking') this.sendJoinRequest()
    else if (this.phase === 'seeking') this.sendInitJoinToAll()
  }

  /**
   * `joinTimeoutMs` does not run while this node waits to found a cluster, or for discovery, which has its own
   * timeout. An explicit `joinTimeoutMs` is enforced by `cluster/lifecycle/join-deadline.ts`.
   */
  private get isTimeoutSuspended(): boolean {
    const hasCluster = this.members.size > 0 && this.hearsMember
    if (this.context.settings.requiredContactPoints !== undefined) return !hasCluster || this.isClosing
    return !hasCluster && this.founding.contacts.mayFound && !this.founding.isRejected
  }

  private describeContacts(): string {
    const { dials, nowMs } = this.context
    const unlinked = this.founding.unlinked()
    const linked = this.founding.contacts.dialled.length - unlinked.length
    const refusing = unlinked.filter((address) => dials.refusals(address, nowMs) !== undefined).length
    const rejecting = unlinked.filter((address) => dials.isRejected(address)).length
    const silent = unlinked.length - refusing - rejecting
    return `contacts: ${linked} connected, ${refusing} refusing connections, ${rejecting} rejecting the handshake, ${silent} silent`
  }

  nextDeadline(): number | undefined {
    const { settings } = this.context
    if (this.done) return this.orphanedJoiner.nextDeadline(this.startedMs)
    if (this.phase === 'idle') return undefined
    return earliest(
      this.retryAtMs,
      this.timeoutFromMs + settings.joinTimeoutMs,
      this.phase === 'seeking' ? this.founding.nextDeadline() : undefined,
      this.memberGoneMs > this.context.nowMs ? this.memberGoneMs : undefined,
    )
  }

  private sendInitJoinToAll(): void {
    for (const peer of this.linked.values()) if (!this.isMassJoiner(peer)) this.sendInitJoin(peer)
  }

  /**
   * Whether the peer is one of many joiners that have dialled this node. F1 does not require asking it, and it
   * sends an ack by itself when it becomes a member.
   */
  private isMassJoiner(peer: Peer): boolean {
    if (
      this.linked.size < this.context.state.largeFromMembers ||
      peer.isCandidate ||
      this.members.has(peer.uid)
    )
      return false
    return !this.founding.isContact(peer)
  }

  /** F1: asks whether the peer is a member. */
  private sendInitJoin(peer: Peer): void {
    if (++peer.unanswered > UNANSWERED_MAX) return
    const { predecessor } = this
    // F3: only higher addresses defer.
    const isAboutToFound =
      this.founding.isCandidate && compareAddress(this.context.settings.self.address, peer.address) < 0
    this.context.send(peer.uid, {
      type: 'initJoin',
      ...(isAboutToFound && { isAboutToFound }),
      ...(predecessor !== undefined && { predecessor }),
    })
  }

  /** Repeats the request of a joiner whose admitting member failed before it could tell the others. */
  private askAgain(from: Uid, founder: Uid | undefined): void {
    const { selfEntry, state } = this.context
    const ownStatus = selfEntry && effectiveStatus(selfEntry)
    if (ownStatus !== 'joining' && ownStatus !== 'weaklyUp') return
    // The admission is still spreading, and a second one would cost every member another epoch. A member that
    // never learns of it repeats its offer.
    if (this.context.isLarge && this.context.nowMs < this.enteredMs + ackTimeoutMs(this.context)) return
    const isKnownThere = this.orphanedJoiner.hasAsked(from)
    const isSameFounder = isKnownThere && founder !== undefined && founder === state.lineage?.founder
    if (state.currentMember(from) === undefined && !isSameFounder) return
    if (selfEntry?.status === 'leaving' && !isKnownThere)
      return this.context.end('left', 'left; the surviving members never learned of its join')
    this.askedAgain.add(from)
    this.context.send(from, { type: 'join', request: this.request() })
  }

  private request(): JoinRequest {
    const { roles, appVersion, site, configuration, proof } = this.context.settings
    const digest = this.sendsConfiguration ? digestOf(configuration) : undefined
    const optional = { ...(site && { site }), ...announcementOf(this.context) }
    return { roles, appVersion, configuration: digest, proof, ...optional }
  }

  private sendJoinRequest(): void {
    this.firstAskedMs = Math.min(this.firstAskedMs, this.context.nowMs)
    this.context.send(this.target as Uid, { type: 'join', request: this.request() })
  }

  private seekAgain(): void {
    this.phase = 'seeking'
    this.target = undefined
  }

  private get hearsMember(): boolean {
    return this.context.nowMs < this.memberGoneMs
  }

  /** When the member that was last heard stops preventing a founding. */
  private get memberGoneMs(): number {
    return this.memberHeardMs + Math.min(CLUSTER_GONE_MS, this.context.settings.joinTimeoutMs / 2)
  }

  private foundIfDue(): void {
    if (this.phase !== 'seeking') return
    if (this.isForced) return this.found('operator')
    const reason = this.hearsMember ? undefined : this.founding.decide()
    if (reason !== undefined) this.found(reason)
  }

  /** Founds a cluster. The founder is up at once, and so is the oldest, unless `minMembers` requires more. */
  private found(reason: FoundingReason): void {
    const { self, roles, appVersion, site } = this.context.settings
    const alone = this.context.hasMinMembers([{ uid: self.uid, status: 'up', roles }])
    // A peak of 1 outranks a member that is left over from the previous cluster, which reports 0.
    this.context.state.lineage = { generation: 0, founder: self.uid, peak: alone ? 1 : 0 }
    this.context.state.addMember({
      uid: self.uid,
      nodeId: self.nodeId,
      address: self.address,
      roles,
      appVersion,
      site,
      ...announcementOf(this.context),
      status: alone ? 'up' : 'joining',
      upNumber: alone ? 1 : 0,
      cause: 'none',
      downReason: 'none',
    })
    this.formation.founded(reason)
    if (reason === 'silent') this.formation.awaitMost(this.founding.contacts)
    // If there was a cluster, it may have admitted any of the peers without their knowing.
    const wasCluster = Number.isFinite(this.memberHeardMs) || this.context.settings.clusterAt.length > 0
    const peers = [...this.linked.values()].filter(({ answer }) => answer && (answer.remembers || wasCluster))
    const returning = [...new Set(peers.map(({ nodeId }) => nodeId))]
    const newestUid = peers
      .map(({ uid }) => uid)
      .sort()
      .at(-1)
    this.context.publish({
      type: 'clusterFounded',
      why: FOUNDING_REASONS[reason],
      ...(newestUid !== undefined && { returning, newestUid }),
    })
    // A late welcome would come from another cluster, whose state must not be merged.
    this.formerTargets.clear()
    this.enter()
  }
}

function noteMember(peer: Peer, isForeign: boolean): void {
  peer.answer = undefined
  peer.isCandidate &&= false
  peer.isForeign = isForeign
  peer.unanswered = 0
}
