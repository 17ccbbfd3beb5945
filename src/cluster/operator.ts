/** The diagnostic API at `cluster.operator`, for operating and benchmarking tools. */
import type { WhatIf } from '../core/downing/decide-all.js'
import type { Troubles } from '../core/view/troubles.js'
import type { BeatListener } from './diagnostics/heartbeat-recorder.js'

export interface Operator {
  /**
   * Returns how long members have been unreachable or stalled, and convergence blocked. Cheap at any size.
   */
  troubles(): Troubles
  /** A dry run of every downing strategy on the current view. The configured strategy comes first. */
  whatIf(): readonly WhatIf[]
  /**
   * Calls `listener` for each heartbeat from a monitored member, until the returned function is called.
   * `skein accuracy record` uses this. Throws `ERR_SKEIN_CLOSED`.
   */
  recordBeats(listener: BeatListener): () => void
}
