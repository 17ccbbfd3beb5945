/** Which units and locks wait, for what and for how long. Rules such as B4 are in docs/internals/rules.md. */

/**
 * - `lease`: a node that needs it has no lease, because the quorum or the arbiter is missing.
 * - `owner`: its owner or holder does not answer or was removed, and may still have a lease.
 * - `holder`: another caller holds the lock. This is ordinary contention.
 * - `reports`: the coordinator has no copy of who holds what, and these members have not reported (B4).
 * - `standby`: the coordinator's backup has not stored the grant, or is not yet appointed (B1, B2).
 * - `coordinator`: the coordinator or the lock table has not decided.
 * - `state`: the unit's owner cannot claim its saved state.
 * - `start`: the unit has an owner, but its code has failed or has not started.
 * - `stop`: the unit has not stopped on its owner, so it cannot move.
 * - `host`: calls to the unit have timed out because it has no owner. Usually no member declares it.
 */
export type WorkWaitReason =
  | 'lease'
  | 'owner'
  | 'holder'
  | 'reports'
  | 'standby'
  | 'coordinator'
  | 'state'
  | 'start'
  | 'stop'
  | 'host'

export interface WorkWait {
  readonly kind: 'unit' | 'lock'
  /** The name of the lock, singleton, election, hosted job or sharded type. */
  readonly name: string
  /** How many shards of that name wait, or how many callers wait for the lock. */
  readonly count: number
  readonly reason: WorkWaitReason
  /** The first few nodeIds that the reason refers to. */
  readonly nodes: readonly string[]
  /** For how long the oldest of them has waited. */
  readonly forMs: number
  /** The wait in words. */
  readonly why: string
}

export interface WorkWaits {
  /** Up to 100, the longest first. Ordinary contention comes last. */
  readonly listed: readonly WorkWait[]
  /** The number of further names that are known to wait. */
  readonly omitted: number
}

/** A member whose `dataDir` is full, fails or hangs. */
export interface BadDisk {
  readonly nodeId: string
  /** For how long the member has known of the fault. */
  readonly forMs: number
  /** The fault and its remedy. */
  readonly why: string
}
