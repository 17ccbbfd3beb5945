/**
 * Lists the runs of engine C (live processes). Each uses a new cluster and takes at most a few minutes.
 * `../scenarios.ts` describes the scenario ids, such as S0.
 */

import { availableParallelism } from 'node:os'
import { setTimeout as sleep } from 'node:timers/promises'
import { forkRandom, type Random } from '../../../base/time/random.js'
import { describeOptions } from '../../../cluster/options/describe.js'
import type { DetectionPart } from '../../../transport/transport.js'
import { withCpuHogs } from '../../live/cpu-hogs.js'
import { noHostNetwork } from '../../live/host-network.js'
import { sharedClockMs } from '../../live/shared-clock.js'
import { shares } from '../../live/shares.js'
import { blocksOf, detectionFigures, falsePositiveFigures, mistakesOfOneCause } from '../figures.js'
import type { AccuracyResult } from '../result.js'
import { exponential, lognormal } from '../trace/distributions.js'
import type { DetectorEvent, LiveSettings } from './host-protocol.js'
import { LiveCluster, type LiveHost } from './live-cluster.js'
import { type Fault, type NoCrashPlan, type Watched, watchWithoutCrashes } from './no-crash.js'

// Converts live measurements to `AccuracyResult`.

interface Row {
  readonly scenario: string
  readonly settings: LiveSettings
  readonly parameters: NonNullable<AccuracyResult['parameters']>
}

const DAY_MS = 86_400_000
/** Peers that a node watches, by default. */
const OBSERVED_MAX = 10

const NOT_MEASURED = {
  mistakesPerNodeDay: Number.NaN,
  mistakesUpper95: Number.NaN,
  tdP50Ms: Number.NaN,
  tdP99Ms: Number.NaN,
  tmMeanMs: Number.NaN,
  pA: Number.NaN,
  bytesPerNodeSecond: Number.NaN,
} as const

function identifyingFields(
  { scenario, settings, parameters }: Row,
  level: AccuracyResult['level'],
): Omit<AccuracyResult, keyof typeof NOT_MEASURED> {
  const options = describeOptions({ name: scenario, listen: '127.0.0.1:0', ...settings })
  // The catalogue also uses the acceptable pause as skein's threshold.
  const threshold = options['heartbeat.acceptablePauseMs']?.value as number
  const isDefault = settings.heartbeat?.without === undefined
  return { scenario, engine: 'C', detector: 'skein', threshold, level, isDefault, parameters }
}

/** The field `key` of `times` is the detection time at the given level. */
function detectionRow<K extends string>(
  row: Row,
  level: AccuracyResult['level'],
  times: readonly Record<K, number>[],
  key: K,
): AccuracyResult {
  const timesMs = times.map((time) => time[key])
  return { ...NOT_MEASURED, ...identifyingFields(row, level), ...detectionFigures([timesMs]) }
}

function falsePositiveRow(
  row: Row,
  level: 'link' | 'cluster',
  { observers, watchedMs, mistakes: byLevel, bytesPerNodeSecond }: Watched,
): AccuracyResult {
  const mistakes = byLevel[level]
  const nodeDays = (observers * watchedMs) / DAY_MS
  const mistakenMs = mistakes.reduce((sum, { fromMs, untilMs }) => sum + untilMs - fromMs, 0)
  const atMs = mistakes.map(({ fromMs }) => fromMs)
  // The origin of the blocks is arbitrary, as long as they cover all false positives.
  const blocks = blocksOf(
    atMs,
    atMs.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY),
    watchedMs,
  )
  const subjects = level === 'link' ? observers * Math.min(OBSERVED_MAX, observers - 1) : observers
  return {
    ...NOT_MEASURED,
    ...identifyingFields(row, level),
    ...falsePositiveFigures(blocks, mistakesOfOneCause(level, observers), nodeDays),
    tmMeanMs: mistakenMs / mistakes.length,
    pA: 1 - mistakenMs / (subjects * watchedMs),
    bytesPerNodeSecond,
  }
}

// Non-fatal faults for live processes: stalls, freezes and CPU contention.

/** Models long garbage collections and synchronous work: p50 0.4 s, p99 4 s. */
const STALL = { medianMs: 400, sigma: 1, maxMs: 20_000 }

