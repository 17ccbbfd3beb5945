/**
 * This node's replica of the membership state, a delta CRDT: entries, version vector, digest and change log.
 * `merge` is commutative, associative, idempotent and monotone, and never revives a tombstone. The class
 * knows nothing about links or time. `model/model.ts` describes the entries.
 *
 * A removed incarnation remains as a tombstone until every member knows of the removal and the *floor* (the
 * tombstone watermark) has passed it. The floor is a uid, and uids are ordered by start time. A non-member at
 * or below the floor was removed or is too old to join, so it stays out at no cost in memory.
 */
import { type Address, NO_UID, type Uid } from '../../base/address.js'
import { VectorDigest } from '../../base/hash.js'
import { EntryTable } from '../collections/entry-table.js'
import { noteMembersChanged } from '../collections/shared-caches.js'
import { Slots } from '../collections/slots.js'
import { hasOnlyRows, stamped } from '../model/entry-factories.js'
import type {
  Broadcast,
  BroadcastsEntry,
  Delta,
  Lineage,
  MemberEntry,
  Metadata,
  MetadataEntry,
  PresenceEntry,
  RowsEntry,
} from '../model/model.js'
import { SIZE_THRESHOLDS } from '../model/size-thresholds.js'
import { ChangeLog, type ItemKind } from './change-log.js'
import { CommittedMembers } from './committed-members.js'
import { compareMemberEntries, hidesPromotion, statusRank, withPromotion } from './entry-order.js'
import { HighWaterMarks } from './high-water-marks.js'
import { mergeLineages } from './lineage.js'
import { type CountedMembers, countMembers } from './member-counts.js'
import { shownStatus } from './member-status.js'
import { RollCallAnswers } from './roll-call-answers.js'
import { type VectorLookup, VersionVector } from './version-vector.js'

/** The fields of a member entry that a local change may set. */
export type MemberChange = Partial<Pick<MemberEntry, 'status' | 'upNumber' | 'cause' | 'downReason'>>

/** Entry kinds that only their own member writes. They are deleted when it is removed. */
const OWNED_KINDS = ['rows', 'presence', 'metadata', 'broadcasts'] as const satisfies readonly ItemKind[]
type OwnedKind = (typeof OWNED_KINDS)[number]

/** The presence of a member that has not written one yet. */
const INITIAL_PRESENCE = {
  rollCall: 0,
  cut: 0,
  reportNumber: 0,
  reportLeader: NO_UID,
  exitConfirmed: false,
  shuttingDown: false,
} as const

/** Every member's first sequence number is reserved for its admission. */
export const ADMISSION_SEQ = 1

export type VectorComponent = readonly [origin: Uid, seq: number]

/**
 * Whether a presence update only answers a roll call or acknowledges an epoch. Every member sends such
 * updates, so gossip batches them instead of treating them as urgent.
 */
function onlyAnswers(before: PresenceEntry | undefined, after: PresenceEntry): boolean {
  return (
    (before?.cut ?? 0) === after.cut &&
    (before?.exitConfirmed ?? false) === after.exitConfirmed &&
    (before?.shuttingDown ?? false) === after.shuttingDown &&
    (before?.floor ?? after.floor) === after.floor
  )
}

/** The unstamped fields that describe the cluster as a whole. */
export type ClusterIdentity = Pick<Delta, 'lineage' | 'yieldsTo' | 'yieldsBy'>

const NOWHERE: readonly Address[] = []

