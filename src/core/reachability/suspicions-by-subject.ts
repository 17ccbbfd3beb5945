/** Who says of whom that it is silent, read from the rows once for each change of them. */

import type { Env, ToldStatus } from '../context/context.js'
import type { Uid } from '../model/address.js'

/** Of the peers that are watched, silent from so large a share on it may be a cut. */
const CUT_SHARE = 0.15

const NOBODY: ReadonlySet<Uid> = new Set()

export class Accusations {
  /** `rowsVersion` that they were read from. */
  readonly version: number
  /** As in `RowTally`. */
  readonly silent: ReadonlyMap<Uid, number>
  /** Whoever says it of this node, and of whom this node says it. */
  readonly accusers: readonly Uid[]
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

  /** Whoever says it of that member. All are read at once: after a cut it is asked of many. */
  against(uid: Uid): readonly Uid[] {
    if (this.bySubject === undefined) {
      this.bySubject = new Map([...this.silent.keys()].map((subject) => [subject, []]))
      for (const { observer, rows } of this.env.state.rows.values())
        for (const { subject, status } of rows)
          if (status === 'unreachable') this.bySubject.get(subject)?.push(observer)
    }
    return this.bySubject.get(uid) ?? []
  }

  /** Those of `silent` of whom users have not been told. */
  suspects(): ReadonlyMap<Uid, number> {
    const { told } = this.env
    if (this.untold?.told !== told) {
      const suspects = new Map([...this.silent].filter(([uid]) => told.get(uid) !== 'unreachable'))
      this.untold = { told, suspects }
    }
    return this.untold.suspects
  }

  /** Those that do not hear somebody who has answered the newest roll call, or this node. */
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
