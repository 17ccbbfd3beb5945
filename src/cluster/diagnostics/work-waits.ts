/** Which units and locks wait, for what and for how long, as one node sees it. */

/**
 * - `lease`: this node has no lease, because the quorum or the arbiter is missing.
 * - `owner`: the unit's owner does not answer or was removed, and may still have a lease.
 * - `holder`: another caller holds the lock.
 * - `reports`: the coordinator has no copy of who holds what, and these members have not reported (B4).
 * - `standby`: the standby has not stored the grant, or the record does not name the copies yet (B1, B2).
 * - `coordinator`: the coordinator or the lock table has not decided, for a reason that only it knows.
 */
export type WorkWaitReason = 'lease' | 'owner' | 'holder' | 'reports' | 'standby' | 'coordinator'

export interface WorkWait {
  readonly kind: 'unit' | 'lock'
  /** The name of the lock, singleton, election, hosted job or sharded type. */
  readonly name: string
  /** How many shards of that name wait, or how many callers on this node wait for the lock. */
  readonly count: number
  readonly reason: WorkWaitReason
  /** The first few nodeIds that it waits for. */
  readonly nodes: readonly string[]
  /** For how long the oldest of them has waited. */
  readonly forMs: number
}

export interface WorkWaits {
  /** The longest waits first, up to 100. */
  readonly waits: readonly WorkWait[]
  /** All shards, other units and callers that wait, listed or not. */
  readonly total: number
}
