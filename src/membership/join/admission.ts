/**
 * The member's side of a join: admits, postpones or refuses joiners.
 *
 * A joiner with the nodeId or address of a member replaces it only if the joiner is a higher incarnation and
 * the member is gone: unreachable, refusing connections, or answered for by another uid. For safety, a copied
 * configuration must not remove a healthy member.
 * Rule numbers such as F5 refer to `docs/internals/rules.md`.
 */
import { type Address, NO_UID, sameAddress, type Uid, type UniqueAddress } from '../../base/address.js'
import { type Context, earliest } from '../context/context.js'
import { shutdownPhase } from '../convergence/cluster-shutdown.js'
import { digestOf } from '../model/config-check.js'
import type { Handled } from '../model/handled.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Message } from '../model/messages.js'
import type { Digest, IdentityEvidence, JoinRefusal, JoinRequest, MemberEntry } from '../model/model.js'
import { PACE } from '../model/pacing.js'
import { wholeState } from '../state/deltas.js'
import type { ReadonlyState } from '../state/readonly-state.js'
import { ANSWER_TIMEOUT_SHARE } from './joining.js'

interface PendingJoin {
  readonly peer: UniqueAddress
  readonly request: JoinRequest
  readonly sinceMs: number
  /** The time of its latest request. */
  readonly askedMs: number
}

/** The last two fields only decide on the admission. The others go into the member entry. */
type AdmittedRequest = Handled<
  JoinRequest,
  | 'roles'
  | 'appVersion'
  | 'site'
  | 'hasDisk'
  | 'unknownLabels'
  | 'knowsQuorumSteps'
  | 'configuration'
  | 'proof'
>

export interface AdmissionHooks {
  /** F5: shows the peer which deployment this cluster belongs to. */
  evidenceFor?(peer: Uid): IdentityEvidence
  /** The lowest founding candidate that this non-member hears. */
  names(): { readonly named: Uid; readonly remembers?: boolean }
  /** All other members ended while this node was paused, and it has no quorum alone. */
  isLeftOver(): boolean
  /** This sole member has resumed from a pause and looks for a newer cluster. A joiner would unfence it. */
  isLooking?(): boolean
  /** This node's own detector reports that the process is gone. */
  seesGone(uid: Uid): boolean
  /** This node observes the member and hears it. That overrides stale suspicions after a partition. */
  hears(uid: Uid): boolean
  /** All suspicions of the member may be stale, so it is probed before it is replaced. */
  mayBeCleared?(uid: Uid): boolean
}

/** How long a non-member that answered at a member's address is dialled. */
const INVITE_MS = 30_000

/** The time that a joiner needs to follow an `initJoinAck` with its request. */
const EXPECTED_WAIT_MS = 100

/** The longest time that a welcome is delayed for batching. */
const WELCOME_WAIT_MS = 1000

/** The same for large batches, whose hosts are likely to be overloaded. */
const LARGE_BATCH_WAIT_MS = 5000

/** The retry interval of postponed joins. A new member learns the key bindings within a round trip. */
const IDENTIFY_AGAIN_MS = 10

/** A joiner that has not repeated its request for this long may be gone. */
const ASKS_WITHIN_MS = 3000

/** A joiner is refused if the probe of its predecessor is inconclusive for this long. */
const VERIFY_TIMEOUT_MS = 15_000

export class Admission {
  /** Joins that wait because a member holds their nodeId or address. */
  private readonly pending = new Map<Uid, PendingJoin>()
  /** Joins that wait until the owner of the nodeId is known, or until this node is unfenced. */
  private readonly postponed = new Map<Uid, PendingJoin>()
  /** Nodes that asked before this node was a member. They get an ack when it becomes one. */
  private readonly awaitingAck = new Set<Uid>()

  /** Nodes that got an ack and have not yet requested admission. */
  private readonly expected = new Set<Uid>()
  /** The `membersVersion` at which `expected` was last pruned. */
  private expectedVersion = -1
  /** Admitted, but not yet welcomed. */
  private readonly awaitingWelcome = new Set<Uid>()
  /** When each linked joiner was last welcomed. */
  private readonly welcomedMs = new Map<Uid, number>()
  /** When the first and the latest joiner of the batch were admitted. */
  private batchSinceMs = 0
  private lastAdmittedMs = 0
  /** The size of the state with this batch. It is measured once per batch, as the welcome is built once. */
  private stateSize: StateSize | undefined

