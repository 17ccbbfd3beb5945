/** What `AuthorityMachine` passes to its `Candidate` or `Coordinator`, and their parts, for one step. */
import type { Member } from '../../../membership/model/model.js'
import type { ArbiterLink } from './arbiter-link.js'
import type { Exits } from './exits.js'
import type { AuthoritySettings, Emit } from './machine-io.js'
import type { Peers } from './peers.js'
import type { RevocationTimes } from './revocations.js'

export interface Context {
  readonly settings: AuthoritySettings
  readonly emit: Emit
  readonly peers: Peers
  readonly arbiter: ArbiterLink | undefined
  readonly revocationTimes: RevocationTimes
  readonly exits: Exits
  readonly self: Member
  /** The node's clock without its pauses and slew. Waits use it, so that a pause never shortens one. */
  readonly nowMs: number
  /** The lease time that this node asks for (R6, R7). */
  readonly leaseMs: number
  /** The lease time without R6. Waits for disks and reports follow it, because a short lease makes no disk faster. */
  readonly longLeaseMs: number
  /** The longer of that and the time for which witnesses can keep a lease. A slow quorum gets this long. */
  readonly limitMs: number
  readonly retryMs: number
  /** V2: the cluster loses its quorum unless a change of voters ends before the leavers exit. */
  readonly isQuorumAtRisk: boolean
  /** Asks for another step at this time, at the latest. Times in the past are ignored. */
  wakeAt(atMs: number): void
}
