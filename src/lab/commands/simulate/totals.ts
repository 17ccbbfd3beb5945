/** Accumulates the results of all seeds. */
import type { WorkCounters } from '../../../membership/work-counts.js'
import { sumWork, type WorkPerNode, workPerNode } from '../../report/work-per-node.js'
import type { Plan } from '../../sim/plan/plan.js'
import type { Answer } from './worker.js'

/** The runs in which one exemption allowed two owners. */
export interface TwoOwnersTotal {
  readonly runs: number
  readonly ms: number
  /** The command that repeats the run with the lowest seed. */
  readonly replay: string
}

export interface Summary {
  readonly summary: true
  readonly seeds: number
  readonly steps: number
  readonly safetyViolations: number
  readonly livenessViolations: number
  /** Runs in which a membership rule relied on an exemption, and the total of that time. */
  readonly excusedRuns: number
  readonly excusedMs: number
  readonly virtualMs: number
  readonly wallMs: number
  /** Runs that had more than one cluster at some time, and the total of that time. */
  readonly twoClustersRuns: number
  readonly twoClustersMs: number
  /** Runs in which a unit or lock had two owners, the total of that time, and both by exemption. */
  readonly twoOwnersRuns: number
  readonly twoOwnersMs: number
  readonly twoOwners: Readonly<Record<string, TwoOwnersTotal>>
  /** Mean work per node and run. */
  readonly perNode: WorkPerNode
}

export class Totals {
  seeds = 0
  private steps = 0
  private virtualMs = 0
  private excusedRuns = 0
  private excusedMs = 0
  private twoClustersRuns = 0
  private twoClustersMs = 0
  private twoOwnersRuns = 0
  private twoOwnersMs = 0
  private readonly twoOwners = new Map<string, { runs: number; ms: number; example: Plan }>()
  private work: WorkCounters = {}
  private nodes = 0
  private readonly violations = { safety: 0, liveness: 0 }

  constructor(private readonly replay: (plan: Plan) => string) {}

  add(plan: Plan, answer: Answer): void {
    const { steps, virtualMs, excusedMs, twoClustersMs, work, nodesStarted, finding } = answer
    this.seeds += 1
    this.steps += steps
    this.virtualMs += virtualMs
    this.excusedMs += excusedMs
    if (excusedMs > 0) this.excusedRuns += 1
    this.twoClustersMs += twoClustersMs
    if (twoClustersMs > 0) this.twoClustersRuns += 1
    this.addTwoOwners(plan, answer)
    this.work = sumWork([this.work, work])
    this.nodes += nodesStarted
    if (finding !== undefined) this.violations[finding.kind] += 1
  }

  get violated(): number {
    return this.violations.safety + this.violations.liveness
  }

  summary(wallMs: number): Summary {
    return {
      summary: true,
      seeds: this.seeds,
      steps: this.steps,
      safetyViolations: this.violations.safety,
      livenessViolations: this.violations.liveness,
      excusedRuns: this.excusedRuns,
      excusedMs: this.excusedMs,
      virtualMs: this.virtualMs,
      wallMs: Math.round(wallMs),
      twoClustersRuns: this.twoClustersRuns,
      twoClustersMs: this.twoClustersMs,
      twoOwnersRuns: this.twoOwnersRuns,
      twoOwnersMs: this.twoOwnersMs,
      twoOwners: Object.fromEntries(
        [...this.twoOwners]
          .sort(([a], [b]) => a.localeCompare(b))
          .map(([exemption, { runs, ms, example }]) => [
            exemption,
            { runs, ms, replay: this.replay(example) },
          ]),
      ),
      perNode: workPerNode(this.work, this.nodes),
    }
  }

  /** The result does not depend on the order in which the workers answer. */
  private addTwoOwners(plan: Plan, { twoOwnersMs, twoOwners = {} }: Answer): void {
    this.twoOwnersMs += twoOwnersMs
    if (twoOwnersMs > 0) this.twoOwnersRuns += 1
    for (const [exemption, forMs] of Object.entries(twoOwners)) {
      const { runs, ms, example } = this.twoOwners.get(exemption) ?? { runs: 0, ms: 0, example: plan }
      const first = plan.seed < example.seed ? plan : example
      this.twoOwners.set(exemption, { runs: runs + 1, ms: ms + forMs, example: first })
    }
  }
}
