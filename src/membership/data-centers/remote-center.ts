/**
 * Keeps contact with one remote data centre. This node follows and monitors one member there, its *source*,
 * chosen by rendezvous hashing to spread the load. If the source is lost, it tries other members a few at a
 * time. The centre becomes unreachable only if none answers in time.
 */
import type { Uid, UniqueAddress } from '../../base/address.js'
import { mix, ringPosition } from '../../base/hash.js'
import { type EffectContext, earliest } from '../context/context.js'
import { byAddress, type ShownEntry } from '../context/member-view.js'
import type { DataCenter, RemovedMember } from '../model/data-centers.js'
import { EMPTY_DELTA } from '../model/entry-factories.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Delta, Member, MemberEntry, MetadataEntry, RowStatus } from '../model/model.js'
import { FIRST_CONTACT_TIMEOUT_MS, LOST_ROUND_MS, SEARCH_ROUND_MS, UNREACHABLE_AFTER_MS } from './timing.js'

const TRIED_AT_ONCE = 4

const HINTS_MAX = 16

interface Search {
  sinceMs: number
  roundEndsMs: number
  /** The number of candidates tried so far. */
  count: number
  tried: readonly UniqueAddress[]
  /**
   * The previous source. It is dialled in every round, since it is usually still there when a partition
   * heals.
   */
  readonly last: UniqueAddress | undefined
}

export class RemoteCenter {
  /** The centre can be dropped: all its members left, or it never answered. */
  isGone = false
  private readonly members: RemoteMembers
  /** Possible contacts in the centre, oldest first. */
  private readonly hints = new Map<Uid, UniqueAddress>()
  private source: UniqueAddress | undefined
  /** The member that replaces the source as soon as it answers. */
  private preferred: UniqueAddress | undefined
  /** Undefined while there is a source. */
  private search: Search | undefined
  private published: DataCenter['reachability'] | undefined
  private cachedView: DataCenter | undefined

  constructor(
    private readonly context: EffectContext,
    readonly name: string,
  ) {
    this.members = new RemoteMembers(name)
    this.startSearch()
  }

  /** The centre as users see it; the same object until it changes. Undefined until it has answered. */
  get view(): DataCenter | undefined {
    if (this.published === undefined) return undefined
    const { all } = this.members
    const isUnreachable = this.published === 'unreachable'
    this.cachedView ??= {
      name: this.name,
      reachability: this.published,
      members: isUnreachable ? all.map((member) => ({ ...member, reachability: 'unreachable' })) : all,
    }
    return this.cachedView
  }

  /** The source's entry, which peers can use as a contact. */
  get sourceEntry(): MemberEntry | undefined {
    return this.source && this.members.entryOf(this.source.uid)
  }

  /** Returns the nodes to watch and follow. */
  wanted(): readonly UniqueAddress[] {
    const { source, preferred, search } = this
    return [source, preferred, search?.last, ...(search?.tried ?? [])].filter((one) => one !== undefined)
  }

  /** Whether `uid` is in the last known member list. */
  knows(uid: Uid): boolean {
    return this.members.get(uid) !== undefined
  }

  /** Adds a possible contact to the search. Returns false if it is already known or not needed. */
  hint({ uid, nodeId, address }: UniqueAddress): boolean {
    const { search, hints } = this
    if (search === undefined || hints.has(uid) || this.members.isGone(uid)) return false
    const node = { uid, nodeId, address }
    hints.set(uid, node)
    for (const oldest of hints.keys()) if (hints.size > HINTS_MAX) hints.delete(oldest)
    search.tried = [node, ...search.tried].slice(0, 2 * TRIED_AT_ONCE)
    return true
  }

  /**
   * Handles a full member list. Its sender becomes the source if it is the first to answer a search, or is
   * the preferred member.
   */
  receiveMembers(from: UniqueAddress, delta: Delta): void {
    const mayBeSource =
      this.search !== undefined || [this.source?.uid, this.preferred?.uid].includes(from.uid)
    if (!mayBeSource || this.members.isGone(from.uid)) return
    this.source = from
    this.search = undefined
    this.hints.clear()
    if (this.published !== 'reachable') this.publish('reachable')
    this.apply(delta, true)
  }

  receiveChanges(from: Uid, delta: Delta): void {
    if (from === this.source?.uid) this.apply(delta, false)
  }