  private configuration: Digest | undefined
  /** Non-members that answered at a member's address, and until when they are dialled. */
  private readonly invited = new Map<Uid, { readonly address: Address; readonly untilMs: number }>()

  constructor(
    private readonly context: Context,
    private readonly hooks: AdmissionHooks,
  ) {}

  /** Answers a peer that asks whether this node can admit it. */
  initJoin(from: Uid): void {
    if (this.hooks.isLeftOver()) return this.declineAsNonMember(from)
    if (this.mayAdmit()) {
      this.sendAck(from)
      return
    }
    if (this.context.isMember) return this.context.send(from, { type: 'initJoinNack', reason: 'closing' })
    this.awaitingAck.add(from)
    this.context.send(from, { type: 'initJoinNack', reason: 'notJoined', ...this.hooks.names() })
  }

  /** This node cannot admit joiners, so it answers as a non-member and lets them found a new cluster. */
  private declineAsNonMember(from: Uid): void {
    this.context.send(from, { type: 'initJoinNack', reason: 'notJoined', named: NO_UID })
  }

  /** This node has become a member. It sends an ack to all linked non-members, before their links close. */
  opened(linked: readonly UniqueAddress[]): void {
    for (const { uid } of linked) if (!this.context.state.members.has(uid)) this.awaitingAck.add(uid)
    for (const uid of [...this.awaitingAck].sort()) this.sendAck(uid)
    this.awaitingAck.clear()
  }

  private sendAck(nonMember: Uid): void {
    this.context.send(nonMember, this.acknowledgement(nonMember))
    if (!this.context.state.members.has(nonMember)) this.expected.add(nonMember)
  }

  private acknowledgement(to: Uid): Message {
    const founder = this.context.state.lineage?.founder
    const evidence = this.hooks.evidenceFor?.(to)
    return { type: 'initJoinAck', ...(founder !== undefined && { founder }), ...(evidence && { evidence }) }
  }

  /**
   * Invites a new incarnation that answers at a member's address. It may be a restarted seed that would
   * otherwise found a second cluster. It accepts only with proof that both belong to one deployment (F5).
   */
  invite(nonMember: UniqueAddress): void {
    if (!this.mayAdmit() || this.context.state.members.has(nonMember.uid) || this.invited.has(nonMember.uid))
      return
    if (this.invited.size >= CORE_LIMITS.pendingJoinsMax) return
    this.invited.set(nonMember.uid, { address: nonMember.address, untilMs: this.context.nowMs + INVITE_MS })
    this.context.dialTargets.connect('invitation', nonMember.address, nonMember.uid)
  }

  linkUp(peer: UniqueAddress): void {
    if (this.invited.has(peer.uid) && this.mayAdmit())
      this.context.send(peer.uid, this.acknowledgement(peer.uid))
  }

  linkDown(uid: Uid): void {
    this.pending.delete(uid)
    this.postponed.delete(uid)
    this.awaitingAck.delete(uid)
    this.expected.delete(uid)
    this.awaitingWelcome.delete(uid)
    this.welcomedMs.delete(uid)
  }

  /** Handles a request for admission. A repeated request of an admitted node only repeats the welcome. */
  join(peer: UniqueAddress, request: JoinRequest): void {
    this.expected.delete(peer.uid)
    if (this.hooks.isLeftOver()) return this.declineAsNonMember(peer.uid)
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
    else this.admitOrVerify(join)
  }

  /** If the queue is full, the joiner repeats its request, or asks another member. */
  private postpone(join: PendingJoin): void {
    if (this.postponed.size < CORE_LIMITS.pendingJoinsMax) this.postponed.set(join.peer.uid, join)
  }

  /**
   * Handles the probe of a member that conflicts with a joiner: replaces the member, or refuses the joiner.
   */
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

