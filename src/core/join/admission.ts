/**
 * The way in, from the members' side. A newcomer whose nodeId or address belongs to a living member replaces it
 * only if it is a higher incarnation *and* the old one is unreachable, refused, or answers at its address with
 * another uid: a copied configuration must not kill a healthy member.
 */

import { type Context, earliest } from '../context/context.js'
import { shutdownPhase } from '../leave/cluster-shutdown.js'
import { type Address, NO_UID, sameAddress, type Uid, type UniqueAddress } from '../model/address.js'
import { digestOf } from '../model/config-check.js'
import { CORE_LIMITS } from '../model/limits.js'
import type {
  Digest,
  IdentityEvidence,
  JoinRefusal,
  JoinRequest,
  MemberEntry,
  Message,
} from '../model/model.js'
import { LARGE_FROM_MEMBERS, PACE } from '../model/pacing.js'
import { PATIENCE_SHARE } from './joining.js'

interface PendingJoin {
  readonly peer: UniqueAddress
  readonly request: JoinRequest
  readonly sinceMs: number
  /** When it last asked. */
  readonly askedMs: number
}

export interface AdmissionHooks {
  /** F5: shows the peer which deployment this cluster belongs to. */
  evidenceFor?(peer: Uid): IdentityEvidence
  /** Whom this node, which is outside itself, would have found one. */
  names(): { readonly named: Uid; readonly remembers?: boolean }
  /** This node stood still while all others of its cluster ended, and cannot go on alone. */
  isLeftOver(): boolean
  /** It stood still alone, and may be about to find the next cluster: a newcomer would confirm it beside that one. */
  isLooking?(): boolean
  /** This node itself holds the process for gone. */
  seesGone(uid: Uid): boolean
  /** This node itself watches and hears it. Then it is not replaced, whatever others say: right after a cut old accusations are still about. */
  hears(uid: Uid): boolean
  /** There are only such old accusations against it: it is probed instead. */
  mayBeCleared?(uid: Uid): boolean
}

/** How long an outsider that was found at a member's address is called. */
const INVITE_MS = 30_000

/** Between the word to ask and the asking there are a few turns of two loops. */
const EXPECTED_WAIT_MS = 100

/** Newcomers wait no longer for others to come in with them. */
const WELCOME_WAIT_MS = 1000

/** A crowd, whose machines have too much to do, waits so long; and no longer than it takes a newcomer to ask elsewhere. */
const CROWD_WAIT_MS = 5000

/** A node that has just come hears within a round trip which nodeIds are bound. */
const IDENTIFY_AGAIN_MS = 10

/** A newcomer asks several times in this time. */
const ASKS_WITHIN_MS = 3000

/** How long an old incarnation may leave its verification open before the newcomer is refused. */
const VERIFY_TIMEOUT_MS = 15_000

export class Admission {
  private readonly context: Context
  private readonly hooks: AdmissionHooks
  private readonly pending = new Map<Uid, PendingJoin>()
  /** Of whom it is not known yet whether the nodeId is theirs, or whether this cluster goes on; nothing is done for them. */
  private readonly postponed = new Map<Uid, PendingJoin>()
  /** Outsiders that asked while this node was one itself; told as soon as it is a member. */
  private readonly asked = new Set<Uid>()

  /** Outsiders that were told to ask for admission, and have not yet. */
  private readonly expected = new Set<Uid>()
  /** Of the members, when `expected` was compared with them. */
  private expectedVersion = -1
  /** Let in, and not told so yet. */
  private readonly newcomers = new Set<Uid>()
  /** When those that are linked were told last. */
  private readonly welcomedMs = new Map<Uid, number>()
  /** When the first of them was let in. */
  private newcomersSinceMs = 0
  /** And the last. */
  private newestMs = 0

  private configuration: Digest | undefined
  /** Outsiders found where a member used to be, and until when they are called. */
  private readonly invited = new Map<Uid, { readonly address: Address; readonly untilMs: number }>()

  constructor(context: Context, hooks: AdmissionHooks) {
    this.context = context
    this.hooks = hooks
  }