  /** Handles a node that is suspected or whose link has closed. */
  missed(uid: Uid): void {
    if (uid === this.source?.uid) this.startSearch()
  }

  /** Looks for a replacement for a stalled source, which sends no updates. The centre stays reachable. */
  stalled(uid: Uid): void {
    if (uid === this.source?.uid) this.preferred = this.ranked().find((one) => one.uid !== uid)
  }

  /** Advances the search. Returns false if nothing was due. */
  tick(): boolean {
    const { search, context } = this
    if (search === undefined || context.nowMs < (this.dueMs() as number)) return false
    const forMs = context.nowMs - search.sinceMs
    if (this.published === 'reachable' && context.nowMs >= search.sinceMs + UNREACHABLE_AFTER_MS)
      this.markUnreachableOrGone()
    this.isGone ||= this.published === undefined && forMs >= FIRST_CONTACT_TIMEOUT_MS
    if (context.nowMs >= search.roundEndsMs) this.startNextRound(search)
    return true
  }

  dueMs(): number | undefined {
    const { search } = this
    if (search === undefined) return undefined
    return earliest(
      search.roundEndsMs,
      this.published === 'reachable' ? search.sinceMs + UNREACHABLE_AFTER_MS : undefined,
    )
  }

  /** Excludes a local pause from the search's timeout. */
  discountPause(gapMs: number): void {
    const { search } = this
    if (search !== undefined) search.sinceMs = Math.min(this.context.nowMs, search.sinceMs + gapMs)
  }

  /** Marks the centre unreachable or, if all its members were leaving, as shut down. */
  private markUnreachableOrGone(): void {
    const isLeaving = ({ status }: Member) => status === 'leaving' || status === 'exiting'
    this.isGone = this.members.all.every(isLeaving)
    if (this.isGone) this.apply(EMPTY_DELTA, true)
    else this.publish('unreachable')
  }

  private startSearch(): void {
    const { nowMs } = this.context
    this.search = { sinceMs: nowMs, roundEndsMs: nowMs, count: 0, tried: [], last: this.source }
    this.source = undefined
    this.preferred = undefined
    this.startNextRound(this.search)
  }

  private startNextRound(search: Search): void {
    const known = this.ranked().filter(({ uid }) => uid !== search.last?.uid && !this.hints.has(uid))
    const all = [...[...this.hints.values()].reverse(), ...known]
    const count = Math.min(TRIED_AT_ONCE, all.length)
    search.tried = Array.from(
      { length: count },
      (_, i) => all[(search.count + i) % all.length] as UniqueAddress,
    )
    search.count += count
    search.roundEndsMs =
      this.context.nowMs + (this.published === 'reachable' ? SEARCH_ROUND_MS : LOST_ROUND_MS)
  }

  /** Returns the candidates for the source: healthy members first, in an order specific to this node. */
  private ranked(): readonly Member[] {
    const own = ringPosition(this.context.self, 1)
    return this.members.all
      .map((member) => ({
        member,
        rank: (isHealthy(member) ? 0 : 2 ** 32) + (mix(own ^ ringPosition(member.uid, 0)) >>> 0),
      }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ member }) => member)
  }

  private apply(delta: Delta, isFullList: boolean): void {
    const { changed, removed } = this.members.apply(delta, isFullList)
    const [best] = this.ranked()
    this.preferred = best !== undefined && isHealthy(best) && best.uid !== this.source?.uid ? best : undefined
    if (changed.length + removed.length === 0) return
    this.cachedView = undefined
    this.context.publish({ type: 'dataCenterChanged', dataCenter: this.name, changed, removed })
  }

  private publish(reachability: DataCenter['reachability']): void {
    this.published = reachability
    this.cachedView = undefined
    const type = reachability === 'reachable' ? 'dataCenterReachable' : 'dataCenterUnreachable'
    this.context.publish({ type, dataCenter: this.name })
  }
}

function isHealthy({ status, reachability }: Member): boolean {
  return status === 'up' && reachability === 'reachable'
}

/**
 * A copy of a remote data centre's member list. It is informational: no membership decision depends on it.
 *
 * `RemoteCenter` applies the deltas that a member of that centre builds (`data-centers.ts`).
 */
class RemoteMembers {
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