  /** Admits joiners whose conflicts are resolved, and refuses those that have waited too long. */
  evaluate(): void {
    if (this.awaitingWelcome.size === 0) this.context.dialTargets.setTargets('welcome', [])
    const { membersVersion, members } = this.context.state
    if (membersVersion !== this.expectedVersion)
      for (const uid of this.expected) if (members.has(uid)) this.expected.delete(uid)
    this.expectedVersion = membersVersion
    for (const [uid, { address, untilMs }] of this.invited) {
      const isOver = this.context.state.members.has(uid) || this.hasNewerIncarnation(uid, address)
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
      // No member is replaced for a joiner that may be gone.
      const stillAsks = this.context.nowMs < request.askedMs + ASKS_WITHIN_MS
      if (conflicts.length === 0) {
        this.pending.delete(joiner)
        if (!stillAsks) continue
        // All checks run again: another member may have admitted it meanwhile.
        this.join(request.peer, request.request)
        continue
      }
      for (const holder of conflicts) if (stillAsks && this.isGone(holder)) this.replace(holder)
      const holder = conflicts.find((m) => m.status !== 'down' && !(this.usesLease && this.isMissing(m)))
      if (holder !== undefined && this.context.nowMs >= request.sinceMs + VERIFY_TIMEOUT_MS) {
        this.pending.delete(joiner)
        this.refuse(request.peer, this.conflictReason(holder, request.peer))
      }
    }
  }

  /**
   * Sends the full state to the batch of admitted joiners. Batching is an optimisation: nodes that start
   * together learn of each other in one message.
   */
  welcomeJoiners(): void {
    if (this.awaitingWelcome.size === 0 || this.isGathering) return
    const { state, dates, self, nowMs } = this.context
    const rollCalls = state.answers.bitmaps()
    // Gossip does not count this as delivered: a joiner that has turned to another member drops it.
    const message: Message = {
      type: 'welcome',
      state: wholeState(state),
      date: dates.own(self, nowMs),
      ...(rollCalls && { rollCalls }),
    }
    for (const uid of this.awaitingWelcome) {
      this.welcomedMs.set(uid, nowMs)
      this.context.send(uid, message)
    }
    this.awaitingWelcome.clear()
    this.stateSize = undefined
  }

  /** Whether the batch still waits for more joiners. */
  get isGathering(): boolean {
    return this.awaitingWelcome.size > 0 && this.context.nowMs < this.welcomeAtMs()
  }

  private welcomeAtMs(): number {
    const { size } = this.awaitingWelcome
    const batchSize = size + this.expected.size
    if (this.expected.size > 0 && batchSize >= this.context.state.largeFromMembers) {
      const quietMs = WELCOME_WAIT_MS + this.expected.size * PACE.crowdMs + this.context.worstLagMs * 2
      const longestMs = Math.min(
        LARGE_BATCH_WAIT_MS,
        this.context.settings.joinTimeoutMs * ANSWER_TIMEOUT_SHARE,
      )
      return Math.min(this.lastAdmittedMs + quietMs, this.batchSinceMs + longestMs)
    }
    // In a large cluster, a joiner that misses the batch costs every member a second epoch.
    const affected = this.expected.size + (this.context.isLarge ? this.context.currentMembers().length : 0)
    const waitMs = this.expected.size === 0 ? 0 : EXPECTED_WAIT_MS + affected * PACE.welcomeMs
    return Math.min(
      Math.max(this.batchSinceMs + waitMs, this.lastAdmittedMs + size * PACE.gatherMs),
      this.batchSinceMs + WELCOME_WAIT_MS,
    )
  }

  nextDeadline(): number | undefined {
    const { nowMs } = this.context
    if (this.pending.size + this.invited.size + this.awaitingWelcome.size + this.postponed.size === 0)
      return undefined
    const deadlines = [...this.pending.values()].map(({ sinceMs }) => sinceMs + VERIFY_TIMEOUT_MS)
    for (const { untilMs } of this.invited.values()) deadlines.push(untilMs)
    if (this.awaitingWelcome.size > 0) deadlines.push(this.welcomeAtMs())
    if (this.postponed.size > 0) deadlines.push(nowMs + IDENTIFY_AGAIN_MS)
    return earliest(...deadlines.filter((at) => at > nowMs))
  }

  /** A newer incarnation has joined from the address. Dialling the older uid would reject its links. */
  private hasNewerIncarnation(uid: Uid, address: Address): boolean {
    return this.context
      .currentMembers()
      .some((m) => m.uid > uid && sameAddress(m.address, address) && !this.context.isUnreachable(m.uid))
  }

