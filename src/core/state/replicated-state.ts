/**
 * The replicated state of one node: entries, version vector, digest and learn log. A join-semilattice: `merge` is
 * commutative, associative, idempotent and monotone, and a tombstone is never overwritten (property-tested).
 * It knows nothing of links, time or leaders.
 *
 * Removed incarnations are remembered as tombstones until they lie below the *floor* and every member knows of them. The floor is
 * a uid, and uids are ordered by start: an incarnation up to the floor that is no member has been removed, or is too old to
 * become one. So what was removed stays out for good, and remembering it costs nothing.
 */

import { Table } from '../collections/entry-table.js'
import { Seats } from '../collections/slots.js'
import { type Address, NO_UID, type Uid } from '../model/address.js'
import { deltaOf, hasOnlyRows, stamped } from '../model/entry-factories.js'
import { VectorDigest } from '../model/hash.js'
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
import { type ItemKind, LearnLog } from './change-log.js'
import { Settled } from './committed-members.js'
import { compareMemberEntries, hidesThatItWasUp, statusRank } from './entry-order.js'
import { Newest } from './high-water-marks.js'
import { mergeLineages } from './lineage.js'
import { RowTally } from './suspicion-counts.js'
import { type Knowledge, VersionVector } from './version-vector.js'

/** What a member entry may be given locally; identity and stamp are not among it. */
export type MemberChange = Partial<Pick<MemberEntry, 'status' | 'upNumber' | 'cause' | 'downReason'>>

/** What a member says of itself; it goes with its membership. */
const OWNED_KINDS = ['rows', 'presence', 'metadata', 'broadcasts'] as const satisfies readonly ItemKind[]
type OwnedKind = (typeof OWNED_KINDS)[number]

/** Of a member that has not spoken. */
const SILENT = {
  rollCall: 0,
  cut: 0,
  reportNumber: 0,
  reportLeader: NO_UID,
  exitConfirmed: false,
  shuttingDown: false,
} as const

const ADMISSION_SEQ = 1

type VectorComponent = readonly [origin: Uid, seq: number]

/** Whether a presence only answers: a roll call, or a cut. There are as many answers as members, and they can wait for each other. */
function onlyAnswers(before: PresenceEntry | undefined, after: PresenceEntry): boolean {
  return (
    (before?.cut ?? 0) === after.cut &&
    (before?.exitConfirmed ?? false) === after.exitConfirmed &&
    (before?.shuttingDown ?? false) === after.shuttingDown &&
    (before?.floor ?? after.floor) === after.floor
  )
}

/** What concerns the cluster as a whole. */
export type Agreement = Pick<Delta, 'lineage' | 'yieldsTo' | 'yieldsBy'>

const NOWHERE: readonly Address[] = []

export class ReplicatedState {
  readonly self: Uid
  readonly seats = new Seats()
  /** Tombstones included. */
  readonly members = new Table<MemberEntry>(this.seats)
  readonly presences = new Table<PresenceEntry>(this.seats)
  /** Of few members at a time, as are metadata and broadcasts. */
  readonly rows = new Map<Uid, RowsEntry>()
  readonly metadata = new Map<Uid, MetadataEntry>()
  readonly broadcasts = new Map<Uid, BroadcastsEntry>()
  readonly vector = new VersionVector(this.seats)
  /**
   * Of the components of living members: removed ones are forgotten at different times, and two nodes that know the same must
   * agree meanwhile.
   */
  readonly digest = new VectorDigest()
  readonly log = new LearnLog(this.seats)
  readonly settled = new Settled(this.seats)
  /** Incarnations up to here that are not among the members are out for good. Only rises. */
  floor: Uid = NO_UID
  /** Rises with the floor. */
  floorVersion = 0
  /**
   * Which cluster this is; undefined in one that was founded by a node of 9bb8f11 or older. It has no stamp of its own: it goes with every
   * delta, and whoever changes it changes something else in the same step.
   */
  lineage: Lineage | undefined
  /** Where the cluster is that this one gives way to; spreads like the lineage. */
  yieldsTo: readonly Address[] = NOWHERE
  /** Who has decided that. */
  yieldsBy: Uid | undefined
  private agreed: Agreement = {}
  /** Rises with every change of anything. */
  version = 0
  /** Rises when a member entry changes. */
  membersVersion = 0
  /** Rises when a rows entry changes. */
  rowsVersion = 0
  readonly tally = new RowTally()
  /** Tombstones of members that this node had heard give up their vote. */
  readonly voteless = new WeakSet<MemberEntry>()
  /** Rises when a member's metadata changes. */
  metadataVersion = 0
  /** Rises when a broadcast arrives. */
  broadcastsVersion = 0
  /** Rises when a member answers a newer roll call. */
  rollCallVersion = 0
  /** Rises when a member says its last word. */
  lastWordsVersion = 0

