/** What those ask of a node who run it, or measure it; a service needs none of it. */
import type { WhatIf } from '../core/downing/decide-all.js'
import type { Troubles } from '../core/view/troubles.js'
import type { BeatListener } from './diagnostics/heartbeat-recorder.js'

export interface Operator {
  /** For how long members have been unreachable or stalled, and convergence blocked. Cheap in a cluster of any size. */
  troubles(): Troubles
  /** What each downing strategy would decide about what this node sees now, the one in force first. Nothing is done. */
  whatIf(): readonly WhatIf[]
  /**
   * Hands `listener` every beat that arrives from the members watched by this node, at once, until the function that it returns is
   * called. `skein accuracy record` writes traces of them. Throws `ERR_SKEIN_CLOSED`.
   */
  recordBeats(listener: BeatListener): () => void
}