export class ReplicatedState {
  readonly slots = new Slots()
  /** Includes tombstones. */
  readonly members = new EntryTable<MemberEntry>(this.slots)
  readonly presences = new EntryTable<PresenceEntry>(this.slots)
  /** Rows, metadata and broadcasts are sparse, so they use plain maps. */
  readonly rows = new Map<Uid, RowsEntry>()
  readonly metadata = new Map<Uid, MetadataEntry>()
  readonly broadcasts = new Map<Uid, BroadcastsEntry>()
  readonly vector = new VersionVector(this.slots)
  /**
   * Digest of the version vector over current members only. Nodes prune tombstones at different times, and
   * their digests must agree meanwhile.
   */
  readonly digest = new VectorDigest()
  readonly log = new ChangeLog(this.slots)
  readonly committed = new CommittedMembers(this.slots)
  readonly answers: RollCallAnswers = new RollCallAnswers(this, () => this.answersChanged())
  /** The tombstone watermark: non-members up to this uid can never join. It only rises. */
  floor: Uid = NO_UID
  /** Incremented when the floor rises. */
  floorVersion = 0
  /**
   * Identifies the cluster; undefined until this node founds or joins one. The lineage has no stamp and
   * is piggybacked on deltas, so code that changes it must make a stamped change in the same step.
   */
  lineage: Lineage | undefined
  /** Addresses of the cluster that this one yields to. Spreads like the lineage. */
  yieldsTo: readonly Address[] = NOWHERE
  /** The member that decided to yield. */
  yieldsBy: Uid | undefined
  private cachedIdentity: ClusterIdentity = {}
  /**
   * Incremented on every change except to the cluster identity. Components use this and the narrower counters
   * below as cache keys.
   */
  version = 0
  /** Incremented when a member entry changes. */
  membersVersion = 0
  /** Incremented when a rows entry changes. */
  rowsVersion = 0
  readonly suspicionCounts = new SuspicionCounts()
  /** Incremented when a presence changes. */
  presencesVersion = 0
  /** Incremented when a member's metadata changes. */
  metadataVersion = 0
  /** Incremented when a broadcasts entry changes. */
  broadcastsVersion = 0
  /** Incremented when a member answers a newer roll call. */
  rollCallVersion = 0
  /** Incremented when a member confirms its exit. */
  exitConfirmationsVersion = 0

  /** The end of the change log at the last call of `changedSince`. */
  viewedEnd = 0

  /** The neighbour that delivered the highest epoch, or undefined if this node started it. */
  newestEpochFrom: Uid | undefined

  private cachedMembers = countMembers([])
  private countedVersion = 0

  /** Cache for `newest`. Cleared on a removal, since the removed member may have held a maximum. */
  private cachedNewest: HighWaterMarks | undefined

  constructor(
    readonly self: Uid,
    readonly largeFromMembers = SIZE_THRESHOLDS.largeFromMembers,
  ) {}

  get rowCount(): number {
    return this.suspicionCounts.count
  }

  get newest(): HighWaterMarks {
    if (this.cachedNewest === undefined) {
      this.cachedNewest = new HighWaterMarks()
      this.cachedNewest.noteRollCall(this.answers.newest)
      for (const entry of this.rows.values()) this.cachedNewest.noteRows(entry)
      for (const entry of this.presences.values()) this.cachedNewest.note(entry)
    }
    return this.cachedNewest
  }

  /** Returns the member's entry unless it is unknown or removed. The member may be down or unreachable. */
  currentMember(uid: Uid): MemberEntry | undefined {
    const entry = this.members.get(uid)
    return entry?.status === 'removed' ? undefined : entry
  }

  /**
   * Returns the newest roll call that the member is known to have answered, or 0. Its `position` among the current
   * members saves a lookup.
   */
  answeredBy(uid: Uid, position?: number): number {
    const inPresence = this.newest.rollCallInPresences === 0 ? 0 : (this.presences.get(uid)?.rollCall ?? 0)
    return Math.max(inPresence, this.answers.of(uid, position))
  }

  /** Returns the entries of removed members, in uid order. */
  tombstones(): readonly MemberEntry[] {
    return this.counted().tombstones
  }

  /** Returns the member entries with their statistics; the same object until an entry changes. */
  counted(): CountedMembers {
    if (this.countedVersion === this.membersVersion) return this.cachedMembers
    noteMembersChanged(this.self)
    this.cachedMembers = countMembers(this.members.values())
    this.countedVersion = this.membersVersion
    return this.cachedMembers
  }

  /** Whether the incarnation was removed and pruned, or is too old to join. */
  isForgotten(uid: Uid): boolean {
    return uid <= this.floor && !this.members.has(uid)
  }

  /** True if the origin was pruned, which implies that every member has all its changes. */
  knowsAllOf(origin: Uid): boolean {
    return origin <= this.floor && !this.vector.has(origin)
  }

  /** Whether this node has the change with this stamp, or one that superseded it. */
  knows(origin: Uid, seq: number): boolean {
    return (this.vector.get(origin) ?? 0) >= seq || this.knowsAllOf(origin)
  }

  /** Adds a member. A node that adds itself forms a cluster; as the only voter, it is committed at once. */
  addMember(entry: Omit<MemberEntry, 'origin' | 'seq'>): void {
    const seq = this.nextSeq()
    this.storeMember(stamped(entry, this.self, seq), undefined)
    if (entry.uid === this.self) this.storeCommitted([entry.uid], [[this.self, seq]], undefined)
  }

