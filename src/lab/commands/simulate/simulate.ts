/**
 * Runs the plans of `skein simulate` on worker threads, and prints each violation and a summary. A plan
 * describes one run: its seed, nodes, settings and faults. Shrinking searches for a smaller plan that breaks
 * the same rule.
 */
import { writeFileSync } from 'node:fs'
import { type EndingSignal, EXIT } from '../../../cli/exit.js'
import { linePrinter } from '../../../cli/line-printer.js'
import { type Paint, painter, wantsColours } from '../../../cli/style.js'
import { durationText } from '../../../cluster/text/duration.js'
import type { Plan } from '../../sim/plan/plan.js'
import type { OwnerExemption } from '../../sim/rules/owner-exemptions.js'
import { StatusLine } from '../status-line.js'
import { workLines } from '../work-lines.js'
import { WorkerPool } from '../worker-pool.js'
import { counted, type SeedReport, seedJson, seedLines, summaryLine } from './report.js'
import { Totals, type TwoOwnersTotal } from './totals.js'
import type { Answer, Job, Smaller, WorkerMessage } from './worker.js'

export interface Plans {
  readonly count: number
  /** The user wrote the plan, so a fault without effect deserves a warning. Random plans have many. */
  readonly isGiven?: boolean
  /** Generates plans lazily, so that memory does not grow with their number. */
  all(): Iterator<Plan>
  /** The command that runs this plan again. */
  replay(plan: Plan): string
}

export interface SimulateOptions {
  readonly json: boolean
  readonly verbose: boolean
  readonly workers: number
  readonly shrink: boolean
  /** The path of the SVG diagram to write. */
  readonly diagram?: string
}

/** Resolves with the exit code. A signal stops the search and prints partial results. */
export async function simulate(plans: Plans, options: SimulateOptions): Promise<number> {
  const { json, verbose, diagram } = options
  const startedMs = performance.now()
  const totals = new Totals((plan) => plans.replay(plan))
  const progress = new SimulationProgress(totals, plans.count)
  const printLine = linePrinter()
  const paint = painter(wantsColours(process.stdout))
  const print = (lines: readonly string[]): void => {
    progress.clear()
    for (const line of lines) printLine(line)
  }
  const report = (seed: SeedReport): void => print(json ? [seedJson(seed)] : seedLines(seed, paint))
  // The first plan whose violation is reported, shrunk if possible. A single run is drawn even if it passes.
  let diagramPlan: Plan | undefined
  const interrupted = await runPlans(plans.all(), options, {
    answered: (plan, answer, isShrinking) => {
      totals.add(plan, answer)
      for (const skipped of plans.isGiven === true ? answer.skippedFaults : []) {
        progress.clear()
        console.error(`warning: ${skipped}`)
      }
      if (plans.count === 1 && answer.finding === undefined) diagramPlan = plan
      if (isShrinking) progress.shrinking.add(plan)
      if (verbose && answer.finding === undefined)
        report({ plan, answer, smaller: undefined, replay: plans.replay(plan) })
    },
    found: (plan, answer, smaller) => {
      progress.shrinking.delete(plan)
      diagramPlan ??= smaller?.plan ?? plan
      report({ plan, answer, smaller, replay: plans.replay(plan) })
    },
  })
  progress.close()
  if (interrupted !== undefined)
    console.error(`interrupted: ${totals.seeds} of ${counted(plans.count)} completed`)
  const summary = totals.summary(performance.now() - startedMs)
  print(
    json
      ? [JSON.stringify(summary)]
      : [
          ...workLines(summary.perNode),
          ...twoOwnersLines(summary.twoOwners, paint),
          summaryLine(summary, paint),
        ],
  )
  if (interrupted !== undefined) return EXIT[interrupted]
  if (diagram !== undefined) await writeDiagram(diagram, diagramPlan)
  return totals.violated > 0 ? EXIT.failed : EXIT.done
}

interface RunListener {
  /** Called when a run ends. If `isShrinking`, `found` follows once the plan is minimised. */
  answered(plan: Plan, answer: Answer, isShrinking: boolean): void
  /** Called once per violation. `smaller` is undefined if the plan was not, or could not be, shrunk. */
  found(plan: Plan, answer: Answer, smaller: Smaller | undefined): void
}

