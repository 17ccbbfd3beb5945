/**
 * Checks G1 (docs/guarantees.md), without exemptions. Within one history, a unit has at most one owner with a
 * valid lease (`oneOwner`), fencing tokens rise (`fencesRise`), and no acknowledged save is lost
 * (`keptStateGoesOn`, "check 1" in messages).
 *
 * A history is one unbroken sequence of lease decisions. A run is one owner's tenure of a unit. The unit's
 * state counts the steps that each run has made, so a restored state shows whose saves it contains.
 */
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import type { UnitRun } from '../../services/unit-run.js'
import { Violation } from '../rule.js'

export class LeasedOwnership implements ServiceRule {
  readonly name = 'oneOwner'
  /** The runs of each unit in each history, in the order of their start. */
  private readonly runs = new Map<string, readonly UnitRun[]>()

  constructor(private readonly processes: SimProcesses) {}

  tick(): void {
    for (const run of this.processes.running) if (run.isActive) this.expectNoSuccessor(run)
  }

  started(run: UnitRun): void {
    const earlier = this.runs.get(keyOf(run)) ?? []
    this.runs.set(keyOf(run), [...earlier, run])
    this.acted(run)
    for (const other of earlier) {
      if (this.processes.running.has(other) && other.hasLease) this.expectNoSuccessor(other)
      if (run.fence <= other.fence)
        this.fail(
          'fencesRise',
          `G1: ${run.unit} starts on ${run.owner} with fencing token ${run.fence}, after ${other.fence} on ${other.owner}`,
        )
      this.expectRestored(other, run)
    }
  }

  acted(run: UnitRun): void {
    if (!run.hasLease) this.fail(this.name, `G1: ${run.unit} runs on ${run.owner} without a lease`)
    this.expectNoSuccessor(run)
  }

  saved(run: UnitRun): void {
    for (const later of this.successorsOf(run)) this.expectRestored(run, later)
  }

  private successorsOf(run: UnitRun): readonly UnitRun[] {
    const runs = this.runs.get(keyOf(run)) ?? []
    return runs.includes(run) ? runs.slice(runs.indexOf(run) + 1) : []
  }

  private expectNoSuccessor(run: UnitRun): void {
    const [next] = this.successorsOf(run)
    if (next !== undefined)
      this.fail(
        this.name,
        `G1: ${run.unit} has started on ${next.owner}, and ${run.owner} still holds it with a valid lease`,
      )
  }

  private expectRestored(earlier: UnitRun, later: UnitRun): void {
    const steps = later.restored.get(earlier) ?? 0
    if (steps < earlier.savedSteps)
      this.fail(
        'keptStateGoesOn',
        `check 1: ${later.unit} starts on ${later.owner} with ${steps} of the ${earlier.savedSteps} steps that ${earlier.owner} has saved`,
      )
    if (!earlier.hasSaved) return
    // An acknowledged save also outranks whatever the owners before it have left behind.
    const runs = this.runs.get(keyOf(earlier)) ?? []
    for (const former of runs.slice(0, runs.indexOf(earlier))) {
      const [known, found] = [earlier.restored.get(former) ?? 0, later.restored.get(former) ?? 0]
      if (known !== found)
        this.fail(
          'keptStateGoesOn',
          `check 1: ${later.unit} starts on ${later.owner} with ${found} steps of ${former.owner}, although ${earlier.owner} has since saved a state with ${known}`,
        )
    }
  }

  private fail(rule: string, detail: string): never {
    throw new Violation(rule, `${detail}\n${this.processes.sim.describe()}`)
  }
}

function keyOf({ unit, history }: UnitRun): string {
  return `${unit} ${history}`
}
