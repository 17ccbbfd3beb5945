/** A lease without a note may have been used against this node, and be free again. Whoever cannot rule that out ends instead of asking for it. */
import type { Env } from '../../context/context.js'
import type { Decided } from '../decide.js'
import type { DowningTiming } from '../stable-after.js'

/** A timer is never exactly on time: a side that has missed all at once has its turn also where the lease is kept only briefly. */
const ON_TIME_MS = 250

/** Undefined where the lease may be asked for. */
export function whyNotToAsk(
  env: Env,
  timing: DowningTiming,
  { lease, evidence }: Decided,
  stoodStill: boolean,
): string | undefined {
  if (env.settings.downing.forgetsRemoved !== true || lease === undefined) return undefined
  if (stoodStill) return 'this process stood still, and others may have removed it meanwhile'
  if (evidence['minority'] !== true) return undefined
  // The leaders of a refused side ask one after the other. Half of the time is left for a slow lease, and for sides that notice a cut apart.
  const spareMs = Math.max(ON_TIME_MS, (lease.releaseAfterMs - lease.acquireDelayMs) / 2)
  const dueAtMs = timing.firstDueAtMs((_, verdictMs) => verdictMs) ?? env.nowMs
  if (env.nowMs <= dueAtMs + spareMs) return undefined
  return 'the larger side may have used the lease and given it back by now, and the lease keeps no note of that'
}