/** Resolves with the signal that has stopped the runs, if any. Violations already found are still reported. */
function runPlans(
  plans: Iterator<Plan>,
  { workers, shrink }: SimulateOptions,
  listener: RunListener,
): Promise<EndingSignal | undefined> {
  // Runs that start later do not shrink a violation of these rules, because each has an example already.
  const violatedRules = new Set<string>()
  const outcomes = new Map<Job, { readonly answer: Answer; smaller?: Smaller | undefined }>()
  const answered = (job: Job, answer: Answer, isShrinking: boolean): void => {
    outcomes.set(job, { answer })
    listener.answered(job.plan, answer, isShrinking)
  }
  function* jobs(): Generator<Job> {
    for (let next = plans.next(); !next.done; next = plans.next())
      yield { plan: next.value, known: [...violatedRules], mayShrink: shrink }
  }
  const program = new URL('./worker.js', import.meta.url)
  return new WorkerPool<Job, WorkerMessage>(
    { program },
    {
      message: (job, message) => {
        if (message.type === 'smaller') outcomes.get(job)!.smaller = message.smaller
        else {
          if (message.answer.finding !== undefined) violatedRules.add(message.answer.finding.rule)
          answered(job, message.answer, message.isShrinking)
        }
      },
      failed: (job, error) => {
        // If the worker crashed while shrinking, the violation that it found stays the answer.
        if (!outcomes.has(job)) answered(job, crashAnswer(error), false)
      },
      ended: (job) => {
        const { answer, smaller } = outcomes.get(job) ?? {}
        outcomes.delete(job)
        if (answer?.finding !== undefined) listener.found(job.plan, answer, smaller)
      },
    },
  ).run({ jobs: jobs(), workers })
}

/** The usual cause is running out of memory. */
function crashAnswer({ message }: Error): Answer {
  const detail = `the worker thread crashed: ${message}`
  return {
    steps: 0,
    virtualMs: 0,
    survivors: 0,
    clusters: 0,
    twoClustersMs: 0,
    work: {},
    nodesStarted: 0,
    skippedFaults: [],
    excusedMs: 0,
    twoOwnersMs: 0,
    finding: { rule: 'neverThrows', kind: 'safety', atMs: 0, detail },
  }
}

/** Reruns the plan to draw it. Reports on stderr, so that the summary stays the last line of stdout. */
async function writeDiagram(file: string, plan: Plan | undefined): Promise<void> {
  if (plan === undefined) {
    console.error(`no diagram: no rule was broken`)
    return
  }
  // Loaded lazily: otherwise only the workers need the simulator.
  const { diagramOf } = await import('../../sim/diagram/diagram.js')
  writeFileSync(file, await diagramOf(plan))
  console.error(`the diagram of seed ${plan.seed} is in ${file}`)
}

/** The progress line of `skein simulate`. */
class SimulationProgress extends StatusLine {
  /** Failing plans that are being shrunk. */
  readonly shrinking = new Set<Plan>()

  constructor(totals: Totals, seeds: number) {
    const startedMs = performance.now()
    super(() => {
      const passedMs = performance.now() - startedMs
      const parts = [`${totals.seeds} of ${counted(seeds)}`, durationText(passedMs)]
      if (totals.violated > 0) parts.push(`${totals.violated} violated`)
      if (this.shrinking.size > 0) parts.push('shrinking a failing plan')
      else if (totals.seeds > 0)
        parts.push(`${durationText((passedMs / totals.seeds) * (seeds - totals.seeds))} left`)
      return parts.join(', ')
    })
  }
}

/** What happened, and how a user prevents it. */
const EXEMPTIONS: Readonly<Record<OwnerExemption, readonly [situation: string, remedy: string]>> = {
  noDataDir: [
    'nodes without a dataDir started a second history, because they could not reach the first',
    'give every node a dataDir, or use an arbiter',
  ],
  lostDataDir: [
    'nodes that had lost their dataDir started a second history, because they could not reach the first',
    'keep each dataDir on a lasting disk, and list three or more seeds; or use an arbiter',
  ],
  unstoredHistory: [
    'seeds that had not yet stored the first history started a second one',
    'let every seed join before you rely on units or locks, or use an arbiter',
  ],
  override: [
    'an operator overrode a wait while the missing nodes ran',
    'stop the missing nodes before you run skein found',
  ],
}

/** Explains the time for which a unit or lock had two owners without breaking a rule. */
function twoOwnersLines(totals: Readonly<Record<string, TwoOwnersTotal>>, paint: Paint): string[] {
  return Object.entries(totals).flatMap(([exemption, { runs, ms, replay }]) => {
    const [situation, remedy] = EXEMPTIONS[exemption as OwnerExemption]
    return [
      `${paint('yellow', 'a unit or lock had two owners')} in ${counted(runs)} for ${durationText(ms)}, which the guarantees allow`,
      `  ${paint('bold', 'exemption')}  ${exemption}: ${situation}`,
      `  ${paint('bold', 'remedy')}     ${remedy}`,
      `  ${paint('bold', 'replay')}     ${replay}`,
    ]
  })
}
