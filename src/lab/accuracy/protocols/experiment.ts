/** Defines a simulated experiment (engine B), runs it on one protocol and aggregates the results. */
import { createRandom, forkRandom, type Random } from '../../../base/time/random.js'
import type { DetectionPart } from '../../../transport/transport.js'
import { blocksOf, detectionFigures, falsePositiveFigures, mistakesOfOneCause } from '../figures.js'
import type { AccuracyResult, Level } from '../result.js'
import type { Aim, Protocol, Tuning } from './protocols.js'
import type { Testbed, Traffic } from './testbed.js'

export interface Experiment {
  readonly scenario: string
  /** Identifies the case within the scenario. */
  readonly parameters?: NonNullable<AccuracyResult['parameters']>
  readonly size: number
  /** The number of independently seeded runs to aggregate. */
  readonly runs: number
  readonly levels: readonly Level[]
  /** If true, detection means removal. By default it means being marked unreachable. */
  readonly removes?: boolean
  /**
   * Factor by which rare faults are made more frequent. The observed time is scaled by the same factor.
   * Default: 1.
   */
  readonly acceleration?: number
  /** Features of skein's detection to disable, one at a time, in additional runs. */
  readonly parts?: readonly DetectionPart[]
  /** Selects the protocol tuning to run in addition. Default: 'accurate', for scenarios without failures. */
  readonly aim?: Aim
  /** The number of additional skein runs with a 200 ms heartbeat interval. */
  readonly fastRuns?: number
  /** Injects the faults and advances the clock through the measured period. */
  happen(testbed: Testbed, random: Random): void
}

/** Three runs are the minimum for a confidence interval. */
export function runsOf(quick: boolean): number {
  return quick ? 1 : 3
}

/** A protocol with one interval and tuning. */
export interface Setting {
  readonly protocol: Protocol
  readonly intervalMs: number
  readonly tuning?: Tuning
  /** A feature of skein's detection to disable. */
  readonly without?: DetectionPart
  /** Overrides the experiment's number of runs. */
  readonly runs?: number
}

/** Warm-up time, in which every member is heard and startup gossip ends. */
const WARM_UP_MS = 5000
/** In a smaller cluster skein has fewer than ten observers, and sends less than the common message budget. */
const BUDGET_SIZE_MIN = 11
const DAY_MS = 86_400_000

/** The totals of all runs at one level. */
class Sums {
  readonly blocks: number[] = []
  /** Detection times, by run. */
  readonly detectedMs: number[][] = []
  readonly mistakesByRun: number[] = []
  atHealthy = 0
  mistakenMs = 0
  /** False positives that do not count, because their stall had already caused one. */
  repeats = 0
}

/** Returns one result per level, and reports progress from 0 to 1. */
export function runExperiment(
  experiment: Experiment,
  setting: Setting,
  seed: number,
  onProgress: (share: number) => void,
): AccuracyResult[] {
  const { levels, size, removes = false } = experiment
  const { runs = experiment.runs } = setting
  const sums = new Map(levels.map((level) => [level, new Sums()]))
  const random = createRandom(seed)
  let [watchedMs, messages, packets, bytes, viewChanges] = [0, 0, 0, 0, 0]
  for (let run = 0; run < runs; run++) {
    onProgress(run / runs)
    const options = { size, seed: Math.floor(random() * 2 ** 32), removes }
    const testbed = setting.protocol.create(options, setting.intervalMs, setting.tuning)
    const { clock, meter } = testbed
    clock.runFor(WARM_UP_MS)
    meter.reset()
    const [startMs, before] = [clock.nowMs(), testbed.traffic()]
    experiment.happen(testbed, forkRandom(random))
    meter.finish()
    const after = testbed.traffic()
    watchedMs += clock.nowMs() - startMs
    messages += after.messages - before.messages
    packets += (after.packets ?? 0) - (before.packets ?? 0)
    bytes += after.bytes - before.bytes
    viewChanges += meter.viewChanges() / runs
    for (const [level, sum] of sums) addRun(sum, testbed, level, startMs)
  }
  const sent = { messages, packets: packets > 0 ? packets : undefined, bytes }
  return [...sums].map(([level, sum]) =>
    resultOf(experiment, setting, level, sum, { watchedMs, viewChanges, sent }),
  )
}

function addRun(sum: Sums, { meter, clock }: Testbed, level: Level, startMs: number): void {
  const { atMs: allMs, atHealthy, totalMs } = meter.mistakes(level)
  const atMs = meter.oncePerStall(allMs)
  sum.repeats += allMs.length - atMs.length
  sum.mistakesByRun.push(atMs.length)
  sum.atHealthy += Math.min(atHealthy, atMs.length)
  sum.mistakenMs += totalMs
  sum.blocks.push(...blocksOf(atMs, startMs, clock.nowMs() - startMs))
  sum.detectedMs.push(meter.detectedAfterMs(level))
}

function resultOf(
  experiment: Experiment,
  { protocol, intervalMs, without, tuning }: Setting,
  level: Level,
  sum: Sums,
  run: { readonly watchedMs: number; readonly viewChanges: number; readonly sent: Traffic },
): AccuracyResult {
  const { scenario, size, acceleration = 1 } = experiment
  const nodeSeconds = (size * run.watchedMs) / 1000
  const nodeDays = (acceleration * size * run.watchedMs) / DAY_MS
  // Each node judges every other node; the cluster judges each node once.
  const judgedPairs = level === 'cluster' ? size : size * (size - 1)
  const parameters = { ...experiment.parameters, ...(without === undefined ? {} : { without }) }
  const figures = falsePositiveFigures(sum.blocks, mistakesOfOneCause(level, size), nodeDays)
  return {
    scenario,
    engine: 'B',
    detector: protocol.name,
    threshold: intervalMs,
    level,
    ...figures,
    ...detectionFigures(sum.detectedMs),
    tmMeanMs: sum.mistakenMs / (figures.mistakes + sum.repeats),
    pA: 1 - sum.mistakenMs / (judgedPairs * acceleration * run.watchedMs),
    bytesPerNodeSecond: run.sent.bytes / nodeSeconds,
    messagesPerNodeSecond: run.sent.messages / nodeSeconds,
    ...(run.sent.packets === undefined ? {} : { packetsPerNodeSecond: run.sent.packets / nodeSeconds }),
    mistakesAtHealthy: sum.atHealthy,
    mistakesByRun: sum.mistakesByRun,
    viewChanges: run.viewChanges,
    replicates: sum.detectedMs.length,
    isDefault: intervalMs === protocol.intervalMs && tuning === undefined,
    isAtBudget: intervalMs === protocol.budgetIntervalMs && size >= BUDGET_SIZE_MIN,
    ...(tuning === undefined ? {} : { settings: tuning }),
    ...(Object.keys(parameters).length === 0 ? {} : { parameters }),
  }
}
