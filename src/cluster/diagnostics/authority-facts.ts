/**
 * What a node reports about its right to run units, locks and elections. See docs/guarantees.md.
 * docs/internals/rules.md defines voter, record, index, history and term.
 */
import type { Uid } from '../../base/address.js'

/** A node that exclusive work waits for. */
export interface MissingNode {
  /** As `host:port`. */
  readonly address: string
  /** Undefined for a seed that has never joined. */
  readonly nodeId?: string | undefined
  /** For a voter, or a member that has answered: whether it has a `dataDir`. */
  readonly isDurable?: boolean | undefined
}

/** Why exclusive work waits. */
export interface AuthorityWait {
  /**
   * - `voters`: too few voters are present for a quorum.
   * - `seeds`: this is a first start, and too few seeds have joined.
   * - `members`: the necessary members are present, but have not stored their votes.
   * - `formerMembers`: there is no record yet, and former members with a `dataDir` are missing.
   * - `arbiter`: the arbiter is unavailable, or another cluster holds it.
   * - `voterChange`: new voters cannot store the record or the index. Leases continue, but saves may fail.
   */
  readonly reason: 'voters' | 'seeds' | 'members' | 'formerMembers' | 'arbiter' | 'voterChange'
  /** The first 16 of the missing nodes. */
  readonly missing: readonly MissingNode[]
  readonly missingCount: number
  /** The arbiter's error, if there is one. */
  readonly detail?: string | undefined
  /**
   * - `noDisk`, with `seeds`: no seed has a `dataDir`, so units and locks are refused.
   * - `noLeases`, with `members`: those members differ from this one in having an arbiter.
   */
  readonly cause?: 'noDisk' | 'noLeases' | undefined
}

/** A wait that delays only some work, or that ends by itself. */
export interface PendingWait extends Pick<AuthorityWait, 'missing' | 'missingCount'> {
  /**
   * - `lease`: the units and locks of the missing node move when its lease has ended.
   * - `downing`: they move when, in addition, that node is downed.
   * - `voterChange`: the missing nodes keep a change of voters from finishing.
   * - `election`: no unit moves and no lock is granted until the missing node, if there is one, is elected.
   */
  readonly reason: 'lease' | 'downing' | 'voterChange' | 'election'
  /** The incarnation of the missing node, except for `voterChange`. */
  readonly uid?: Uid | undefined
  /** For how long this node has known of the wait. */
  readonly waitedMs: number
  /** For `lease` and `downing`: the lease has ended after this time at the latest. */
  readonly remainingMs?: number | undefined
  /** The wait in words. It has no times, so it stays the same while the wait lasts. */
  readonly why: string
}

export interface AuthorityFacts {
  /** What prevents two owners: leases from a `quorum` or an `arbiter`. */
  readonly basis: 'quorum' | 'arbiter'
  readonly hasLease: boolean
  /** The uid of this node's choice of coordinator. */
  readonly coordinator: Uid | undefined
  /** These describe the last record that this node has accepted. */
  readonly history: string | undefined
  readonly term: number | undefined
  readonly leaseMs: number | undefined
  readonly voters: number
  /** Voters with a `dataDir`. */
  readonly durableVoters: number
  /** Undefined unless exclusive work waits. */
  readonly wait: AuthorityWait | undefined
  /** Of the waits for a lease, it lists only the 16 oldest. */
  readonly pending?: readonly PendingWait[] | undefined
  /** The state in words, with the remedy if work waits. */
  readonly why: string
}