  initJoin(from: Uid): void {
    if (this.hooks.isLeftOver()) return this.declineAsOutsider(from)
    if (this.mayAdmit()) {
      this.callIn(from)
      return
    }
    if (this.context.isMember) return this.context.send(from, { type: 'initJoinNack', reason: 'closing' })
    this.asked.add(from)
    this.context.send(from, { type: 'initJoinNack', reason: 'notJoined', ...this.hooks.names() })
  }

  /** Nobody is left here who could let anybody in: outsiders found the next cluster as if this node were one of them. */
  private declineAsOutsider(from: Uid): void {
    this.context.send(from, { type: 'initJoinNack', reason: 'notJoined', named: NO_UID })
  }

  /** This node has become a member: whoever asked in vain may come in now. So may other outsiders, whose links close before their questions come. */
  opened(linked: readonly UniqueAddress[]): void {
    for (const { uid } of linked) if (!this.context.state.members.has(uid)) this.asked.add(uid)
    for (const uid of [...this.asked].sort()) this.callIn(uid)
    this.asked.clear()
  }

  private callIn(outsider: Uid): void {
    this.context.send(outsider, this.acknowledgement(outsider))
    if (!this.context.state.members.has(outsider)) this.expected.add(outsider)
  }

  private acknowledgement(to: Uid): Message {
    const founder = this.context.state.lineage?.founder
    const evidence = this.hooks.evidenceFor?.(to)
    return { type: 'initJoinAck', ...(founder !== undefined && { founder }), ...(evidence && { evidence }) }
  }

  /**
   * A newer incarnation answers at a member's address. It may be the first seed, restarted while no other seed can be
   * reached, and about to found a second cluster: this one calls it in.
   */
  invite(outsider: UniqueAddress): void {
    if (!this.mayAdmit() || this.context.state.members.has(outsider.uid) || this.invited.has(outsider.uid))
      return
    if (this.invited.size >= CORE_LIMITS.pendingJoinsMax) return
    this.invited.set(outsider.uid, { address: outsider.address, untilMs: this.context.nowMs + INVITE_MS })
    this.context.dialTargets.connect('invitation', outsider.address, outsider.uid)
  }

  linkUp(peer: UniqueAddress): void {
    if (this.invited.has(peer.uid) && this.mayAdmit())
      this.context.send(peer.uid, this.acknowledgement(peer.uid))
  }

  linkDown(uid: Uid): void {
    this.pending.delete(uid)
    this.postponed.delete(uid)
    this.asked.delete(uid)
    this.expected.delete(uid)
    this.newcomers.delete(uid)
    this.welcomedMs.delete(uid)
  }

  join(peer: UniqueAddress, request: JoinRequest): void {
    this.expected.delete(peer.uid)
    if (this.hooks.isLeftOver()) return this.declineAsOutsider(peer.uid)
    if (!this.mayAdmit()) {
      this.context.send(peer.uid, {
        type: 'initJoinNack',
        reason: this.context.isMember ? 'closing' : 'notJoined',
      })
      return
    }
    const known = this.context.state.members.get(peer.uid)
    if (known !== undefined && known.status !== 'removed' && known.nodeId === peer.nodeId) {
      this.welcome(peer.uid)
      return
    }
    const { nowMs } = this.context
    const join = { peer, request, sinceMs: this.pending.get(peer.uid)?.sinceMs ?? nowMs, askedMs: nowMs }
    const verdict = this.context.settings.identify?.(peer, request.proof) ?? 'owner'
    if (verdict === 'unknown' || this.hooks.isLooking?.() === true) return this.postpone(join)
    const refusal = verdict === 'impostor' ? 'notTheOwner' : this.refusalOf(peer, known, request)
    if (refusal !== undefined) this.refuse(peer, refusal)
    else this.consider(join)
  }

  /** Whoever is not let in here in time asks elsewhere by itself. */
  private postpone(join: PendingJoin): void {
    if (this.postponed.size < CORE_LIMITS.pendingJoinsMax) this.postponed.set(join.peer.uid, join)
  }

  probed(uid: Uid, outcome: 'alive' | 'gone' | 'unknown'): void {
    if (outcome === 'unknown') return
    for (const [joiner, request] of [...this.pending]) {
      const holder = this.conflicts(request.peer).find((m) => m.uid === uid)
      if (holder === undefined) continue
      if (outcome === 'gone') this.replace(holder)
      else if (holder.status !== 'down') {
        this.pending.delete(joiner)
        this.refuse(request.peer, this.conflictReason(holder, request.peer))
      }
    }
  }