/** Stalls each host repeatedly, with a mean gap of `everyMs`. Resolves after the last stall. */
async function stallAtRandom(
  hosts: readonly LiveHost[],
  { forMs, everyMs }: { readonly forMs: number; readonly everyMs: number },
  random: Random,
  stall: (host: LiveHost, ms: number) => Promise<void>,
): Promise<void> {
  const untilMs = sharedClockMs() + forMs
  const stallRepeatedly = async (host: LiveHost, hostRandom: Random): Promise<void> => {
    const drawGapMs = exponential(hostRandom, everyMs)
    const drawStallMs = lognormal(hostRandom, STALL.medianMs, STALL.sigma)
    for (;;) {
      const waitMs = drawGapMs()
      if (sharedClockMs() + waitMs > untilMs) return
      await sleep(waitMs)
      await stall(host, Math.min(drawStallMs(), STALL.maxMs))
    }
  }
  await Promise.all([sleep(forMs), ...hosts.map((host) => stallRepeatedly(host, forkRandom(random)))])
}

/** Repeatedly freezes the first process for 1 to 10 s, then lets it run for the same time. */
const freezeObserver: Fault = async (cluster, [first], forMs, random) => {
  const untilMs = sharedClockMs() + forMs
  while (sharedClockMs() < untilMs) {
    const ms = 1000 + 9000 * random()
    await cluster.freeze(first!, ms)
    await sleep(ms)
  }
}

const HOGS_PER_CORE = 4

interface DeadLoopPlan {
  readonly nodes: number
  readonly loops: number
  readonly settings: LiveSettings
}

/** Times since the event loop was blocked. */
interface DeadLoopTimes {
  /** Until every other node has emitted `stalled`. */
  readonly stalledMs: number
  /** Until every other node has emitted `unreachable`. */
  readonly unreachableMs: number
}

/** Gap between victims. Until a blocked member is known to be stalled, it delays reports about others. */
const VICTIM_GAP_MS = 3500

/**
 * Scenario S18 (`../scenarios.ts`) on live nodes: blocks event loops for the rest of the run while native
 * threads keep sending heartbeats.
 */
async function blockForEver(plan: DeadLoopPlan): Promise<readonly DeadLoopTimes[]> {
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
  host: LiveHost,
): number {
  return events.findLast((s) => s.kind === kind && host.nodeIds.includes(s.subject))?.atMs ?? Number.NaN
}

// Crashes live processes and measures the detection time, for the scenarios S12 (kinds of crash) and S17 (a
// peer that stops reading).

/**
 * After `SIGKILL` the kernel closes the sockets and refuses connections. After `SIGSTOP` the sockets stay
 * open, so only missing heartbeats reveal the failure.
 */
type CrashKind = 'SIGKILL' | 'SIGSTOP'

interface CrashPlan {
  readonly kind: CrashKind
  /** Minimum cluster size at each crash. */
  readonly nodes: number
  readonly crashes: number
  readonly settings: LiveSettings
}

