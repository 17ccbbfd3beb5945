/** One thing that is done to clusters of every protocol, and what comes of it. */
import { createRandom, forkRandom, type Random } from '../../../time/random.js'
import type { DetectionPart } from '../../../transport/transport.js'
import { blocksOf, detectionFigures, mistakeFigures, mistakesOfOneCause } from '../figures.js'
import type { AccuracyResult, Level } from '../result.js'
import type { Arena, Traffic } from './arena.js'
import type { Aim, Protocol, Tuning } from './protocols.js'

export interface Play {
  readonly scenario: string
  /** What was varied. */
  readonly parameters?: NonNullable<AccuracyResult['parameters']>
  readonly size: number
  /** Clusters that it happens to, each with a seed of its own; their figures are taken together. */
  readonly runs: number
  readonly levels: readonly Level[]
  /** Whether members that are gone are removed in the end, and views are judged by that. Default: by who is unreachable. */
  readonly removes?: boolean
  /**
   * Faults come so many times as often as the scenario has them, and are too rare to meet: so time counts as often, and a rate is seen in less of
   * it. Default 1.
   */
  readonly haste?: number
  /** Parts of skein's detection that are there for this: it is played without each of them, too. */
  readonly parts?: readonly DetectionPart[]
  /** Which of their tunings protocols are played with, too. Default 'patient': nobody fails. */
  readonly aim?: Aim
  /** Also with skein sending a beat every 200 ms, in so many runs. */
  readonly fastRuns?: number
  /** Does it, and lets the time pass that counts. */
  happen(arena: Arena, random: Random): void
}

/** Three runs are the fewest that tell how much runs differ. */
export function runsOf(quick: boolean): number {
  return quick ? 1 : 3
}

/** A protocol at one pace. */
export interface Setting {
  readonly protocol: Protocol
  readonly intervalMs: number
  readonly tuning?: Tuning
  /** Of skein, a part that is switched off. */
  readonly without?: DetectionPart
  /** Default: those of the play. */
  readonly runs?: number
}

/** Everybody has been heard by then, and the news of the start have gone. */
const SETTLE_MS = 5000
/** In a smaller cluster skein has fewer than ten observers, and sends less than the budget. */
const BUDGET_SIZE_MIN = 11
const DAY_MS = 86_400_000

/** What was seen at one level, in all runs. */
class Sums {
  readonly blocks: number[] = []
  /** By run. */
  readonly detectedMs: number[][] = []
  atHealthy = 0
  mistakenMs = 0
}

/** One result for each level. `tell` hears which share is done. */
export function playOut(
  play: Play,
  setting: Setting,
  seed: number,
  tell: (share: number) => void,
): AccuracyResult[] {
  const { levels, size, removes = false } = play
  const { runs = play.runs } = setting
  const sums = new Map(levels.map((level) => [level, new Sums()]))
  const random = createRandom(seed)
  let [watchedMs, messages, bytes, viewChanges] = [0, 0, 0, 0]
  for (let run = 0; run < runs; run++) {
    tell(run / runs)
    const options = { size, seed: Math.floor(random() * 2 ** 32), removes }
    const arena = setting.protocol.create(options, setting.intervalMs, setting.tuning)
    const { clock, meter } = arena
    clock.runFor(SETTLE_MS)
    meter.reset()
    const [startMs, before] = [clock.nowMs(), arena.traffic()]
    play.happen(arena, forkRandom(random))
    meter.finish()
    const after = arena.traffic()
    watchedMs += clock.nowMs() - startMs
    messages += after.messages - before.messages
    bytes += after.bytes - before.bytes
    viewChanges += meter.viewChanges() / runs
    for (const [level, sum] of sums) add(sum, arena, level, startMs)
  }
  const sent = { messages, bytes }
  return [...sums].map(([level, sum]) =>
    resultOf(play, setting, level, sum, { watchedMs, viewChanges, sent }),
  )
}

function add(sum: Sums, { meter, clock }: Arena, level: Level, startMs: number): void {
  const { atMs, atHealthy, totalMs } = meter.mistakes(level)
  sum.atHealthy += atHealthy
  sum.mistakenMs += totalMs
  sum.blocks.push(...blocksOf(atMs, startMs, clock.nowMs() - startMs))
  sum.detectedMs.push(meter.detectedAfterMs(level))
}

function resultOf(
  play: Play,
  { protocol, intervalMs, without, tuning }: Setting,
  level: Level,
  sum: Sums,
  run: { readonly watchedMs: number; readonly viewChanges: number; readonly sent: Traffic },
): AccuracyResult {
  const { scenario, size, haste = 1 } = play
  const nodeSeconds = (size * run.watchedMs) / 1000
  const nodeDays = (haste * size * run.watchedMs) / DAY_MS
  // Each node has an opinion of all others; the cluster has one of each node.
  const opinions = level === 'cluster' ? size : size * (size - 1)
  const parameters = { ...play.parameters, ...(without === undefined ? {} : { without }) }
  const figures = mistakeFigures(sum.blocks, mistakesOfOneCause(level, size), nodeDays)
  return {
    scenario,
    engine: 'B',
    detector: protocol.name,
    threshold: intervalMs,
    level,
    ...figures,
    ...detectionFigures(sum.detectedMs),
    tmMeanMs: sum.mistakenMs / figures.mistakes,
    pA: 1 - sum.mistakenMs / (opinions * haste * run.watchedMs),
    bytesPerNodeSecond: run.sent.bytes / nodeSeconds,
    messagesPerNodeSecond: run.sent.messages / nodeSeconds,
    mistakesAtHealthy: sum.atHealthy,
    viewChanges: run.viewChanges,
    replicates: sum.detectedMs.length,
    isDefault: intervalMs === protocol.intervalMs && tuning === undefined,
    isAtBudget: intervalMs === protocol.budgetIntervalMs && size >= BUDGET_SIZE_MIN,
    ...(tuning === undefined ? {} : { settings: tuning }),
    ...(Object.keys(parameters).length === 0 ? {} : { parameters }),
  }
}
