/**
 * Interns decoded gossip entries. The same entry arrives on several links, and at every node in the process.
 * Sharing one object saves memory and CPU cache, and allows comparison by identity.
 */

import { NO_UID, type Uid } from '../base/address.js'
import type { Handled } from '../membership/model/handled.js'
import type { MemberEntry, PresenceEntry, RowsEntry } from '../membership/model/model.js'
import { sameSite } from '../membership/model/site.js'
import { isSameList } from './same-message.js'
import { clearUidTexts } from './uid-text.js'
import { clearUidCache } from './uids.js'

/** Members per cache generation. The current and the previous generation are retained. */
const MEMBERS_MAX = 4096

/** Versions per member. Older ones still circulate while a change spreads. */
const VERSIONS_MAX = 3

/** Longer reachability lists are rare and large, so they are not cached. */
const ROWS_MAX = 32

class EntryCache<T> {
  private recent = new Map<Uid, T[]>()
  private older = new Map<Uid, T[]>()

  constructor(private readonly isSame: (a: T, b: T) => boolean) {}

  /** Returns an equal cached entry, or caches and returns this one. */
  shared(uid: Uid, entry: T): T {
    const versions = this.recent.get(uid) ?? this.admit(uid)
    for (const known of versions) if (this.isSame(known, entry)) return known
    if (versions.unshift(entry) > VERSIONS_MAX) versions.pop()
    return entry
  }

  /** Drops the member's versions, except for one that `isKept` selects. */
  forget(uid: Uid, isKept: (entry: T) => boolean = () => false): void {
    const kept = (this.recent.get(uid) ?? this.older.get(uid))?.find(isKept)
    for (const generation of [this.recent, this.older]) {
      if (kept === undefined) generation.delete(uid)
      else if (generation.has(uid)) generation.set(uid, [kept])
    }
  }

  clear(): void {
    this.recent.clear()
    this.older.clear()
  }

  private admit(uid: Uid): T[] {
    const versions = this.older.get(uid) ?? []
    if (this.recent.size === MEMBERS_MAX) {
      this.older = this.recent
      this.recent = new Map()
    }
    this.recent.set(uid, versions)
    return versions
  }
}

type ComparedMember = Handled<
  MemberEntry,
  | 'uid'
  | 'nodeId'
  | 'address'
  | 'roles'
  | 'appVersion'
  | 'site'
  | 'hasDisk'
  | 'unknownLabels'
  | 'knowsQuorumSteps'
  | 'status'
  | 'upNumber'
  | 'cause'
  | 'downReason'
  | 'origin'
  | 'seq'
>

const members = new EntryCache<ComparedMember>(
  (a, b) =>
    a.seq === b.seq &&
    a.origin === b.origin &&
    a.status === b.status &&
    a.upNumber === b.upNumber &&
    a.cause === b.cause &&
    a.downReason === b.downReason &&
    a.nodeId === b.nodeId &&
    a.address.port === b.address.port &&
    a.address.host === b.address.host &&
    a.appVersion === b.appVersion &&
    sameSite(a.site, b.site) &&
    a.hasDisk === b.hasDisk &&
    a.knowsQuorumSteps === b.knowsQuorumSteps &&
    isSameList(a.roles, b.roles) &&
    isSameList(a.unknownLabels, b.unknownLabels),
)

type ComparedPresence = Handled<
  PresenceEntry,
  | 'uid'
  | 'seq'
  | 'rollCall'
  | 'cut'
  | 'reportNumber'
  | 'reportLeader'
  | 'exitConfirmed'
  | 'hasRecord'
  | 'shuttingDown'
  | 'floor'
  | 'view'
>

const presences = new EntryCache<ComparedPresence>(
  (a, b) =>
    a.seq === b.seq &&
    a.rollCall === b.rollCall &&
    a.cut === b.cut &&
    a.reportNumber === b.reportNumber &&
    a.reportLeader === b.reportLeader &&
    a.exitConfirmed === b.exitConfirmed &&
    a.hasRecord === b.hasRecord &&
    a.shuttingDown === b.shuttingDown &&
    a.floor === b.floor &&
    a.view?.high === b.view?.high &&
    a.view?.low === b.view?.low,
)

const observers = new EntryCache<Handled<RowsEntry, 'observer' | 'seq' | 'rollCall' | 'rows'>>(
  (a, b) =>
    a.seq === b.seq &&
    a.rollCall === b.rollCall &&
    a.rows.length === b.rows.length &&
    a.rows.every(({ subject, status, quarantine }, i) => {
      const other = b.rows[i]
      return subject === other?.subject && status === other.status && quarantine === other.quarantine
    }),
)

export function sharedMember(entry: MemberEntry): MemberEntry {
  return members.shared(entry.uid, entry)
}

export function sharedPresence(entry: PresenceEntry): PresenceEntry {
  if (entry.floor > highestFloor) onTombstonesExpired(entry.floor)
  return presences.shared(entry.uid, entry)
}

export function sharedRows(entry: RowsEntry): RowsEntry {
  return entry.rows.length > ROWS_MAX ? entry : observers.shared(entry.observer, entry)
}

/** Drops the entries of a removed member. Its tombstone stays, because other nodes may still receive it. */
export function forgetEntriesOf(uid: Uid): void {
  members.forget(uid, ({ status }) => status === 'removed')
  presences.forget(uid)
  observers.forget(uid)
}

let highestFloor = NO_UID

/** Empties the caches when the tombstone watermark rises, so that they do not outlast the tombstones. */
function onTombstonesExpired(floor: Uid): void {
  highestFloor = floor
  for (const cache of [members, presences, observers]) cache.clear()
  clearUidCache()
  clearUidTexts()
}