  /** Lets in whoever no longer stands against a living member; refuses whoever has waited too long. */
  evaluate(): void {
    if (this.newcomers.size === 0) this.context.dialTargets.setTargets('welcome', [])
    const { membersVersion, members } = this.context.state
    if (membersVersion !== this.expectedVersion)
      for (const uid of this.expected) if (members.has(uid)) this.expected.delete(uid)
    this.expectedVersion = membersVersion
    for (const [uid, { address, untilMs }] of this.invited) {
      const isOver = this.context.state.members.has(uid) || this.isSucceeded(uid, address)
      if (!isOver && this.context.nowMs < untilMs) continue
      this.invited.delete(uid)
      this.context.dialTargets.disconnect('invitation', address)
    }
    if (this.postponed.size === 0 && this.pending.size === 0) return
    const postponed = [...this.postponed.values()]
    this.postponed.clear()
    for (const { peer, request } of postponed) this.join(peer, request)
    for (const [joiner, request] of [...this.pending]) {
      const conflicts = this.conflicts(request.peer)
      // Whoever still wants in has asked again meanwhile: it may have gone, and nobody is to make room for it.
      const stillAsks = this.context.nowMs < request.askedMs + ASKS_WITHIN_MS
      if (conflicts.length === 0) {
        this.pending.delete(joiner)
        if (!stillAsks) continue
        // As if it asked now: another member may have let it in meanwhile, and it has moved on since.
        this.join(request.peer, request.request)
        continue
      }
      for (const holder of conflicts) if (stillAsks && this.isGone(holder)) this.replace(holder)
      const holder = conflicts.find((m) => m.status !== 'down' && !(this.isForLease && this.isMissing(m)))
      if (holder !== undefined && this.context.nowMs >= request.sinceMs + VERIFY_TIMEOUT_MS) {
        this.pending.delete(joiner)
        this.refuse(request.peer, this.conflictReason(holder, request.peer))
      }
    }
  }

  /**
   * Tells newcomers that they are in, and of everybody else: all at once, when nobody is left who was told to ask and has not,
   * or when that takes too long. Where a thousand start together, each so learns of the others by one message instead of a thousand.
   */
  welcomeJoiners(): void {
    if (this.newcomers.size === 0 || this.isGathering) return
    const { state, dates, self, nowMs } = this.context
    // Not taken for known by them yet: they may have asked elsewhere meanwhile, and then drop this.
    const message: Message = { type: 'welcome', state: state.whole(), date: dates.own(self, nowMs) }
    for (const uid of this.newcomers) {
      this.welcomedMs.set(uid, nowMs)
      this.context.send(uid, message)
    }
    this.newcomers.clear()
  }

  /** Newcomers wait for others to be welcomed with them. */
  get isGathering(): boolean {
    return this.newcomers.size > 0 && this.context.nowMs < this.welcomeAtMs()
  }

  private welcomeAtMs(): number {
    const { size } = this.newcomers
    const crowd = size + this.expected.size
    if (this.expected.size > 0 && crowd >= LARGE_FROM_MEMBERS) {
      const patienceMs = WELCOME_WAIT_MS + this.expected.size * PACE.crowdMs + this.context.worstLagMs * 2
      const longestMs = Math.min(CROWD_WAIT_MS, this.context.settings.joinTimeoutMs * PATIENCE_SHARE)
      return Math.min(this.newestMs + patienceMs, this.newcomersSinceMs + longestMs)
    }
    const waitMs = this.expected.size === 0 ? 0 : EXPECTED_WAIT_MS + this.expected.size * PACE.welcomeMs
    return Math.min(
      Math.max(this.newcomersSinceMs + waitMs, this.newestMs + size * PACE.gatherMs),
      this.newcomersSinceMs + WELCOME_WAIT_MS,
    )
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    if (this.pending.size + this.invited.size + this.newcomers.size + this.postponed.size === 0)
      return undefined
    const ends = [...this.pending.values()].map(({ sinceMs }) => sinceMs + VERIFY_TIMEOUT_MS)
    for (const { untilMs } of this.invited.values()) ends.push(untilMs)
    if (this.newcomers.size > 0) ends.push(this.welcomeAtMs())
    if (this.postponed.size > 0) ends.push(nowMs + IDENTIFY_AGAIN_MS)
    return earliest(...ends.filter((at) => at > nowMs))
  }

