/** Runs live scenarios without crashes, in which every suspicion is a false positive. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Random } from '../../../base/time/random.js'
import { HostNetwork } from '../../live/host-network.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import type { DetectorEvent, DetectorEventKind, LiveSettings } from './host-protocol.js'
import { LiveCluster, type LiveHost } from './live-cluster.js'

/** Injects a fault for `forMs` and resolves when it has ended. */
export type Fault = (
  cluster: LiveCluster,
  hosts: readonly LiveHost[],
  forMs: number,
  random: Random,
) => Promise<void>

export interface NoCrashPlan {
  /** Nodes of each process. */
  readonly processes: readonly number[]
  readonly forMs: number
  readonly settings: LiveSettings
  readonly fault: Fault
  /** Runs each process in its own network namespace instead of on loopback. */
  readonly apart?: boolean
  /** Whether to count all suspicions, or only those of the first process about other processes. */
  readonly counted: 'allObservers' | 'firstProcess'
}

export interface Watched {
  /** The number of nodes whose suspicions are counted. */
  readonly observers: number
  readonly watchedMs: number
  readonly mistakes: Readonly<Record<'link' | 'cluster', readonly FalsePositive[]>>
  readonly bytesPerNodeSecond: number
}

/** Settling time after formation and after the last fault. */
const CALM_MS = 2000

export async function watchWithoutCrashes(plan: NoCrashPlan, random: Random): Promise<Watched> {
  const network = plan.apart === true ? await HostNetwork.open(plan.processes.length) : undefined
  const cluster = new LiveCluster(plan.settings, network)
  try {
    const hosts = await cluster.start('alive', plan.processes)
    const nodes = cluster.size
    await cluster.agree(nodes, 0)
    await sleep(CALM_MS)
    const before = await cluster.observed()
    const startedMs = sharedClockMs()
    await plan.fault(cluster, hosts, plan.forMs, random)
    await sleep(CALM_MS)
    await cluster.agree(nodes, 0)
    const after = await cluster.observed()
    const endedMs = sharedClockMs()
    const watchedMs = endedMs - startedMs
    const first = new Set(hosts[0]?.nodeIds)
    const isCounted = ({ observer, subject }: DetectorEvent): boolean =>
      plan.counted === 'allObservers' || (first.has(observer) && !first.has(subject))
    const counted = after.events.filter(isCounted)
    return {
      observers: plan.counted === 'allObservers' ? nodes : first.size,
      watchedMs,
      mistakes: {
        link: falsePositivesOf(counted, 'link', endedMs),
        cluster: falsePositivesOf(counted, 'cluster', endedMs),
      },
      bytesPerNodeSecond: (after.bytesOut - before.bytesOut) / nodes / (watchedMs / 1000),
    }
  } finally {
    await cluster.close()
    network?.close()
  }
}

// Extracts false positives from the events of a run in which no node failed.

interface FalsePositive {
  readonly fromMs: number
  readonly untilMs: number
  /** A node id. At level `cluster`, the first node that reported the subject. */
  readonly observer: string
  readonly subject: string
}

const START_AND_END_EVENTS = {
  link: ['suspected', 'trusted'],
  cluster: ['unreachable', 'reachable'],
} as const satisfies Record<string, readonly [DetectorEventKind, DetectorEventKind]>

/**
 * At level `link`, each observer's suspicion counts separately. At level `cluster`, a false positive lasts
 * from the first `unreachable` event until the last `reachable`. Open ones end at `untilMs`.
 */
export function falsePositivesOf(
  events: readonly DetectorEvent[],
  level: 'link' | 'cluster',
  untilMs: number,
): FalsePositive[] {
  const [begins, ends] = START_AND_END_EVENTS[level]
  const open = new Map<string, { fromMs: number; observer: string; subject: string; wrong: Set<string> }>()
  const mistakes: FalsePositive[] = []
  const close = (key: string, atMs: number): void => {
    const { fromMs, observer, subject } = open.get(key)!
    mistakes.push({ fromMs, untilMs: atMs, observer, subject })
    open.delete(key)
  }
  for (const { atMs, kind, observer, subject } of events) {
    const key = level === 'link' ? `${observer} ${subject}` : subject
    const ongoing = open.get(key)
    if (kind === begins) {
      if (ongoing === undefined)
        open.set(key, { fromMs: atMs, observer, subject, wrong: new Set([observer]) })
      else ongoing.wrong.add(observer)
    } else if (kind === ends && ongoing !== undefined) {
      ongoing.wrong.delete(observer)
      if (ongoing.wrong.size === 0) close(key, atMs)
    }
  }
  for (const key of [...open.keys()]) close(key, untilMs)
  return mistakes.sort((a, b) => a.fromMs - b.fromMs)
}