  /**
   * Marks members as committed. The caller must make a stamped change in the same step, because that stamp is
   * what announces the commit.
   */
  commit(uids: readonly Uid[]): void {
    const next = Math.max(this.vector.get(this.self) ?? 0, ADMISSION_SEQ) + 1
    this.storeCommitted(uids, [[this.self, next]], undefined)
  }

  /** Advances a member's status. Does nothing unless the new status is higher. */
  changeMember(uid: Uid, change: MemberChange): void {
    const current = this.members.get(uid)
    if (current === undefined) return
    const next = { ...current, ...change }
    if (statusRank(next.status) <= statusRank(current.status)) return
    this.storeMember(stamped(next, this.self, this.nextSeq()), undefined)
  }

  putRows({ rollCall, rows }: Omit<RowsEntry, 'observer' | 'seq'>): void {
    this.storeRows({ observer: this.self, seq: this.nextSeq(), rollCall, rows }, undefined)
  }

  /** This node's presence, or the defaults if it has not written one. */
  get ownPresence(): Omit<PresenceEntry, 'uid' | 'seq' | 'floor'> {
    return this.presences.get(this.self) ?? INITIAL_PRESENCE
  }

  /** Replaces this node's presence. The entry carries the current floor, which is how the floor spreads. */
  putPresence(change: Omit<PresenceEntry, 'uid' | 'seq' | 'floor'>): void {
    this.storePresence({ ...change, uid: this.self, seq: this.nextSeq(), floor: this.floor }, undefined)
  }

  putMetadata(metadata: Metadata): void {
    this.storeMetadata({ uid: this.self, metadata, seq: this.nextSeq() }, undefined)
  }

  putBroadcasts(sent: number, broadcasts: readonly Broadcast[]): void {
    this.storeBroadcasts({ uid: this.self, sent, broadcasts, seq: this.nextSeq() }, undefined)
  }

  /** Raises the tombstone watermark. For safety, it may only pass removals that every member knows of. */
  raiseFloor(floor: Uid): void {
    if (floor <= this.floor) return
    this.floor = floor
    this.floorVersion++
    this.version++
  }

  /** Prunes a tombstone at or below the floor, together with its version vector component. */
  forget(uid: Uid): void {
    if (uid > this.floor || this.members.get(uid)?.status !== 'removed') return
    this.version++
    this.membersVersion++
    this.members.delete(uid)
    this.slots.release(uid)
  }

  /**
   * Removes the members that a neighbour has already removed and pruned: those at or below its floor and
   * missing from its vector. This node may be one of them.
   *
   * Entries that the neighbour has not received yet are skipped, because a joiner may have been admitted with
   * a uid below a floor that was still spreading.
   */
  removePrunedByPeer(vector: VectorLookup, floor: Uid): void {
    for (const entry of this.members.values()) {
      const { uid, status, origin, seq } = entry
      if (uid > floor) break
      if (vector.has(uid) || status === 'removed') continue
      if ((vector.get(origin) ?? (origin > floor ? 0 : seq)) < seq) continue
      // The peer's tombstone is gone, so only this node's entry shows whether the member left gracefully.
      const downReason = this.presences.get(uid)?.exitConfirmed === true ? 'none' : 'strategy'
      if (shownStatus(entry) === 'exiting')
        this.changeMember(uid, { status: 'removed', cause: 'left', downReason })
      else this.changeMember(uid, { status: 'removed', cause: 'downed' })
    }
  }

  /**
   * Merges a neighbour's delta. The floor goes first, because the sender has pruned what is below it. Members
   * go next, because other entries are stored only for current members.
   */
  merge(delta: Delta, from: Uid): void {
    this.lineage = mergeLineages(this.lineage, delta.lineage)
    // Ignore a removed sender: unaware of its removal, it may be yielding to this very cluster.
    if (
      this.yieldsTo.length === 0 &&
      delta.yieldsTo !== undefined &&
      this.members.get(from)?.status !== 'removed'
    ) {
      this.yieldsTo = delta.yieldsTo
      this.yieldsBy = delta.yieldsBy
    }
    if (hasOnlyRows(delta)) this.mergeRows(delta.rows, from)
    else this.mergeEntries(delta, from)
  }

