/** The diagnostic API at `cluster.operator`, for operating and benchmarking tools. */

import type { WhatIf } from '../membership/downing/decide-all.js'
import type { Troubles } from '../membership/view/troubles.js'
import type { AuthorityFacts } from './diagnostics/authority-facts.js'
import type { CallReport } from './diagnostics/call-report.js'
import type { EntityLoad } from './diagnostics/entity-load.js'
import type { BeatListener } from './diagnostics/heartbeat-recorder.js'
import type { Ownership, OwnershipOptions } from './diagnostics/ownership.js'
import type { UnitFault } from './diagnostics/unit-faults.js'
import type { WorkWaits } from './diagnostics/work-waits.js'
import type { EntityOperator } from './entity-operator.js'

export interface Operator {
  /**
   * Returns how long members have been unreachable or stalled, and convergence blocked. Cheap at any size.
   */
  troubles(): Troubles
  /** Returns `explain().authority` without the cost of a full explanation. */
  authority(): AuthorityFacts | undefined
  /** Returns the units and locks that wait, like `explain().waits`. It sends nothing. */
  waits(): WorkWaits
  /** Returns hung handlers, and failing units, entities, alarms and saves, like `explain().faults`. It sends nothing. */
  faults(): readonly UnitFault[]
  /**
   * Asks up to 128 members which units they run and which locks they hold or wait for. Resolves within 2 s,
   * even if some do not answer. Rejects with `ERR_SKEIN_INVALID_OPTION`, `_BUSY` or `_CLOSED`.
   */
  ownership(options?: OwnershipOptions): Promise<Ownership>
  /** Returns the calls that were measured, and the members that this node's routers avoid. */
  calls(): CallReport
  /** Measures this node's calls until the returned function is called. Metrics and the dashboard use this. */
  measureCalls(): () => void
  /**
   * Lists, shows, deletes, exports and imports the entities of `sharded(name)`. This node need not host them.
   * Throws `ERR_SKEIN_INVALID_OPTION` for an unknown name, or `_CLOSED`.
   */
  entities(name: string): EntityOperator
  /** Returns the number of this node's entities, and the depth of their mailboxes, for each sharded name. */
  entityLoads(): readonly EntityLoad[]
  /** A dry run of every downing strategy on the current view. The configured strategy comes first. */
  whatIf(): readonly WhatIf[]
  /**
   * Calls `listener` for each heartbeat from a monitored member, until the returned function is called.
   * `skein accuracy record` uses this. Throws `ERR_SKEIN_CLOSED`.
   */
  recordBeats(listener: BeatListener): () => void
}