  /** A younger incarnation has joined from there: whoever goes on calling the elder one would refuse the links of the younger. */
  private isSucceeded(uid: Uid, address: Address): boolean {
    return this.context
      .living()
      .some((m) => m.uid > uid && sameAddress(m.address, address) && !this.context.isUnreachable(m.uid))
  }

  /** Newcomers that asked here and stand against a living member. */
  waiting(): { peer: UniqueAddress; heldBy: readonly Uid[]; sinceMs: number }[] {
    return [...this.pending.values()].map(({ peer, sinceMs }) => {
      return { peer, heldBy: this.conflicts(peer).map((m) => m.uid), sinceMs }
    })
  }

  /** A cluster that gives way lets nobody in: whoever asks finds the other one. */
  private mayAdmit(): boolean {
    if (this.context.state.yieldsTo.length > 0) return false
    const status = this.context.selfEntry?.status
    return status === 'up' || status === 'weaklyUp' || status === 'joining' || status === 'leaving'
  }

  private refusalOf(
    peer: UniqueAddress,
    known: MemberEntry | undefined,
    request: JoinRequest,
  ): JoinRefusal | undefined {
    if (known?.status === 'removed') return 'removedIncarnation'
    if (known !== undefined) return 'uidCollision'
    if (this.context.state.isForgotten(peer.uid)) return 'olderIncarnation'
    if (request.redraws === true && this.mayBeForgotten(peer.uid)) return 'olderIncarnation'
    if (request.redraws === true && this.wouldReplaceInVain(peer)) return 'olderIncarnation'
    if (shutdownPhase(this.context) !== 'none') return 'shuttingDown'
    if (request.configuration !== undefined && !this.isConfiguredAs(request.configuration))
      return 'incompatibleConfiguration'
    const living = this.context.living()
    if (
      living.length >= CORE_LIMITS.membersMax ||
      this.context.state.members.size >= CORE_LIMITS.tombstonesMax
    ) {
      return 'clusterFull'
    }
    for (const member of this.context.state.members.values()) {
      if (member.nodeId !== peer.nodeId || member.uid < peer.uid) continue
      // Whether the holder of the place is still there is asked once the newcomer is the younger one.
      const isOlder = request.redraws === true || member.status === 'removed' || member.status === 'down'
      return isOlder ? 'olderIncarnation' : 'duplicateNodeId'
    }
    return undefined
  }

  private isConfiguredAs({ high, low }: Digest): boolean {
    this.configuration ??= digestOf(this.context.settings.configuration)
    return this.configuration.high === high && this.configuration.low === low
  }

  private consider(join: PendingJoin): void {
    const { peer } = join
    const conflicts = this.conflicts(peer)
    if (conflicts.length === 0) {
      this.admit(join)
      return
    }
    if (!this.pending.has(peer.uid) && this.pending.size >= CORE_LIMITS.pendingJoinsMax) {
      this.refuse(peer, 'clusterFull')
      return
    }
    if (conflicts.some((m) => m.uid === this.context.self)) {
      // Nothing to verify: this node lives.
      this.refuse(peer, this.conflictReason(this.context.selfEntry as MemberEntry, peer))
      return
    }
    this.pending.set(peer.uid, join)
    for (const holder of conflicts) {
      if (holder.status === 'down') continue
      if (this.isGone(holder)) this.replace(holder)
      else this.context.emit({ type: 'probe', uid: holder.uid, address: holder.address })
    }
    const replacing = this.conflicts(peer).every((m) => m.status === 'down')
    this.context.send(peer.uid, { type: 'joinPending', reason: replacing ? 'replacing' : 'verifying' })
  }

  private conflicts(peer: UniqueAddress): MemberEntry[] {
    return this.context
      .living()
      .filter((m) => m.uid !== peer.uid && (m.nodeId === peer.nodeId || sameAddress(m.address, peer.address)))
  }

