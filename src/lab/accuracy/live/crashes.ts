/**
 * Crashes live processes and measures the detection time, for the scenarios S12 (kinds of crash) and S17 (a
 * peer that stops reading). `runs.ts` supplies the plans.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Random } from '../../../base/time/random.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import { shares } from '../../live/shares.js'
import type { DetectorEvent, LiveSettings } from './host-protocol.js'
import { LiveCluster, type LiveHost } from './live-cluster.js'

/**
 * After `SIGKILL` the kernel closes the sockets and refuses connections. After `SIGSTOP` the sockets stay
 * open, so only missing heartbeats reveal the failure.
 */
export type CrashKind = 'SIGKILL' | 'SIGSTOP'

export interface CrashPlan {
  readonly kind: CrashKind
  /** Minimum cluster size at each crash. */
  readonly nodes: number
  readonly crashes: number
  readonly settings: LiveSettings
}

/** Times since the crash. */
export interface CrashTimes {
  /** Until the first observer suspects the node. */
  readonly firstMs: number
  /** Until every other node has emitted `unreachable`. */
  readonly allMs: number
}

/** Victims join in batches, so that joins disturb the cluster less often. */
const VICTIMS_PER_BATCH = 10
/** Time for the traffic from a membership change to subside. */
const CALM_MS = 400

/** Crashes processes one at a time, each at a random phase of the heartbeat interval. */
export async function crashProcesses(
  plan: CrashPlan,
  random: Random,
  onCrash: (times: CrashTimes) => void,
): Promise<void> {
  const { nodes, crashes, settings } = plan
  const cluster = new LiveCluster(settings)
  try {
    await cluster.start('steady', shares(nodes - 1))
    for (let done = 0; done < crashes; done += VICTIMS_PER_BATCH) {
      const count = Math.min(VICTIMS_PER_BATCH, crashes - done)
      for (const victim of await cluster.start(`victim${done}-`, new Array(count).fill(1)))
        onCrash(await crash(cluster, victim, plan, random))
    }
  } finally {
    await cluster.close()
  }
}

async function crash(
  cluster: LiveCluster,
  victim: LiveHost,
  { kind, settings }: CrashPlan,
  random: Random,
): Promise<CrashTimes> {
  const members = cluster.size
  await cluster.agree(members, 0)
  await sleep(CALM_MS + random() * (settings.heartbeat?.intervalMs ?? CALM_MS))
  await cluster.observed()
  const crashedMs = sharedClockMs()
  if (kind === 'SIGKILL') cluster.kill(victim)
  else cluster.stop(victim)
  await cluster.agree(members, 1)
  const [nodeId = ''] = victim.nodeIds
  const { events } = await cluster.observed()
  if (kind === 'SIGSTOP') cluster.kill(victim)
  await cluster.down(nodeId)
  await cluster.agree(members - 1, 0)
  return timesOf(events, nodeId, crashedMs)
}

function timesOf(events: readonly DetectorEvent[], subject: string, crashedMs: number): CrashTimes {
  const subjectEvents = events.filter((event) => event.subject === subject)
  const first = subjectEvents.find(({ kind }) => kind === 'suspected')
  const last = subjectEvents.findLast(({ kind }) => kind === 'unreachable')
  return { firstMs: (first?.atMs ?? Number.NaN) - crashedMs, allMs: (last?.atMs ?? Number.NaN) - crashedMs }
}