  private mergeRows(entries: readonly RowsEntry[], from: Uid): void {
    for (let i = 0; i < entries.length; i++) {
      const entry = entries[i] as RowsEntry
      const known = this.rows.get(entry.observer)?.seq ?? 0
      if (this.isNewer('rows', entry.observer, entry.seq, known, from)) this.storeRows(entry, from)
    }
  }

  private mergeEntries(delta: Delta, from: Uid): void {
    const floorBefore = this.floor
    const isJoiner = this.members.size === 0
    for (const { floor } of delta.presences) this.raiseFloor(floor)
    const unknown = this.uidsWithoutSlot(delta, floorBefore, isJoiner)
    if (unknown.length > 0) this.slots.allocate(unknown)
    const hiddenPromotions: Uid[] = []
    const promotedLeavers: MemberEntry[] = []
    for (const entry of delta.members) {
      // Skip stale entries of pruned members. A joiner keeps all tombstones, because one below the floor may
      // be recent and other members may learn of it from this node.
      const isPast = (entry.status === 'removed' && !isJoiner) || entry.uid <= floorBefore
      if (isPast && this.isForgotten(entry.uid)) continue
      const current = this.members.get(entry.uid)
      const isNewer = current === undefined || (current !== entry && compareMemberEntries(entry, current) > 0)
      if (current !== undefined && hidesPromotion(entry, current)) hiddenPromotions.push(entry.uid)
      const leaver = current && (isNewer ? withPromotion(entry, current) : withPromotion(current, entry))
      if (leaver !== undefined) promotedLeavers.push(leaver)
      if (isNewer) this.storeMember(entry, from)
      else if (current.seq === entry.seq && current.origin === entry.origin)
        this.log.noteKnownBy(from, 'member', this.slots.slotOf(entry.uid) as number)
      this.recordStamp(entry.origin, entry.seq, from, isNewer)
    }
    this.mergeRows(delta.rows, from)
    for (const entry of delta.presences) {
      const known = this.presences.seqOf(entry.uid)
      if (this.isNewer('presence', entry.uid, entry.seq, known, from)) this.storePresence(entry, from)
    }
    for (const entry of delta.metadata) {
      const known = this.metadata.get(entry.uid)?.seq ?? 0
      if (this.isNewer('metadata', entry.uid, entry.seq, known, from)) this.storeMetadata(entry, from)
    }
    for (const entry of delta.broadcasts) {
      const known = this.broadcasts.get(entry.uid)?.seq ?? 0
      if (this.isNewer('broadcasts', entry.uid, entry.seq, known, from)) this.storeBroadcasts(entry, from)
    }
    for (const [origin, seq] of delta.vector) this.recordStamp(origin, seq, from, false)
    if (delta.settled !== undefined) this.storeCommitted(delta.settled, this.leaderStamps(delta), from)
    // A `down` entry has hidden a concurrent promotion. Committing the member keeps it a voter.
    if (hiddenPromotions.length > 0) this.storeCommitted(hiddenPromotions, [], undefined)
    for (const leaver of promotedLeavers)
      this.storeMember(stamped(leaver, this.self, this.nextSeq()), undefined)
  }

  /** Returns the leader stamps that imply knowledge of the members that the delta commits. */
  private leaderStamps({ presences }: Delta): readonly VectorComponent[] {
    const entries = presences.filter(({ cut }) => cut > 0)
    const leader = this.presences.get(this.newest.startedEpoch.leader)
    if (entries.length === 0 && leader !== undefined) entries.push(leader)
    return entries.map(({ uid, seq }) => [uid, seq])
  }

  /** Returns the uids in the delta that need a slot, so that they can be allocated in one batch. */
  private uidsWithoutSlot(delta: Delta, floorBefore: Uid, isJoiner: boolean): readonly Uid[] {
    const unknown: Uid[] = []
    const note = (uid: Uid, isStoredAnyway: boolean): void => {
      if (this.slots.slotOf(uid) === undefined && (isStoredAnyway || !this.isForgotten(uid)))
        unknown.push(uid)
    }
    let last: Uid | undefined
    for (const { uid, origin, status } of delta.members) {
      note(uid, (status !== 'removed' || isJoiner) && uid > floorBefore)
      if (origin !== last) note(origin, false)
      last = origin
    }
    for (const [origin] of delta.vector) note(origin, false)
    return unknown
  }

  /** Returns the slots of members whose entry or metadata changed at or after `cursor`. */
  changedSince(cursor: number): number[] {
    this.viewedEnd = this.log.end
    const slots: number[] = []
    this.log.since(cursor, NO_UID, (kind, slot) => {
      if (kind === 'member' || kind === 'metadata') slots.push(slot)
    })
    return slots
  }

