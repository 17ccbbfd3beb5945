/**
 * A copy of a remote data centre's member list. It is informational: no membership decision depends on it.
 *
 * `remote-center.ts` applies the deltas that a member of that centre builds (`data-centers.ts`).
 */

import { compareAddress, type Uid } from '../../base/address.js'
import type { ShownEntry } from '../context/member-view.js'
import type { RemovedMember } from '../model/data-centers.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Delta, Member, MemberEntry, MetadataEntry, RowStatus } from '../model/model.js'

export class RemoteMembers {
  private readonly entries = new Map<Uid, MemberEntry>()
  private readonly metadata = new Map<Uid, MetadataEntry>()
  private views = new Map<Uid, Member>()
  private ordered: readonly Member[] = []
  /** Removed members, remembered because the next source may not know of their removal yet. */
  private readonly gone = new Set<Uid>()

  constructor(private readonly name: string) {}

  /** Ordered by address; the same list until it changes. */
  get all(): readonly Member[] {
    return this.ordered
  }

  get(uid: Uid): Member | undefined {
    return this.views.get(uid)
  }

  entryOf(uid: Uid): MemberEntry | undefined {
    return this.entries.get(uid)
  }

  isGone(uid: Uid): boolean {
    return this.gone.has(uid)
  }

  /** Applies a delta and returns the differences. With `isFullList`, members that it omits are removed. */
  apply(
    delta: Delta,
    isFullList: boolean,
  ): { changed: readonly Member[]; removed: readonly RemovedMember[] } {
    const causes = this.applyEntries(delta, isFullList)
    const reachabilityByUid = new Map(delta.rows[0]?.rows.map(({ subject, status }) => [subject, status]))
    const before = this.views
    this.views = new Map()
    const changed: Member[] = []
    for (const entry of this.entries.values()) {
      const member = this.viewOf(
        entry,
        reachabilityByUid.get(entry.uid) ?? 'reachable',
        before.get(entry.uid),
      )
      this.views.set(entry.uid, member)
      if (member !== before.get(entry.uid)) changed.push(member)
    }
    const removed = this.ordered
      .filter(({ uid }) => !this.views.has(uid))
      .map(
        (member): RemovedMember => ({
          member: { ...member, status: 'removed' },
          cause: causes.get(member.uid) ?? 'unknown',
        }),
      )
    for (const { member } of removed) this.metadata.delete(member.uid)
    if (changed.length + removed.length > 0) this.ordered = [...this.views.values()].sort(byAddress)
    return { changed: changed.sort(byAddress), removed }
  }

  /** Stores the entries, and returns the removal cause of each tombstone among them. */
  private applyEntries(
    { members, metadata }: Delta,
    isFullList: boolean,
  ): ReadonlyMap<Uid, RemovedMember['cause']> {
    const { entries, gone } = this
    const causes = new Map<Uid, RemovedMember['cause']>()
    if (isFullList) entries.clear()
    for (const entry of members) {
      if (entry.site?.dataCenter !== this.name || gone.has(entry.uid)) continue
      if (entry.cause !== 'none') {
        entries.delete(entry.uid)
        gone.add(entry.uid)
        causes.set(entry.uid, entry.cause)
      } else if (entries.has(entry.uid) || entries.size < CORE_LIMITS.membersMax)
        entries.set(entry.uid, entry)
    }
    for (const oldest of gone) {
      if (gone.size <= CORE_LIMITS.tombstonesMax) break
      gone.delete(oldest)
    }
    for (const entry of metadata)
      if (entries.has(entry.uid) && entry.seq > (this.metadata.get(entry.uid)?.seq ?? 0))
        this.metadata.set(entry.uid, entry)
    return causes
  }

  /** Converts an entry to a public `Member`, reusing `before` if nothing changed. */
  private viewOf(entry: ShownEntry, reachability: RowStatus, before: Member | undefined): Member {
    const { uid, nodeId, address, roles, appVersion, status, upNumber, site } = entry
    const metadataEntry = this.metadata.get(uid)
    const metadataVersion = metadataEntry?.seq ?? 0
    const isSame = before?.status === status && before.reachability === reachability
    if (isSame && before.metadataVersion === metadataVersion) return before
    const metadata = Object.fromEntries(metadataEntry?.metadata ?? [])
    return {
      uid,
      nodeId,
      address,
      roles,
      appVersion,
      status,
      upNumber,
      metadata,
      metadataVersion,
      reachability,
      ...site,
    }
  }
}

function byAddress(a: Member, b: Member): number {
  return compareAddress(a.address, b.address) || (a.uid < b.uid ? -1 : 1)
}
