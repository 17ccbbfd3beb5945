/** Gives the replay engine access to skein's C++ detector. */

import { DEVIATION_MIN_MS, HEARTBEAT_DEFAULTS } from '../../../transport/defaults.js'
import type { NativePhi } from '../../../transport/native/addon.js'
import { loadAddon, nativeAvailable } from '../../../transport/native/load.js'
import type { DetectorSettings } from '../../detectors/catalogue.js'

/**
 * Returns the detector that live nodes run, or undefined without the addon. The TypeScript version computes
 * the same freshness points more slowly.
 */
export function nativeDetector({ intervalMs, threshold }: DetectorSettings): NativePhi | undefined {
  if (!nativeAvailable()) return undefined
  return new (loadAddon().core.PhiAccrual)({
    ...HEARTBEAT_DEFAULTS,
    intervalMs,
    acceptablePauseMs: threshold,
    // Follows the default that `readHeartbeat` derives for a live node.
    minStdDeviationMs: Math.max(DEVIATION_MIN_MS, intervalMs / 50),
  })
}
