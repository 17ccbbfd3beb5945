/**
 * Scenario S18 (`../scenarios.ts`) on live nodes: blocks event loops for the rest of the run while native
 * threads keep sending heartbeats.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { sharedClockMs } from '../../live/shared-clock.js'
import { shares } from '../../live/shares.js'
import type { DetectorEvent, LiveSettings } from './host-protocol.js'
import { LiveCluster, type LiveHost } from './live-cluster.js'

export interface DeadLoopPlan {
  readonly nodes: number
  readonly loops: number
  readonly settings: LiveSettings
}

/** Times since the event loop was blocked. */
export interface DeadLoopTimes {
  /** Until every other node has emitted `stalled`. */
  readonly stalledMs: number
  /** Until every other node has emitted `unreachable`. */
  readonly unreachableMs: number
}

/** Gap between victims. Until a blocked member is known to be stalled, it delays reports about others. */
const VICTIM_GAP_MS = 3500

export async function blockForEver(plan: DeadLoopPlan): Promise<readonly DeadLoopTimes[]> {
  const { nodes, loops, settings } = plan
  const cluster = new LiveCluster(settings)
  try {
    await cluster.start('steady', shares(nodes - loops))
    const victims = await cluster.start('blocked', new Array(loops).fill(1))
    await cluster.agree(nodes, 0)
    const blocked: { readonly host: LiveHost; readonly atMs: number }[] = []
    for (const host of victims) {
      await sleep(VICTIM_GAP_MS)
      await cluster.blockForEver(host)
      blocked.push({ host, atMs: sharedClockMs() })
    }
    await cluster.agree(nodes, loops)
    const { events } = await cluster.observed()
    return blocked.map(({ host, atMs }) => ({
      stalledMs: lastEventAtMs(events, 'stalled', host) - atMs,
      unreachableMs: lastEventAtMs(events, 'unreachable', host) - atMs,
    }))
  } finally {
    await cluster.close()
  }
}

function lastEventAtMs(
  events: readonly DetectorEvent[],
  kind: DetectorEvent['kind'],
  { nodeIds }: LiveHost,
): number {
  return events.findLast((s) => s.kind === kind && nodeIds.includes(s.subject))?.atMs ?? Number.NaN
}