  /** Where the learn log ended when `changedSince` was asked last. */
  viewedEnd = 0

  /** Who told of the highest epoch; undefined where this node has cut it. */
  newestCutFrom: Uid | undefined

  /** Somebody has reported an epoch without a view, as members of 9bb8f11 and older do. */
  hasHeardOld = false

  private removed: { readonly version: number; readonly entries: readonly MemberEntry[] } | undefined

  /** Undefined when somebody has gone who may have held the highest of something. */
  private summary: Newest | undefined

  constructor(self: Uid) {
    this.self = self
  }

  get rowCount(): number {
    return this.tally.count
  }

  get newest(): Newest {
    if (this.summary === undefined) {
      this.summary = new Newest()
      for (const entry of this.rows.values()) this.summary.noteRows(entry)
      for (const entry of this.presences.values()) this.summary.note(entry)
    }
    return this.summary
  }

  /** A member that is not a tombstone. */
  living(uid: Uid): MemberEntry | undefined {
    const entry = this.members.get(uid)
    return entry?.status === 'removed' ? undefined : entry
  }

  /** Ordered by uid. */
  tombstones(): readonly MemberEntry[] {
    const version = this.membersVersion
    if (this.removed?.version !== version)
      this.removed = { version, entries: this.members.values().filter(({ status }) => status === 'removed') }
    return this.removed.entries
  }

  /** True for an incarnation that was removed and forgotten, or that is too old to become a member. */
  isForgotten(uid: Uid): boolean {
    return uid <= this.floor && !this.members.has(uid)
  }

  /** True of a forgotten origin: all that it ever stamped is known to everybody. */
  knowsAllOf(origin: Uid): boolean {
    return origin <= this.floor && !this.vector.has(origin)
  }

  /** True when this change, or one that replaced it, has arrived here. */
  knows(origin: Uid, seq: number): boolean {
    return (this.vector.get(origin) ?? 0) >= seq || this.knowsAllOf(origin)
  }

  /** Adds a member under a stamp of our own. Whoever adds itself founds a cluster, and all who count there know it. */
  addMember(entry: Omit<MemberEntry, 'origin' | 'seq'>): void {
    const seq = this.stamp()
    this.storeMember(stamped(entry, this.self, seq), undefined)
    if (entry.uid === this.self) this.storeSettled([entry.uid], [[this.self, seq]], undefined)
  }

  /** All who count know that these are up. The next stamp of our own, which must follow in the same step, tells it. */
  settle(uids: readonly Uid[]): void {
    const next = Math.max(this.vector.get(this.self) ?? 0, ADMISSION_SEQ) + 1
    this.storeSettled(uids, [[this.self, next]], undefined)
  }

  /** Moves a member on under a stamp of our own. The status may only rise. */
  changeMember(uid: Uid, change: MemberChange): void {
    const current = this.members.get(uid)
    if (current === undefined) return
    const next = { ...current, ...change }
    if (statusRank(next.status) <= statusRank(current.status)) return
    this.storeMember(stamped(next, this.self, this.stamp()), undefined)
  }

  putRows({ rollCall, rows }: Omit<RowsEntry, 'observer' | 'seq'>): void {
    this.storeRows({ observer: this.self, seq: this.stamp(), rollCall, rows }, undefined)
  }

  /** What this node says of itself; nothing yet, where it has not spoken. */
  get ownPresence(): Omit<PresenceEntry, 'uid' | 'seq' | 'floor'> {
    return this.presences.get(this.self) ?? SILENT
  }