  /** Returns the same object until one of its fields changes. */
  clusterIdentity(): ClusterIdentity {
    const { lineage, yieldsTo, yieldsBy } = this
    if (this.cachedIdentity.lineage !== lineage || (this.cachedIdentity.yieldsTo ?? NOWHERE) !== yieldsTo)
      this.cachedIdentity = {
        ...(lineage && { lineage }),
        ...(yieldsTo.length > 0 && { yieldsTo, yieldsBy }),
      }
    return this.cachedIdentity
  }

  /**
   * Returns the version vector to send. It omits members that have changed nothing since their admission,
   * except this node and those at or below the floor, whose absence would mean "pruned".
   */
  compactVector(): VectorComponent[] {
    return this.vector.above(ADMISSION_SEQ, this.floor, this.self)
  }

  /** Whether a member's own entry is newer than the `known` one. Records its stamp in either case. */
  private isNewer(kind: OwnedKind, uid: Uid, seq: number, known: number, from: Uid): boolean {
    if (seq === known) {
      this.log.noteKnownBy(from, kind, this.slotOf(uid))
      return false
    }
    const isNewer = seq > known && this.currentMember(uid) !== undefined
    this.recordStamp(uid, seq, from, isNewer)
    return isNewer
  }

  private storeMember(entry: MemberEntry, from: Uid | undefined): void {
    const { uid } = entry
    const slot = this.slotOf(uid)
    const before = this.members.at(slot)
    const wasCurrent = before !== undefined && before.status !== 'removed'
    this.members.put(slot, entry)
    // Knowing a member implies knowing its admission stamp.
    if (this.vector.at(slot) < ADMISSION_SEQ) this.vector.put(slot, ADMISSION_SEQ)
    if (before !== undefined && this.vector.get(before.origin) === before.seq)
      this.keepStamp(before.origin, slot, ['member'])
    this.membersVersion++
    this.logChange('member', slot, from)
    const isCurrent = entry.status !== 'removed'
    if (wasCurrent !== isCurrent) this.updateDigest(slot, this.vector.at(slot), undefined)
    if (isCurrent) return
    this.suspicionCounts.replace(this.rows.get(uid), undefined)
    if (this.rows.delete(uid)) this.rowsVersion++
    this.presences.delete(uid)
    this.cachedNewest = undefined
    this.metadata.delete(uid)
    this.broadcasts.delete(uid)
    if (this.vector.has(uid)) this.keepStamp(uid, slot, OWNED_KINDS)
    for (const kind of OWNED_KINDS) this.log.forget(kind, slot)
    this.committed.delete(uid)
    this.log.forget('settled', slot)
  }

  /** Commits the current members among `uids`. See `CommittedMembers` for `impliedBy`. */
  private storeCommitted(
    uids: readonly Uid[],
    impliedBy: readonly VectorComponent[],
    from: Uid | undefined,
  ): void {
    for (const uid of uids) {
      const slot = this.slots.slotOf(uid)
      if (slot === undefined || (this.members.at(slot)?.status ?? 'removed') === 'removed') continue
      if (this.committed.hasSlot(slot)) {
        if (from !== undefined) this.log.noteKnownBy(from, 'settled', slot)
        continue
      }
      this.committed.put(slot, impliedBy)
      this.logChange('settled', slot, from, false)
    }
  }

  private storeRows(entry: RowsEntry, from: Uid | undefined): void {
    this.suspicionCounts.replace(this.rows.get(entry.observer), entry)
    this.rows.set(entry.observer, entry)
    this.cachedNewest?.noteRows(entry)
    this.rowsVersion++
    this.logChange('rows', this.slotOf(entry.observer), from)
  }

  private storePresence(entry: PresenceEntry, from: Uid | undefined): void {
    const slot = this.slotOf(entry.uid)
    const before = this.presences.at(slot)
    if ((before?.rollCall ?? 0) !== entry.rollCall) this.rollCallVersion++
    if ((before?.exitConfirmed ?? false) !== entry.exitConfirmed) this.exitConfirmationsVersion++
    const isAnswer = entry.rollCall <= this.newest.rollCall && onlyAnswers(before, entry)
    this.presences.put(slot, entry)
    this.presencesVersion++
    const { startedEpoch } = this.newest
    this.newest.note(entry)
    if (startedEpoch !== this.newest.startedEpoch) this.newestEpochFrom = from
    this.logChange('presence', slot, from, !isAnswer)
  }

