/**
 * The replicated record that says who votes and who may hold a lease. The rule numbers in this folder refer
 * to docs/internals/rules.md.
 */

import type { Uid, UniqueAddress } from '../../../base/address.js'
import { memoized } from '../../../membership/model/memoized.js'

/**
 * A voter or a holder. The vote belongs to `id` and survives restarts. The lease belongs to the incarnation
 * `uid`.
 */
export interface Voter extends UniqueAddress {
  readonly id: string
  readonly roles: readonly string[]
  readonly upNumber: number
  /** The voter stores its state in a `dataDir`. */
  readonly isDurable: boolean
  /** The term in which this entry was made. If it changes, the holder aborts all its work (A5). */
  readonly since: number
}

/** Only stored records have `upgrade` and `timeout`. */
export const HISTORY_REASONS = ['firstStart', 'upgrade', 'lostVoters', 'timeout', 'override'] as const
export type HistoryReason = (typeof HISTORY_REASONS)[number]

/** A chain of records. A new one starts only for one of `HISTORY_REASONS` (A7). */
export interface History {
  readonly id: string
  readonly reason: HistoryReason
  /** The term of its first record. Terms follow the date, so this is also its age. */
  readonly term: number
  /** The uid of its first coordinator. */
  readonly startedBy: string
  /** Histories that were overridden or discarded before this one. They never win against it (A8). */
  readonly replaces: readonly string[]
}

/**
 * Names the rules V1 to V3, R1 to R4 and B1 to B4. They keep one member's failure from stopping other work,
 * with separate holders, revocations and a standby.
 *
 * A stored record of release 0.3.0 follows the *basic* rules, which lack all of these. Its first coordinator
 * switches it to the isolating rules, and no record switches back.
 */
export const ISOLATING_RULES = 2

/** R1: the holder gets no lease. The term and version of the record that first said so identify it. */
export interface Revocation {
  readonly uid: Uid
  readonly term: number
  readonly version: number
}

/**
 * B1: the incarnations that have a copy of the coordinator's table of units and locks, and the term in which
 * they got it.
 */
export interface TableCopies {
  readonly term: number
  readonly uids: readonly Uid[]
}

/** W1: the voters whose echoes keep a lease valid. */
export interface Witnesses {
  /** The term and version of the first record that had this list. */
  readonly id: string
  /** Ordered by address. Empty if some member cannot echo (W6). */
  readonly members: readonly Voter[]
  /** They keep a lease valid for at most this long after its request. */
  readonly limitMs: number
  /** They are only some of the voters, and so count by majority instead of the strategy's rule. */
  readonly isSample: boolean
}

export interface AuthorityRecord {
  readonly history: History
  readonly term: number
  /** Counts from 0 in each term. */
  readonly version: number
  /** No valid lease is longer than this, unless witnesses keep it. */
  readonly leaseMs: number
  /** Ordered by address. */
  readonly voters: readonly Voter[]
  /** The old voters, if this is the joint record of a reconfiguration (A4). */
  readonly previous?: readonly Voter[] | undefined
  /** The rules of `voters` and of `previous`. Undefined: the basic rules. */
  readonly rules?: typeof ISOLATING_RULES | undefined
  readonly previousRules?: typeof ISOLATING_RULES | undefined
  /**
   * The incarnations that may have a lease, whether or not they vote (V1). Ordered by address. Undefined
   * under the basic rules, so use `holdersOf`.
   */
  readonly holders?: readonly Voter[] | undefined
  readonly revocations?: readonly Revocation[] | undefined
  readonly copies?: TableCopies | undefined
  /** Every list on which a lease may rest, oldest first (W5). */
  readonly witnesses?: readonly Witnesses[] | undefined
}

/** No valid lease is longer than this, even if witnesses keep it. */
export function leaseLimitMs({ leaseMs, witnesses = [] }: AuthorityRecord): number {
  return Math.max(leaseMs, ...witnesses.map(({ limitMs }) => limitMs))
}

/** Identifies one record. */
export interface Stamp {
  readonly history: string
  readonly term: number
  readonly version: number
}

export function stampOf({ history, term, version }: AuthorityRecord): Stamp {
  return { history: history.id, term, version }
}

export function isStampOf(stamp: Stamp | undefined, record: AuthorityRecord): boolean {
  return stamp?.history === record.history.id && compareRecords(stamp, record) === 0
}

type Position = Pick<Stamp, 'term' | 'version'>

/** Positive if `a` is newer. Both must belong to one history. */
export function compareRecords(a: Position, b: Position): number {
  return a.term - b.term || a.version - b.version
}

/** The entries of both sets. A voter of a joint record can appear twice. */
export function allVoters({ voters, previous }: AuthorityRecord): readonly Voter[] {
  return previous === undefined ? voters : [...previous, ...voters]
}

/** The incarnations that may have a lease, revoked ones included. */
export function holdersOf(record: AuthorityRecord): readonly Voter[] {
  return record.holders ?? allVoters(record)
}

/** False for a stored record that still follows the basic rules. */
export function isIsolating({ rules }: AuthorityRecord): boolean {
  return rules === ISOLATING_RULES
}

/** The fields that a record has under the basic rules. */
export function basicPart(record: AuthorityRecord): AuthorityRecord {
  const { history, term, version, leaseMs, voters, previous } = record
  return { history, term, version, leaseMs, voters, previous }
}

/**
 * The id that a voter takes when it gives up its record, so that it never counts in the old history again.
 * It is derived, because the coordinator must name it in the first record of the next history.
 */
export function nextVoterId(id: string): string {
  const [base, generation = '0'] = id.split('.')
  return `${base}.${Number(generation) + 1}`
}

/** The incarnations that may hold a lease under this record. */
export const holderUidsOf = memoized(
  (record: AuthorityRecord): ReadonlySet<Uid> => new Set(holdersOf(record).map(({ uid }) => uid)),
)