  /** The floor goes along with it: whoever speaks passes on how far is forgotten. */
  putPresence(change: Omit<PresenceEntry, 'uid' | 'seq' | 'floor'>): void {
    this.storePresence({ ...change, uid: this.self, seq: this.stamp(), floor: this.floor }, undefined)
  }

  putMetadata(metadata: Metadata): void {
    this.storeMetadata({ uid: this.self, metadata, seq: this.stamp() }, undefined)
  }

  putBroadcasts(sent: number, broadcasts: readonly Broadcast[]): void {
    this.storeBroadcasts({ uid: this.self, sent, broadcasts, seq: this.stamp() }, undefined)
  }

  /** From now on whoever lies below it and is no member stays out. Only above what every member is known to know. */
  raiseFloor(floor: Uid): void {
    if (floor <= this.floor) return
    this.floor = floor
    this.floorVersion++
    this.version++
  }

  /** Lets go a tombstone below the floor, and what its incarnation has stamped: every member is known to know it. */
  forget(uid: Uid): void {
    if (uid > this.floor || this.members.get(uid)?.status !== 'removed') return
    this.version++
    this.membersVersion++
    this.members.delete(uid)
    this.seats.unseat(uid)
  }

  /**
   * Whoever lies below a neighbour's floor, and is not in its vector, was removed there and forgotten before the word came here.
   * The same holds of this node itself. But a newcomer may have drawn a uid below a floor that is still under way: of what the neighbour has yet
   * to hear it says nothing.
   */
  buryForgotten(vector: Knowledge, floor: Uid): void {
    for (const { uid, status, origin, seq } of this.members.values()) {
      if (uid > floor) break
      if (vector.has(uid) || status === 'removed') continue
      if ((vector.get(origin) ?? (origin > floor ? 0 : seq)) < seq) continue
      // A newcomer of 9bb8f11 keeps no removal below the floor, however fresh: this one may have left a moment ago.
      const downReason = this.presences.get(uid)?.exitConfirmed === true ? 'none' : 'strategy'
      if (status === 'exiting') this.changeMember(uid, { status: 'removed', cause: 'left', downReason })
      else this.changeMember(uid, { status: 'removed', cause: 'downed' })
    }
  }

