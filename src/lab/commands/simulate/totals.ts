/** Accumulates the results of all seeds. */
import type { WorkCounters } from '../../../membership/work-counts.js'
import { sumWork, workPerNode } from '../../report/work-per-node.js'
import type { Plan } from '../../sim/plan/plan.js'
import type { Answer } from './worker.js'

/** The runs in which one exemption allowed two owners. */
export interface TwoOwnersTotal {
  readonly runs: number
  readonly ms: number
  /** The command that repeats the run with the lowest seed. */
  readonly replay: string
}

export type Summary = ReturnType<Totals['summary']>

export class Totals {
  /** In the order of the JSON output. */
  readonly counts = {
    seeds: 0,
    steps: 0,
    safetyViolations: 0,
    livenessViolations: 0,
    /** Runs in which a membership rule relied on an exemption, and the total of that time. */
    excusedRuns: 0,
    excusedMs: 0,
    virtualMs: 0,
    /** Only `summary` knows it. */
    wallMs: 0,
    /** Runs that had more than one cluster at some time, and the total of that time. */
    twoClustersRuns: 0,
    twoClustersMs: 0,
    /** Runs in which a unit or lock had two owners, and the total of that time. */
    twoOwnersRuns: 0,
    twoOwnersMs: 0,
  }
  /** The same by exemption. */
  private readonly twoOwners = new Map<string, { runs: number; ms: number; example: Plan }>()
  private work: WorkCounters = {}
  private nodes = 0

  constructor(private readonly replay: (plan: Plan) => string) {}

  add(plan: Plan, answer: Answer): void {
    const { steps, virtualMs, excusedMs, twoClustersMs, work, nodesStarted, finding } = answer
    this.counts.seeds += 1
    this.counts.steps += steps
    this.counts.virtualMs += virtualMs
    this.counts.excusedMs += excusedMs
    if (excusedMs > 0) this.counts.excusedRuns += 1
    this.counts.twoClustersMs += twoClustersMs
    if (twoClustersMs > 0) this.counts.twoClustersRuns += 1
    this.addTwoOwners(plan, answer)
    this.work = sumWork([this.work, work])
    this.nodes += nodesStarted
    if (finding !== undefined) this.counts[`${finding.kind}Violations`] += 1
  }

  get violated(): number {
    return this.counts.safetyViolations + this.counts.livenessViolations
  }

  summary(wallMs: number) {
    return {
      summary: true,
      ...this.counts,
      wallMs: Math.round(wallMs),
      twoOwners: Object.fromEntries(
        [...this.twoOwners]
          .sort(([a], [b]) => a.localeCompare(b))
          .map(([exemption, { runs, ms, example }]) => [
            exemption,
            { runs, ms, replay: this.replay(example) },
          ]),
      ),
      /** Mean work per node and run. */
      perNode: workPerNode(this.work, this.nodes),
    }
  }

  /** The result does not depend on the order in which the workers answer. */
  private addTwoOwners(plan: Plan, { twoOwnersMs, twoOwners = {} }: Answer): void {
    this.counts.twoOwnersMs += twoOwnersMs
    if (twoOwnersMs > 0) this.counts.twoOwnersRuns += 1
    for (const [exemption, forMs] of Object.entries(twoOwners)) {
      const { runs, ms, example } = this.twoOwners.get(exemption) ?? { runs: 0, ms: 0, example: plan }
      const first = plan.seed < example.seed ? plan : example
      this.twoOwners.set(exemption, { runs: runs + 1, ms: ms + forMs, example: first })
    }
  }
}
