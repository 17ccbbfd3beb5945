/**
 * What the coordinator sends to the copies of its table, which says who holds each unit and lock. Rule
 * numbers refer to docs/internals/rules.md.
 */
import type { Uid } from '../../../base/address.js'

export const STANDBY_LIMITS = {
  /** Entries in one message. */
  pageEntries: 256,
  /** Grants wait for a new standby only if the table has at most this many entries. */
  awaitedEntriesMax: 1024,
  /** A copy that does not answer within this time is replaced. */
  answerMs: 1000,
  /** How long a member whose copy has failed is not chosen again. */
  backoffMs: 5000,
  /** How long a change that needs no acknowledgement may wait for a batch. */
  flushMs: 20,
  /** The delay before a failed seal is repeated. */
  retryMs: 250,
} as const

export type Value = readonly (string | number)[]
export type Entry = readonly [key: string, value: Value]
/** Null deletes the key. */
export type Change = readonly [key: string, value: Value | null]

/** The term of one coordinator. */
export interface TermId {
  readonly history: string
  readonly term: number
}

/** The incarnations that have a copy of the table of `term`, as the record names them. */
export interface NamedCopies {
  readonly term: number
  readonly uids: readonly Uid[]
}

/**
 * A batch of changes, which a copy must store before their grants take effect (B1). The next one is sent only
 * after this one was acknowledged.
 */
export interface Update extends TermId {
  readonly type: 'update'
  /** Rises with each update of the term, whichever copy gets it. */
  readonly number: number
  /** The receiver starts from an empty copy. */
  readonly isFirst: boolean
  readonly changes: readonly Change[]
}

/** B2. Reads one page of the copy of the term `of`, which refuses that term's updates from then on. */
export interface Seal extends TermId {
  readonly type: 'seal'
  readonly of: number
  readonly offset: number
}

/**
 * No record names a copy of an earlier term any more, or one of this term whose last update is below `below`.
 */
export interface Drop extends TermId {
  readonly type: 'drop'
  readonly below: number
}

export type Call = Update | Seal | Drop

/** False refuses the call. A seal is answered with a page, which is full unless it is the last. */
export type Answer = boolean | readonly Entry[]

export type StandbyEffect =
  /** Each call is completed by `Primary.answered`, also if it fails. */
  | { readonly type: 'call'; readonly to: Uid; readonly call: Call }
  /** The record is to name these copies. */
  | { readonly type: 'name'; readonly copies: NamedCopies }
  /** The table of the previous coordinator. */
  | { readonly type: 'recovered'; readonly entries: readonly Entry[] }

export type Emit = (effect: StandbyEffect) => void