  /**
   * Folds in what a neighbour sent. The floor first: the neighbour has forgotten what lies below it. Then members, since all
   * else counts only of living ones.
   */
  merge(delta: Delta, from: Uid): void {
    this.lineage = mergeLineages(this.lineage, delta.lineage)
    // A member that was removed, and does not know, may be giving way to this very cluster.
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
      if (this.isNews('rows', entry.observer, entry.seq, known, from)) this.storeRows(entry, from)
    }
  }

  private mergeEntries(delta: Delta, from: Uid): void {
    const floorBefore = this.floor
    const isNewcomer = this.members.size === 0
    for (const { floor } of delta.presences) this.raiseFloor(floor)
    const strangers = this.strangersOf(delta, floorBefore, isNewcomer)
    if (strangers.length > 0) this.seats.seat(strangers)
    const hidden: Uid[] = []
    for (const entry of delta.members) {
      // An old word on somebody forgotten. A newcomer takes all that it is given: a removal below the floor may be fresh, and others may hear of it here.
      const isPast = (entry.status === 'removed' && !isNewcomer) || entry.uid <= floorBefore
      if (isPast && this.isForgotten(entry.uid)) continue
      const current = this.members.get(entry.uid)
      const isNews = current === undefined || (current !== entry && compareMemberEntries(entry, current) > 0)
      if (current !== undefined && hidesThatItWasUp(entry, current)) hidden.push(entry.uid)
      if (isNews) this.storeMember(entry, from)
      else if (current.seq === entry.seq && current.origin === entry.origin)
        this.log.noteKnownBy(from, 'member', this.seats.placeOf(entry.uid) as number)
      this.hear(entry.origin, entry.seq, from, isNews)
    }
    this.mergeRows(delta.rows, from)
    for (const entry of delta.presences) {
      const known = this.presences.seqOf(entry.uid)
      if (this.isNews('presence', entry.uid, entry.seq, known, from)) this.storePresence(entry, from)
    }
    for (const entry of delta.metadata) {
      const known = this.metadata.get(entry.uid)?.seq ?? 0
      if (this.isNews('metadata', entry.uid, entry.seq, known, from)) this.storeMetadata(entry, from)
    }
    for (const entry of delta.broadcasts) {
      const known = this.broadcasts.get(entry.uid)?.seq ?? 0
      if (this.isNews('broadcasts', entry.uid, entry.seq, known, from)) this.storeBroadcasts(entry, from)
    }
    for (const [origin, seq] of delta.vector) this.hear(origin, seq, from, false)
    if (delta.settled !== undefined) this.storeSettled(delta.settled, this.wordsOfLeaders(delta), from)
    if (hidden.length > 0) this.storeSettled(hidden, [], undefined)
  }

  /** Whoever knows these knows whom the delta calls settled. */
  private wordsOfLeaders({ presences }: Delta): readonly VectorComponent[] {
    const words = presences.filter(({ cut }) => cut > 0)
    const leader = this.presences.get(this.newest.cut.leader)
    if (words.length === 0 && leader !== undefined) words.push(leader)
    return words.map(({ uid, seq }) => [uid, seq])
  }

  /** Uids that have no place yet and are to get one: all at once, since everybody moves. */
  private strangersOf(delta: Delta, floorBefore: Uid, isNewcomer: boolean): readonly Uid[] {
    const strangers: Uid[] = []
    const note = (uid: Uid, isWelcome: boolean): void => {
      if (this.seats.placeOf(uid) === undefined && (isWelcome || !this.isForgotten(uid))) strangers.push(uid)
    }
    let last: Uid | undefined
    for (const { uid, origin, status } of delta.members) {
      note(uid, (status !== 'removed' || isNewcomer) && uid > floorBefore)
      if (origin !== last) note(origin, false)
      last = origin
    }
    for (const [origin] of delta.vector) note(origin, false)
    return strangers
  }

  /** Everything learned at or after `cursor` that did not come from `peer`, but for the agreement; undefined when there is nothing. */
  deltaSince(cursor: number, peer: Uid): Delta | undefined {
    const members: MemberEntry[] = []
    const rows: RowsEntry[] = []
    const presences: PresenceEntry[] = []
    const metadata: MetadataEntry[] = []
    const broadcasts: BroadcastsEntry[] = []
    const vector: VectorComponent[] = []
    const settled: Uid[] = []
    let isEmpty = true
    this.log.since(cursor, peer, (kind, place) => {
      isEmpty = false
      const uid = this.seats.roster.uids[place] as Uid
      if (kind === 'member') members.push(this.members.at(place) as MemberEntry)
      else if (kind === 'presence') presences.push(this.presences.at(place) as PresenceEntry)
      else if (kind === 'vector') vector.push([uid, this.vector.at(place)])
      else if (kind === 'rows') rows.push(this.rows.get(uid) as RowsEntry)
      else if (kind === 'metadata') metadata.push(this.metadata.get(uid) as MetadataEntry)
      else if (kind === 'settled') settled.push(uid)
      else broadcasts.push(this.broadcasts.get(uid) as BroadcastsEntry)
    })
    if (isEmpty) return undefined
    const words = { members, rows, presences, metadata, broadcasts, vector }
    return deltaOf(words, { settled }, {})
  }

  /** The places of members of whom, and of those of whose metadata, something was learned at or after `cursor`. */
  changedSince(cursor: number): number[] {
    this.viewedEnd = this.log.end
    const places: number[] = []
    this.log.since(cursor, NO_UID, (kind, place) => {
      if (kind === 'member' || kind === 'metadata') places.push(place)
    })
    return places
  }

  /** Everything a node with this vector and this floor may lack, whole. */
  deltaFor(vector: Knowledge, floor: Uid = NO_UID): Delta {
    // Most entries have the same origin, the leader.
    let last: Uid | undefined
    let known: number | undefined
    const lacks = (origin: Uid, seq: number): boolean => {
      if (origin !== last) known = vector.get(origin)
      last = origin
      if (known !== undefined) return seq > known
      // Forgotten there means known there: the floor rises only above what everybody knows.
      return origin > floor || this.living(origin) !== undefined
    }
    const settled = this.settled.unknownTo(lacks)
    const stamps = this.vector.above(ADMISSION_SEQ).filter(([origin, seq]) => lacks(origin, seq))
    // Most neighbours lack nothing. Stamps of origins that are forgotten here are not in the vector.
    const isAbreast = stamps.length === 0 && floor >= this.floor
    // Who was let in by a member that was cut off may be known to newcomers only when that member is forgotten.
    const isStray = ({ status, origin }: MemberEntry) =>
      status === 'joining' && origin <= floor && !vector.has(origin)
    const isLacked = (e: MemberEntry) => isStray(e) || (!isAbreast && lacks(e.origin, e.seq))
    const words = {
      members: isAbreast && floor === NO_UID ? [] : this.members.values().filter(isLacked),
      rows: [...this.rows.values()].filter((e) => lacks(e.observer, e.seq)),
      presences: isAbreast ? [] : this.presences.values().filter((e) => lacks(e.uid, e.seq)),
      metadata: [...this.metadata.values()].filter((e) => lacks(e.uid, e.seq)),
      broadcasts: [...this.broadcasts.values()].filter((e) => lacks(e.uid, e.seq)),
      vector: stamps,
    }
    return deltaOf(words, { settled }, this.agreement())
  }

  /** What concerns the cluster as a whole; the same object until it changes. */
  agreement(): Agreement {
    const { lineage, yieldsTo, yieldsBy } = this
    if (this.agreed.lineage !== lineage || (this.agreed.yieldsTo ?? NOWHERE) !== yieldsTo)
      this.agreed = { ...(lineage && { lineage }), ...(yieldsTo.length > 0 && { yieldsTo, yieldsBy }) }
    return this.agreed
  }

  /** What is known of those that have spoken, of whoever may be thought forgotten, and of this node. */
  spokenVector(): VectorComponent[] {
    return this.vector.above(ADMISSION_SEQ, this.floor, this.self)
  }

  /** The whole state, for a newcomer. */
  whole(): Delta {
    return this.deltaFor(new Map())
  }

  /** Whether what `uid` says of itself is newer than what is `known`. Its stamp is heard in any case. */
  private isNews(kind: OwnedKind, uid: Uid, seq: number, known: number, from: Uid): boolean {
    if (seq === known) {
      this.log.noteKnownBy(from, kind, this.placeOf(uid))
      return false
    }
    const isNews = seq > known && this.living(uid) !== undefined
    this.hear(uid, seq, from, isNews)
    return isNews
  }

  private storeMember(entry: MemberEntry, from: Uid | undefined): void {
    const { uid } = entry
    const place = this.placeOf(uid)
    const before = this.members.at(place)
    const wasLiving = before !== undefined && before.status !== 'removed'
    this.members.put(place, entry)
    // The first stamp of an incarnation is that it is a member: whoever knows the one knows the other.
    if (this.vector.at(place) < ADMISSION_SEQ) this.vector.put(place, ADMISSION_SEQ)
    if (before !== undefined && this.vector.get(before.origin) === before.seq) this.keepStamp(before.origin)
    this.membersVersion++
    this.learned('member', place, from)
    const isLiving = entry.status !== 'removed'
    if (wasLiving !== isLiving) this.note(place, this.vector.at(place), undefined)
    if (isLiving) return
    this.tally.replace(this.rows.get(uid), undefined)
    if (this.rows.delete(uid)) this.rowsVersion++
    if (this.presences.get(uid)?.isVoteless || (before && this.voteless.has(before))) this.voteless.add(entry)
    this.presences.delete(uid)
    this.summary = undefined
    this.metadata.delete(uid)
    this.broadcasts.delete(uid)
    for (const kind of OWNED_KINDS) this.log.forget(kind, place)
    if (this.vector.has(uid)) this.keepStamp(uid)
    this.settled.delete(uid)
    this.log.forget('settled', place)
  }

  /** `told`: as in `Settled`. */
  private storeSettled(uids: readonly Uid[], told: readonly VectorComponent[], from: Uid | undefined): void {
    for (const uid of uids) {
      const place = this.seats.placeOf(uid)
      if (place === undefined || (this.members.at(place)?.status ?? 'removed') === 'removed') continue
      if (this.settled.hasPlace(place)) {
        if (from !== undefined) this.log.noteKnownBy(from, 'settled', place)
        continue
      }
      this.settled.put(place, told)
      this.learned('settled', place, from, false)
    }
  }

  private storeRows(entry: RowsEntry, from: Uid | undefined): void {
    this.tally.replace(this.rows.get(entry.observer), entry)
    this.rows.set(entry.observer, entry)
    this.summary?.noteRows(entry)
    this.rowsVersion++
    this.learned('rows', this.placeOf(entry.observer), from)
  }

  private storePresence(entry: PresenceEntry, from: Uid | undefined): void {
    const place = this.placeOf(entry.uid)
    const before = this.presences.at(place)
    if ((before?.rollCall ?? 0) !== entry.rollCall) this.rollCallVersion++
    if ((before?.exitConfirmed ?? false) !== entry.exitConfirmed) this.lastWordsVersion++
    this.hasHeardOld ||= entry.reportNumber !== 0 && entry.view === undefined
    const isAnswer = entry.rollCall <= this.newest.rollCall && onlyAnswers(before, entry)
    this.presences.put(place, entry)
    const { cut } = this.newest
    this.newest.note(entry)
    if (cut !== this.newest.cut) this.newestCutFrom = from
    this.learned('presence', place, from, !isAnswer)
  }

  private storeMetadata(entry: MetadataEntry, from: Uid | undefined): void {
    this.metadata.set(entry.uid, entry)
    this.metadataVersion++
    this.learned('metadata', this.placeOf(entry.uid), from)
  }

  private storeBroadcasts(entry: BroadcastsEntry, from: Uid | undefined): void {
    this.broadcasts.set(entry.uid, entry)
    this.broadcastsVersion++
    this.learned('broadcasts', this.placeOf(entry.uid), from)
  }

  private learned(kind: ItemKind, place: number, from: Uid | undefined, isUrgent = true): void {
    this.version++
    this.log.append(kind, place, from, isUrgent)
  }

  /** The next sequence of our own, already counted as known. The entry that takes it follows. */
  private stamp(): number {
    const place = this.placeOf(this.self)
    const seq = Math.max(this.vector.at(place), ADMISSION_SEQ) + 1
    this.raise(place, seq)
    this.log.forget('vector', place)
    return seq
  }

  /**
   * A stamp that a neighbour told, by an entry or by its vector: knowing its delta whole is knowing all up to there. It needs
   * an item of its own in the log unless an entry `carries` it.
   */
  private hear(origin: Uid, seq: number, from: Uid, carries: boolean): void {
    // What others claim of our own sequence never counts: only this node makes its stamps.
    if (origin === this.self || this.isForgotten(origin)) return
    const place = this.placeOf(origin)
    if (seq <= this.vector.at(place)) return
    this.raise(place, seq)
    if (carries) this.log.forget('vector', place)
    else this.learned('vector', place, from, false)
  }

  /** The entry that carried the newest stamp of `origin` has been replaced. Who sent the new one need not have known the old one. */
  private keepStamp(origin: Uid): void {
    this.log.append('vector', this.placeOf(origin), undefined, false)
  }

  private raise(place: number, seq: number): void {
    const status = this.members.at(place)?.status
    if (status !== undefined && status !== 'removed') this.note(place, this.vector.at(place), seq)
    this.vector.put(place, seq)
  }

  /** In the digest: the component of the one at this place changes, appears or goes. */
  private note(place: number, from: number, to: number | undefined): void {
    const { highs, lows } = this.seats.roster
    this.digest.exchange(highs[place] as number, lows[place] as number, from, to)
  }

  /** Where whatever is known of `uid` lies; a new place for whoever has none. */
  private placeOf(uid: Uid): number {
    const place = this.seats.placeOf(uid)
    if (place !== undefined) return place
    this.seats.seat([uid])
    return this.seats.placeOf(uid) as number
  }
}
