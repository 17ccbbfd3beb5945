/**
 * Lists the runs of engine C (live processes). Each uses a new cluster and takes at most a few minutes.
 * `../scenarios.ts` describes the scenario ids, such as S0.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Random } from '../../../base/time/random.js'
import type { DetectionPart } from '../../../transport/transport.js'
import { noHostNetwork } from '../../live/host-network.js'
import { shares } from '../../live/shares.js'
import type { AccuracyResult } from '../result.js'
import { type CrashKind, type CrashTimes, crashProcesses } from './crashes.js'
import { blockForEver } from './dead-loops.js'
import { freezeObserver, hogProcessors, stallAtRandom } from './faults.js'
import type { LiveSettings } from './host-protocol.js'
import { type Fault, type NoCrashPlan, watchWithoutCrashes } from './no-crash.js'
import { detectionRow, falsePositiveRow, type Row } from './rows.js'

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
const hogs: Fault = (_, __, forMs) => hogProcessors(forMs)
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
  withoutCrash(
    'S3',
    '5 % of packets lost',
    { processes: fourNodesEach(8), fault: lossOf(0.05), apart: true },
    { loss: '5 %' },
  ),
  withoutCrash(
    'S3',
    '20 % of packets lost',
    { processes: fourNodesEach(8), fault: lossOf(0.2), apart: true },
    { loss: '20 %' },
  ),
  withoutCrash('S5a', 'blocked event loops', { processes: fourNodesEach(8), fault: blockedLoops }),
  withoutCrash('S5a', 'blocked event loops', {
    processes: fourNodesEach(8),
    fault: blockedLoops,
    settings: without('nativeBeats'),
  }),
  withoutCrash('S5b', 'process pauses', { processes: fourNodesEach(8), fault: frozenProcesses }),
  withoutCrash('S6', 'observer pauses', {
    processes: fourNodesEach(8),
    fault: freezeObserver,
    counted: 'firstProcess',
  }),
  withoutCrash('S8', 'CPU contention', { processes: fourNodesEach(8), fault: hogs }),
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
  plan: Pick<NoCrashPlan, 'processes' | 'fault'> & Partial<NoCrashPlan>,
  varied: Row['parameters'] = {},
): Run {
  const { processes, settings = {} } = plan
  const nodes = processes.reduce((sum, count) => sum + count, 0)
  const parameters = { nodes, processes: processes.length, ...varied, ...heartbeatParameters(settings) }
  const row = { scenario, settings, parameters }
  return {
    row,
    doing,
    measure: async (random) => {
      if (plan.apart === true && noHostNetwork() !== undefined) return []
      const defaults = { forMs: STALLS.forMs, settings, counted: 'allObservers' } as const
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
      return [
        detectionRow(
          row,
          'link',
          times.map(({ firstMs }) => firstMs),
        ),
        detectionRow(
          row,
          'cluster',
          times.map(({ allMs }) => allMs),
        ),
      ]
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
      return [
        detectionRow(
          row('stalled'),
          'cluster',
          times.map(({ stalledMs }) => stalledMs),
        ),
        detectionRow(
          row('unreachable'),
          'cluster',
          times.map(({ unreachableMs }) => unreachableMs),
        ),
      ]
    },
  }
}
