/** This node's verdicts on the reachability of members. `reachability/aggregate.ts` computes them. */

import type { Uid } from '../../base/address.js'
import type { RowStatus } from '../model/model.js'

export type BadStatus = Exclude<RowStatus, 'reachable'>

export type Confirmed = Pick<ReadonlySet<Uid>, 'has' | 'size' | typeof Symbol.iterator>

export interface Verdicts {
  /** Members known to be alive by fresh evidence. */
  readonly confirmed: Confirmed
  /** The members that are stalled or unreachable. All others are reachable. */
  readonly status: ReadonlyMap<Uid, BadStatus>
  /**
   * With `aggregation: 'any'`, the members at fault for one-way failures. Suspicions by or of them do not
   * indicate a bad link.
   */
  readonly faulty: ReadonlySet<Uid>
  /**
   * True if a member is reachable only because roll call answers are pending. The verdicts must be recomputed
   * soon.
   */
  readonly isProvisional: boolean
}