  private answersChanged(): void {
    this.cachedNewest?.noteRollCall(this.answers.newest)
    this.rollCallVersion++
    this.version++
    this.log.advance()
  }

  private storeMetadata(entry: MetadataEntry, from: Uid | undefined): void {
    this.metadata.set(entry.uid, entry)
    this.metadataVersion++
    this.logChange('metadata', this.slotOf(entry.uid), from)
  }

  private storeBroadcasts(entry: BroadcastsEntry, from: Uid | undefined): void {
    this.broadcasts.set(entry.uid, entry)
    this.broadcastsVersion++
    this.logChange('broadcasts', this.slotOf(entry.uid), from)
  }

  private logChange(kind: ItemKind, slot: number, from: Uid | undefined, isUrgent = true): void {
    this.version++
    this.log.append(kind, slot, from, isUrgent)
  }

  /** Allocates this node's next sequence number. The caller must store an entry with it. */
  private nextSeq(): number {
    const slot = this.slotOf(this.self)
    const seq = Math.max(this.vector.at(slot), ADMISSION_SEQ) + 1
    this.raiseVector(slot, seq)
    this.log.forget('vector', slot)
    return seq
  }

  /**
   * Raises the version vector to a stamp received from a neighbour. Deltas have no gaps, so all earlier
   * changes of the origin are known too. The stamp gets its own log item unless a stored entry `carries` it.
   */
  private recordStamp(origin: Uid, seq: number, from: Uid, carries: boolean): void {
    // Only this node advances its own sequence.
    if (origin === this.self || this.isForgotten(origin)) return
    const slot = this.slotOf(origin)
    if (seq <= this.vector.at(slot)) return
    this.raiseVector(slot, seq)
    if (carries) this.log.forget('vector', slot)
    else this.logChange('vector', slot, from, false)
  }

  /**
   * Logs the origin's newest stamp separately, because the entries in `slot` that carried it are being
   * replaced. A small cluster sends it on all links. A large one sends it only where they were not sent.
   */
  private keepStamp(origin: Uid, slot: number, kinds: readonly ItemKind[]): void {
    if (this.members.size < this.largeFromMembers)
      this.log.append('vector', this.slotOf(origin), undefined, false)
    else for (const kind of kinds) this.log.leaveStamp(kind, slot, this.slotOf(origin))
  }

  private raiseVector(slot: number, seq: number): void {
    const status = this.members.at(slot)?.status
    if (status !== undefined && status !== 'removed') this.updateDigest(slot, this.vector.at(slot), seq)
    this.vector.put(slot, seq)
  }

  /** Updates a member's component in the digest. If `to` is undefined, toggles the component in or out. */
  private updateDigest(slot: number, from: number, to: number | undefined): void {
    const { highs, lows } = this.slots.uidIndex
    this.digest.exchange(highs[slot] as number, lows[slot] as number, from, to)
  }

  /** Returns the uid's slot, allocating one if needed. */
  private slotOf(uid: Uid): number {
    const slot = this.slots.slotOf(uid)
    if (slot !== undefined) return slot
    this.slots.allocate([uid])
    return this.slots.slotOf(uid) as number
  }
}

/**
 * Running totals over all observers' rows. They are maintained incrementally, because every message reads
 * them while members are suspected.
 *
 * A *row* is one observer's report that a member is unreachable or stalled. `ReplicatedState` updates the
 * totals.
 */
class SuspicionCounts {
  /** The total number of rows. */
  count = 0
  /** For each suspected member, the number of observers that report it unreachable. */
  readonly bySuspect = new Map<Uid, number>()

  /** Updates the totals when an observer's entry is replaced. */
  replace(before: RowsEntry | undefined, after: RowsEntry | undefined): void {
    if (after !== undefined) this.add(after, 1)
    if (before !== undefined) this.add(before, -1)
  }

  private add({ rows }: RowsEntry, sign: 1 | -1): void {
    this.count += sign * rows.length
    for (let i = 0; i < rows.length; i++) {
      const { subject, status } = rows[i]!
      if (status !== 'unreachable') continue
      const observers = (this.bySuspect.get(subject) ?? 0) + sign
      if (observers === 0) this.bySuspect.delete(subject)
      else this.bySuspect.set(subject, observers)
    }
  }
}