  /** The joiners whose nodeId or address is held by a member. */
  waiting(): { peer: UniqueAddress; heldBy: readonly Uid[]; sinceMs: number }[] {
    return [...this.pending.values()].map(({ peer, sinceMs }) => {
      return { peer, heldBy: this.conflicts(peer).map((m) => m.uid), sinceMs }
    })
  }

  /** A yielding cluster admits no node, so that joiners find the other cluster. */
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
    // These two refusals are precautions. The joiner retries with a higher uid.
    if (this.mayBeForgotten(peer.uid) || this.wouldReplaceInVain(peer)) return 'olderIncarnation'
    if (shutdownPhase(this.context) !== 'none') return 'shuttingDown'
    if (request.configuration !== undefined && !this.isConfiguredAs(request.configuration))
      return 'incompatibleConfiguration'
    const members = this.context.currentMembers()
    if (
      members.length >= CORE_LIMITS.membersMax ||
      this.context.state.members.size >= CORE_LIMITS.tombstonesMax ||
      !this.hasRoomInWelcome()
    ) {
      return 'clusterFull'
    }
    // A member with this nodeId is probed only once the joiner has the higher uid.
    for (const { nodeId, uid } of this.context.state.members.values())
      if (nodeId === peer.nodeId && uid >= peer.uid) return 'olderIncarnation'
    return undefined
  }

  private hasRoomInWelcome(): boolean {
    if (this.awaitingWelcome.size === 0) this.stateSize = undefined
    this.stateSize ??= new StateSize(this.context.state)
    return this.stateSize.hasRoomForMember
  }

  private isConfiguredAs({ high, low }: Digest): boolean {
    this.configuration ??= digestOf(this.context.settings.configuration)
    return this.configuration.high === high && this.configuration.low === low
  }

  /** Admits the joiner unless a member holds its nodeId or address. Such a member is replaced or probed. */
  private admitOrVerify(join: PendingJoin): void {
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
      // The conflict is with this node, which needs no probe.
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
      .currentMembers()
      .filter((m) => m.uid !== peer.uid && (m.nodeId === peer.nodeId || sameAddress(m.address, peer.address)))
  }

  private conflictReason(holder: MemberEntry, peer: UniqueAddress): JoinRefusal {
    return holder.nodeId === peer.nodeId ? 'duplicateNodeId' : 'addressInUse'
  }

  private isGone(holder: MemberEntry): boolean {
    return (this.isMissing(holder) && !this.usesLease) || this.hooks.seesGone(holder.uid)
  }

  private isMissing({ uid }: MemberEntry): boolean {
    // Suspicions may be stale just after a partition has healed.
    return (
      this.context.isUnreachable(uid) && !this.hooks.hears(uid) && this.hooks.mayBeCleared?.(uid) !== true
    )
  }

  /** An unreachable member may hold the lease and survive, so it is not replaced before the lease decides. */
  private get usesLease(): boolean {
    return this.context.settings.downing.decidesByLease === true
  }

  private replace(holder: MemberEntry): void {
    if (holder.uid === this.context.self) return
    this.context.state.changeMember(holder.uid, { status: 'down', downReason: 'replaced' })
  }

  private admit({ peer, request }: { peer: UniqueAddress; request: AdmittedRequest }): void {
    this.context.state.addMember({
      uid: peer.uid,
      nodeId: peer.nodeId,
      address: peer.address,
      roles: request.roles,
      appVersion: request.appVersion,
      site: request.site,
      hasDisk: request.hasDisk,
      unknownLabels: request.unknownLabels,
      knowsQuorumSteps: request.knowsQuorumSteps,
      status: 'joining',
      upNumber: 0,
      cause: 'none',
      downReason: 'none',
    })
    this.stateSize?.addMember(this.context.state.members.get(peer.uid) as MemberEntry)
    // The search stops dialling a node once it is a member, which would close the link before the welcome.
    this.context.dialTargets.keep('welcome', peer.address)
    this.welcome(peer.uid)
  }

  /** Queues a welcome, unless a recent one may still be in flight. */
  private welcome(uid: Uid): void {
    // Repeated requests must not extend the batch.
    if (this.awaitingWelcome.has(uid)) return
    const againMs = this.context.isLarge
      ? this.context.scaledDelayMs(PACE.welcomeAgainMs)
      : this.context.currentMembers().length * PACE.welcomeAgainMs
    if (this.context.nowMs < (this.welcomedMs.get(uid) ?? Number.NEGATIVE_INFINITY) + againMs) return
    if (this.awaitingWelcome.size === 0) this.batchSinceMs = this.context.nowMs
    this.lastAdmittedMs = this.context.nowMs
    this.awaitingWelcome.add(uid)
  }

  /**
   * Whether the uid is below a tombstone, which happens if the joiner's clock is behind. The watermark may
   * rise to that tombstone concurrently, and other members would then treat the joiner as removed.
   */
  private mayBeForgotten(uid: Uid): boolean {
    return this.context.state.tombstones().some((m) => m.uid > uid)
  }

  /** A downed member's future tombstone will get the joiner refused, so no member is replaced for it. */
  private wouldReplaceInVain(peer: UniqueAddress): boolean {
    if (this.context.count('down') === 0) return false
    const isAbove = ({ status, uid }: MemberEntry) => status === 'down' && uid > peer.uid
    const mayRun = (m: MemberEntry) => m.status !== 'down' && !sameAddress(m.address, peer.address)
    return this.context.currentMembers().some(isAbove) && this.conflicts(peer).some(mayRun)
  }

  /**
   * The uid that this joiner must exceed. It is sent with the refusal, so that a node with a wrong clock can
   * draw a higher one.
   */
  private uidToExceed({ nodeId, uid }: UniqueAddress): Uid {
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
    const needsHigherUid = reason === 'olderIncarnation' || reason === 'removedIncarnation'
    const above = needsHigherUid ? { above: this.uidToExceed(peer) } : {}
    this.context.send(peer.uid, { type: 'joinRefused', reason, configuration, ...above })
    this.context.publish({ type: 'joinRejected', node: peer, reason })
  }
}

