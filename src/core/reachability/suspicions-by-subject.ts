/**
 * Lookups over the `unreachable` rows: which observers suspect which members. Valid for one `rowsVersion`.
 */

import type { Env, ToldStatus } from '../context/context.js'
import type { Uid } from '../model/address.js'

/** If this node suspects more than this fraction of its subjects, it may be in a partition. */
const CUT_SHARE = 0.15

const NOBODY: ReadonlySet<Uid> = new Set()

export class Accusations {
  /** The `rowsVersion` for which this instance is valid. */
  readonly version: number
  /** For each suspected member, the number of observers that suspect it. */
  readonly silent: ReadonlyMap<Uid, number>
  /** The observers that suspect this node. */
  readonly accusers: readonly Uid[]
  /** The members that this node suspects. */
  readonly own = new Set<Uid>()
  readonly isCutOff: boolean
  private bySubject: Map<Uid, Uid[]> | undefined
  private untold: { readonly told: ToldStatus; readonly suspects: ReadonlyMap<Uid, number> } | undefined
  private deafSet: { readonly basis: readonly number[]; readonly uids: ReadonlySet<Uid> } | undefined

  constructor(private readonly env: Env) {
    const { state, self, settings } = env
    this.version = state.rowsVersion
    this.silent = state.tally.silent
    for (const { subject, status } of state.rows.get(self)?.rows ?? [])
      if (status === 'unreachable') this.own.add(subject)
    this.accusers = this.silent.has(self) ? accusersOf(env) : []
    const watched = Math.min(settings.observersMax, env.living().length - 1)
    this.isCutOff = this.own.size > Math.max(0, watched) * CUT_SHARE
  }

  /**
   * Returns the observers that suspect `uid`. The first call indexes all subjects, since more calls usually
   * follow.
   */
  against(uid: Uid): readonly Uid[] {
    if (this.bySubject === undefined) {
      this.bySubject = new Map([...this.silent.keys()].map((subject) => [subject, []]))
      for (const { observer, rows } of this.env.state.rows.values())
        for (const { subject, status } of rows)
          if (status === 'unreachable') this.bySubject.get(subject)?.push(observer)
    }
    return this.bySubject.get(uid) ?? []
  }

  /** Returns the entries of `bySuspect` that are not yet published as unreachable. */
  suspects(): ReadonlyMap<Uid, number> {
    const { told } = this.env
    if (this.untold?.told !== told) {
      const suspects = new Map([...this.silent].filter(([uid]) => told.get(uid) !== 'unreachable'))
      this.untold = { told, suspects }
    }
    return this.untold.suspects
  }

  /**
   * Returns the observers that may have lost inbound traffic: they suspect this node, or a member that has
   * answered the newest roll call.
   */
  deaf(): ReadonlySet<Uid> {
    const { state, self } = this.env
    if (this.silent.size === 0) return NOBODY
    const { rollCall } = state.newest
    const basis = [state.rollCallVersion, state.membersVersion, rollCall]
    if (this.deafSet?.basis.every((value, i) => value === basis[i])) return this.deafSet.uids
    const living = new Set<Uid>()
    for (const uid of this.silent.keys())
      if (uid === self || (state.presences.get(uid)?.rollCall ?? 0) >= rollCall) living.add(uid)
    const uids = new Set<Uid>()
    if (living.size > 0)
      for (const { observer, rows } of state.rows.values())
        if (rows.some(({ subject, status }) => status === 'unreachable' && living.has(subject)))
          uids.add(observer)
    this.deafSet = { basis, uids }
    return uids
  }
}

function accusersOf({ state, self }: Env): readonly Uid[] {
  const accusers: Uid[] = []
  for (const { observer, rows } of state.rows.values()) {
    if (!rows.some(({ subject, status }) => subject === self && status === 'unreachable')) continue
    const accuser = state.living(observer)
    if (accuser !== undefined && accuser.status !== 'down') accusers.push(observer)
  }
  return accusers
}
