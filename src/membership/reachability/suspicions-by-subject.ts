/**
 * Lookups over the `unreachable` rows: which observers suspect which members. Valid for one `rowsVersion`.
 */

import type { Uid } from '../../base/address.js'
import type { PublishedStatus, ReadonlyContext } from '../context/context.js'

/** If this node suspects more than this fraction of its subjects, it may be in a partition. */
const PARTITION_SHARE = 0.15

const NO_UIDS: ReadonlySet<Uid> = new Set()

export class SuspicionsBySubject {
  /** The `rowsVersion` for which this instance is valid. */
  readonly version: number
  /** For each suspected member, the number of observers that suspect it. */
  readonly bySuspect: ReadonlyMap<Uid, number>
  /** The observers that suspect this node. */
  readonly suspectingSelf: readonly Uid[]
  /** The members that this node suspects. */
  readonly own = new Set<Uid>()
  readonly mayBePartitioned: boolean
  private bySubject: Map<Uid, Uid[]> | undefined
  private unpublished:
    | { readonly publishedStatus: PublishedStatus; readonly suspects: ReadonlyMap<Uid, number> }
    | undefined
  private inboundLostCache: { readonly basis: readonly number[]; readonly uids: ReadonlySet<Uid> } | undefined

  constructor(private readonly context: ReadonlyContext) {
    const { state, self, settings } = context
    this.version = state.rowsVersion
    this.bySuspect = state.suspicionCounts.bySuspect
    for (const { subject, status } of state.rows.get(self)?.rows ?? [])
      if (status === 'unreachable') this.own.add(subject)
    this.suspectingSelf = this.bySuspect.has(self) ? observersSuspectingSelf(context) : []
    const watched = Math.min(settings.observersMax, context.currentMembers().length - 1)
    this.mayBePartitioned = this.own.size > Math.max(0, watched) * PARTITION_SHARE
  }

  /**
   * Returns the observers that suspect `uid`. The first call indexes all subjects, since more calls usually
   * follow.
   */
  observersSuspecting(uid: Uid): readonly Uid[] {
    if (this.bySubject === undefined) {
      this.bySubject = new Map([...this.bySuspect.keys()].map((subject) => [subject, []]))
      for (const { observer, rows } of this.context.state.rows.values())
        for (const { subject, status } of rows)
          if (status === 'unreachable') this.bySubject.get(subject)?.push(observer)
    }
    return this.bySubject.get(uid) ?? []
  }

  /** Returns the entries of `bySuspect` that are not yet published as unreachable. */
  suspects(): ReadonlyMap<Uid, number> {
    const { publishedStatus } = this.context
    if (this.unpublished?.publishedStatus !== publishedStatus) {
      const suspects = new Map(
        [...this.bySuspect].filter(([uid]) => publishedStatus.get(uid) !== 'unreachable'),
      )
      this.unpublished = { publishedStatus, suspects }
    }
    return this.unpublished.suspects
  }

  /**
   * Returns the observers that may have lost inbound traffic: they suspect this node, or a member that has
   * answered the newest roll call.
   */
  inboundLost(): ReadonlySet<Uid> {
    const { state, self } = this.context
    if (this.bySuspect.size === 0) return NO_UIDS
    const { rollCall } = state.newest
    const basis = [state.rollCallVersion, state.membersVersion, rollCall]
    if (this.inboundLostCache?.basis.every((value, i) => value === basis[i]))
      return this.inboundLostCache.uids
    const alive = new Set<Uid>()
    for (const uid of this.bySuspect.keys())
      if (uid === self || state.answeredBy(uid) >= rollCall) alive.add(uid)
    const uids = new Set<Uid>()
    if (alive.size > 0)
      for (const { observer, rows } of state.rows.values())
        if (rows.some(({ subject, status }) => status === 'unreachable' && alive.has(subject)))
          uids.add(observer)
    this.inboundLostCache = { basis, uids }
    return uids
  }
}

function observersSuspectingSelf({ state, self }: ReadonlyContext): readonly Uid[] {
  const suspectingSelf: Uid[] = []
  for (const { observer, rows } of state.rows.values()) {
    if (!rows.some(({ subject, status }) => subject === self && status === 'unreachable')) continue
    const entry = state.currentMember(observer)
    if (entry !== undefined && entry.status !== 'down') suspectingSelf.push(observer)
  }
  return suspectingSelf
}