/** A member's record, its uid, its stamp and its commitment. */
const MEMBER_BYTES = 28 + 8 + 8 + 2

/** What a current member may add: a presence with a view and flags, three record heads, and roll call bits. */
const OWNED_BYTES = 24 + 10 + 6 + (12 + 8 + 12) + 1

const PAIR_BYTES = 4

/** A string's length, or a reference to a string. */
const FIELD_BYTES = 2

/** Left free for the rest of the message, and for one more member with the most roles and metadata. */
const SPARE_BYTES = 32 * 1024
const SPARE_STRINGS = 256

/**
 * An upper bound on the encoded size of the whole state. A welcome is one message, so this limits the number of
 * members. A test compares the bound with the encoder.
 *
 * Suspicions and the content of broadcasts are left out. They pass, and a joiner repeats its request meanwhile.
 */
export class StateSize {
  bytes = 0
  /** The encoder writes equal strings and equal role lists once. */
  private readonly strings = new Set<string>()
  private readonly roleLists = new Set<string>()

  constructor(state: ReadonlyState) {
    for (const member of state.members.values()) this.addMember(member)
    for (const { metadata } of state.metadata.values()) {
      this.bytes += metadata.length * PAIR_BYTES
      for (const pair of metadata) this.addStrings(pair)
    }
  }

  get hasRoomForMember(): boolean {
    return (
      this.bytes + SPARE_BYTES <= CORE_LIMITS.messageBytesMax &&
      this.strings.size + SPARE_STRINGS <= CORE_LIMITS.messageStringsMax
    )
  }

  addMember(member: MemberEntry): void {
    const { nodeId, address, appVersion, roles, site, hasDisk, unknownLabels = [], status } = member
    this.bytes += MEMBER_BYTES + (status === 'removed' ? 0 : OWNED_BYTES)
    // Each name of a site travels as a role, after a control character for its kind.
    const labels = Object.entries(site ?? {}).map(([kind, name]) => `\0${kind.charAt(0)}${name}`)
    if (hasDisk !== undefined) labels.push(`\0${Number(hasDisk)}`)
    const list = [...roles, ...labels, ...unknownLabels]
    this.addStrings([nodeId, address.host, appVersion, ...list])
    const key = list.join('\n')
    if (this.roleLists.has(key)) return
    this.roleLists.add(key)
    this.bytes += 1 + list.length * FIELD_BYTES
  }

  private addStrings(texts: readonly string[]): void {
    for (const text of texts) {
      if (this.strings.has(text)) continue
      this.strings.add(text)
      this.bytes += FIELD_BYTES + Buffer.byteLength(text)
    }
  }
}
