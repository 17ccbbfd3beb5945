/**
 * G1 (docs/guarantees.md) for discarded snapshots: the next owner restores the last acknowledged write, or
 * one that was attempted after it. `services/scratch-state.ts` makes the writes; one without a value is a
 * discard. Only writes of the same history (unbroken sequence of lease decisions) are compared.
 */
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import type { UnitRun } from '../../services/unit-run.js'
import { Violation } from '../rule.js'

export class DiscardsHold implements ServiceRule {
  readonly name = 'discardsHold'

  constructor(private readonly processes: SimProcesses) {}

  scratchRestored(run: UnitRun, value: string | undefined): void {
    const { scratchWrites, sim } = this.processes
    const writes = scratchWrites
      .filter((write) => write.run.history === run.history)
      .sort((a, b) => a.run.fence - b.run.fence)
    const index = writes.findLastIndex(({ isAcknowledged }) => isAcknowledged)
    const last = writes[index]
    if (last === undefined || writes.slice(index).some((write) => write.value === value)) return
    // Nothing is promised between two histories.
    if (scratchWrites.some((write) => write.run.history !== run.history && write.value === value && value))
      return
    const what = last.value === undefined ? 'discarded it' : `saved ${last.value}`
    throw new Violation(
      this.name,
      `G1: ${run.owner} restores ${value ?? 'nothing'} as the scratch state, after ${last.run.owner} has ${what}\n${sim.describe()}`,
    )
  }
}
