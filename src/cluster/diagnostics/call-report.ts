/** The result of `operator.calls()`. */
import type { CallCounts } from '../../messaging/metering/call-meter.js'
import type { AvoidedMember } from '../../messaging/routing/pools.js'

export type { AvoidedMember, CallCounts }

export interface CallReport {
  /** The node's monotonic time, for computing rates from two reports. */
  readonly atMs: number
  /** The upper bounds of `buckets`. */
  readonly latencyBoundsMs: readonly number[]
  /** At most 128 types in each direction, and `_OTHER`. */
  readonly types: readonly CallCounts[]
  /** At most 256 of the members that this node's routers avoid. */
  readonly avoided: readonly AvoidedMember[]
}
