/** Accumulates the results of all seeds. */
import type { WorkCounters } from '../../core/work-counts.js'
import { sumWork, type WorkPerNode, workPerNode } from '../../lab/report/work-per-node.js'
import type { Answer } from './worker.js'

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
  private work: WorkCounters = {}
  private nodes = 0
  private readonly violations = { safety: 0, liveness: 0 }

  add({ steps, virtualMs, excusedMs, twoClustersMs, work, nodesStarted, finding }: Answer): void {
    this.seeds += 1
    this.steps += steps
    this.virtualMs += virtualMs
    this.excusedMs += excusedMs
    if (excusedMs > 0) this.excusedRuns += 1
    this.twoClustersMs += twoClustersMs
    if (twoClustersMs > 0) this.twoClustersRuns += 1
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
      perNode: workPerNode(this.work, this.nodes),
    }
  }
}
