/** Checks that load delays work and aborts none, in a plan whose only faults are blocked loops and slow links. */
import type { Plan } from '../../plan/plan.js'
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import type { UnitRun } from '../../services/unit-run.js'
import type { SimNode } from '../../sim-node.js'
import { Violation } from '../rule.js'

export function isOnlySlow({ faults, settings }: Plan): boolean {
  const isSlowness = ({ kind, forMs }: Plan['faults'][number]) =>
    kind === 'slow' || (kind === 'block' && forMs < settings.maxLoopStallMs)
  return faults.length > 0 && faults.every(isSlowness)
}

export class BusyIsNotDead implements ServiceRule {
  readonly name = 'busyIsNotDead'

  constructor(private readonly processes: SimProcesses) {}

  started({ unit, node }: UnitRun): void {
    this.report(node, `starts ${unit} anew`)
  }

  saveFailed({ unit, node }: UnitRun): void {
    this.report(node, `fails to save ${unit}`)
  }

  aborted(node: SimNode, what: string): void {
    this.report(node, `has lost ${what}`)
  }

  private report({ label }: SimNode, what: string): void {
    const { sim, plan } = this.processes
    if (sim.nowMs >= plan.faults[0]!.atMs)
      throw new Violation(
        this.name,
        `${label} ${what} at ${Math.round(sim.nowMs)} ms\n${sim.describe()}`,
        'liveness',
      )
  }
}