/** Times since the crash. */
interface CrashTimes {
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
async function crashProcesses(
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
  const first = events.find(({ kind, subject }) => kind === 'suspected' && subject === nodeId)
  const allMs = lastEventAtMs(events, 'unreachable', victim) - crashedMs
  return { firstMs: (first?.atMs ?? Number.NaN) - crashedMs, allMs }
}

export interface Run {
  readonly row: Row
  /** The label that the progress display shows. */
  readonly doing: string
  measure(random: Random, onShare: (share: number) => void): Promise<readonly AccuracyResult[]>
}

/** Detects a silent crash within a second. */
const FAST: LiveSettings = { heartbeat: { intervalMs: 200 } }

/** A false positive follows its cause within seconds, so short runs suffice. */
const STALLS = { forMs: 30_000, everyMs: 4000 }

const noFault: Fault = (_, __, forMs) => sleep(forMs)
const hogs: Fault = (_, __, forMs) =>
  withCpuHogs(HOGS_PER_CORE * availableParallelism(), forMs, () => sleep(forMs))
const blockedLoops: Fault = (cluster, hosts, forMs, random) =>
  stallAtRandom(hosts, { ...STALLS, forMs }, random, (host, ms) => cluster.block(host, ms))
const frozenProcesses: Fault = (cluster, hosts, forMs, random) =>
  stallAtRandom(hosts, { ...STALLS, forMs }, random, (host, ms) => cluster.freeze(host, ms))

const lossOf =
  (share: number): Fault =>
  (cluster, _, forMs) =>
    cluster.lose(share, forMs)

export const FULL_RUNS: readonly Run[] = [
  withoutCrash('S0', 'quiet', { processes: shares(100), fault: noFault }),
  withoutCrash('S0', 'quiet', { processes: shares(100), fault: noFault, forMs: 60_000, settings: FAST }),
  ...[5, 20].map((percent) =>
    withoutCrash(
      'S3',
      `${percent} % of packets lost`,
      { fault: lossOf(percent / 100), apart: true },
      { loss: `${percent} %` },
    ),
  ),
  withoutCrash('S5a', 'blocked event loops', { fault: blockedLoops }),
  withoutCrash('S5a', 'blocked event loops', { fault: blockedLoops, settings: without('nativeBeats') }),
  withoutCrash('S5b', 'process pauses', { fault: frozenProcesses }),
  withoutCrash('S6', 'observer pauses', { fault: freezeObserver, counted: 'firstProcess' }),
  withoutCrash('S8', 'CPU contention', { fault: hogs }),
  crashing('SIGKILL', { nodes: 100, crashes: 200 }),
  crashing('SIGSTOP', { nodes: 100, crashes: 100 }, FAST),
  crashing('SIGSTOP', { nodes: 20, crashes: 10 }, {}, 'S17'),
  deadLoops(),
]

export const QUICK_RUNS: readonly Run[] = [
  withoutCrash('S0', 'quiet', { processes: shares(20), fault: noFault, forMs: 1000 }),
  withoutCrash('S5a', 'blocked event loops', {
    processes: fourNodesEach(4),
    fault: blockedLoops,
    forMs: 4000,
  }),
  crashing('SIGKILL', { nodes: 20, crashes: 5 }),
]

/** Returns a layout with four nodes per process. */
function fourNodesEach(processes: number): number[] {
  return new Array(processes).fill(4)
}

function without(part: DetectionPart): LiveSettings {
  return { heartbeat: { without: [part] } }
}

/** Returns the non-default heartbeat settings as result parameters. */
function heartbeatParameters({ heartbeat }: LiveSettings): Row['parameters'] {
  const { intervalMs, without: parts } = heartbeat ?? {}
  return {
    ...(intervalMs === undefined ? {} : { intervalMs }),
    ...(parts === undefined ? {} : { without: parts.join() }),
  }
}

function withoutCrash(
  scenario: string,
  doing: string,
  plan: Pick<NoCrashPlan, 'fault'> & Partial<NoCrashPlan>,
  varied: Row['parameters'] = {},
): Run {
  const { processes = fourNodesEach(8), settings = {} } = plan
  const nodes = processes.reduce((sum, count) => sum + count, 0)
  const parameters = { nodes, processes: processes.length, ...varied, ...heartbeatParameters(settings) }
  const row = { scenario, settings, parameters }
  return {
    row,
    doing,
    measure: async (random) => {
      if (plan.apart === true && noHostNetwork() !== undefined) return []
      const defaults = { processes, forMs: STALLS.forMs, settings, counted: 'allObservers' } as const
      const watched = await watchWithoutCrashes({ ...defaults, ...plan }, random)
      return (['link', 'cluster'] as const).map((level) => falsePositiveRow(row, level, watched))
    },
  }
}

function crashing(
  kind: CrashKind,
  { nodes, crashes }: { readonly nodes: number; readonly crashes: number },
  settings: LiveSettings = {},
  scenario = 'S12',
): Run {
  const parameters = { crash: kind, nodes, crashes, ...heartbeatParameters(settings) }
  const row = { scenario, settings, parameters }
  return {
    row,
    doing: kind,
    measure: async (random, onShare) => {
      const times: CrashTimes[] = []
      await crashProcesses({ kind, nodes, crashes, settings }, random, (time) => {
        times.push(time)
        onShare(times.length / crashes)
      })
      return [detectionRow(row, 'link', times, 'firstMs'), detectionRow(row, 'cluster', times, 'allMs')]
    },
  }
}

function deadLoops(): Run {
  const maxLoopStallMs = 5000
  const settings = { maxLoopStallMs }
  const row = (seenAs: string): Row => ({
    scenario: 'S18',
    settings,
    parameters: { nodes: 40, maxLoopStallMs, seenAs },
  })
  return {
    row: row('unreachable'),
    doing: 'hung event loops',
    measure: async () => {
      const times = await blockForEver({ nodes: 40, loops: 5, settings })
      return (['stalled', 'unreachable'] as const).map((kind) =>
        detectionRow(row(kind), 'cluster', times, `${kind}Ms`),
      )
    },
  }
}