  private conflictReason(holder: MemberEntry, peer: UniqueAddress): JoinRefusal {
    return holder.nodeId === peer.nodeId ? 'duplicateNodeId' : 'addressInUse'
  }

  private isGone(holder: MemberEntry): boolean {
    return (this.isMissing(holder) && !this.isForLease) || this.hooks.seesGone(holder.uid)
  }

  private isMissing({ uid }: MemberEntry): boolean {
    // Right after a cut has healed others may still accuse whom this node hears.
    return (
      this.context.isUnreachable(uid) && !this.hooks.hears(uid) && this.hooks.mayBeCleared?.(uid) !== true
    )
  }

  /** Whoever cannot be reached may hold the lease, and go on: nobody takes its place before the lease has decided. */
  private get isForLease(): boolean {
    return this.context.settings.downing.decidesByLease === true
  }

  private replace(holder: MemberEntry): void {
    if (holder.uid === this.context.self) return
    this.context.state.changeMember(holder.uid, { status: 'down', downReason: 'replaced' })
  }

  private admit({ peer, request }: PendingJoin): void {
    this.context.state.addMember({
      uid: peer.uid,
      nodeId: peer.nodeId,
      address: peer.address,
      roles: request.roles,
      appVersion: request.appVersion,
      site: request.site,
      status: 'joining',
      upNumber: 0,
      cause: 'none',
      downReason: 'none',
    })
    // Nobody looks for a member: the call that has found this one would end, and take the link with it before the welcome.
    this.context.dialTargets.keep('welcome', peer.address)
    this.welcome(peer.uid)
  }

  /** Whoever asks again has not read its welcome yet, unless it takes longer than that. */
  private welcome(uid: Uid): void {
    // Nobody new: hundreds that ask again would put off the welcome of all.
    if (this.newcomers.has(uid)) return
    const againMs = this.context.living().length * PACE.welcomeAgainMs
    if (this.context.nowMs < (this.welcomedMs.get(uid) ?? Number.NEGATIVE_INFINITY) + againMs) return
    if (this.newcomers.size === 0) this.newcomersSinceMs = this.context.nowMs
    this.newestMs = this.context.nowMs
    this.newcomers.add(uid)
  }

  /**
   * The floor is raised to tombstones, and word of it may be under way while this node lets somebody in: whoever has not heard of that one would
   * take it for removed. Only where the clock of its host is behind does a uid lie below a tombstone.
   */
  private mayBeForgotten(uid: Uid): boolean {
    return this.context.state.tombstones().some((m) => m.uid > uid)
  }

  /** Whoever is marked will have a tombstone when the place is free: nobody is to be ended for a newcomer that is refused then. */
  private wouldReplaceInVain(peer: UniqueAddress): boolean {
    if (this.context.count('down') === 0) return false
    const isAbove = ({ status, uid }: MemberEntry) => status === 'down' && uid > peer.uid
    const mayRun = (m: MemberEntry) => m.status !== 'down' && !sameAddress(m.address, peer.address)
    return this.context.living().some(isAbove) && this.conflicts(peer).some(mayRun)
  }

  /**
   * The highest uid that may be out of reach for a newcomer of this nodeId. Told, so that it can draw a higher one: uids only have to
   * rise, and the clock of a host may have been wrong when the last one was drawn.
   */
  private newestOf({ nodeId, uid }: UniqueAddress): Uid {
    let newest = this.context.state.floor > uid ? this.context.state.floor : uid
    for (const member of this.context.state.members.values())
      if (
        (member.nodeId === nodeId || member.status === 'removed' || member.status === 'down') &&
        member.uid > newest
      )
        newest = member.uid
    return newest
  }

  private refuse(peer: UniqueAddress, reason: JoinRefusal): void {
    const configuration = reason === 'incompatibleConfiguration' ? this.context.settings.configuration : []
    const isPast = reason === 'olderIncarnation' || reason === 'removedIncarnation'
    const above = isPast ? { above: this.newestOf(peer) } : {}
    this.context.send(peer.uid, { type: 'joinRefused', reason, configuration, ...above })
    this.context.publish({ type: 'joinRejected', node: peer, reason })
  }
}
