/**
 * Measures the time for which a unit or lock has two working owners, across all clusters and histories. The
 * other rules compare only within one of those. Two owners without an exemption are a violation.
 */
import type { AuthorityRecord } from '../../../services/authority/protocol/record.js'
import type { LockHold } from '../services/lock-user.js'
import type { SimProcess } from '../services/process.js'
import type { ServiceRule, SimProcesses } from '../services/processes.js'
import { UnitRun } from '../services/unit-run.js'
import type { SimNode } from '../sim-node.js'
import { type OwnerExemption, OwnerExemptions } from './owner-exemptions.js'
import { Violation } from './rule.js'

/** An overlap is measured in steps of this time, and rounded up. */
const SAMPLE_MS = 50

type Tenure = UnitRun | LockHold

interface Overlap {
  readonly tenures: readonly [Tenure, Tenure]
  readonly exemption: OwnerExemption
}

export class TwoOwners implements ServiceRule {
  readonly name = 'oneOwner'
  /** The time during which any unit or lock had two owners, in total and by exemption. */
  totalMs = 0
  readonly exemptMs = new Map<OwnerExemption, number>()
  private readonly exemptions: OwnerExemptions
  private readonly tenures = new Set<Tenure>()
  private overlaps: readonly Overlap[] = []
  /** When each unit last had a second owner, by unit and incarnation. */
  private readonly sharedMs = new Map<string, number>()
  private isSampling = false

  constructor(private readonly processes: SimProcesses) {
    this.exemptions = new OwnerExemptions(processes)
  }

  committed(_: SimProcess, record: AuthorityRecord): void {
    this.exemptions.committed(record)
  }

  started(run: UnitRun): void {
    this.tenures.add(run)
    this.compare(run)
  }

  locked(hold: LockHold): void {
    this.tenures.add(hold)
    this.compare(hold)
  }

  /** Also finds an owner that has resumed after a pause. */
  tick(): void {
    for (const tenure of this.tenures) {
      if (this.isOver(tenure)) this.tenures.delete(tenure)
      else this.compare(tenure)
    }
  }

  lastSharedMs(unit: string, { uid }: SimNode): number | undefined {
    return this.sharedMs.get(`${unit} ${uid}`)
  }

  private compare(tenure: Tenure): void {
    if (!this.isWorking(tenure)) return
    for (const other of this.tenures) {
      if (other === tenure || !isSameWork(other, tenure) || !this.isWorking(other)) continue
      if (this.overlaps.some(({ tenures }) => tenures.includes(tenure) && tenures.includes(other))) continue
      const exemption = this.exemptions.of(tenure, other) ?? this.fail(tenure, other)
      this.overlaps = [...this.overlaps, { tenures: [tenure, other], exemption }]
    }
    if (!this.isSampling) this.sample()
  }

  private sample(): void {
    this.overlaps = this.overlaps.filter(({ tenures }) => tenures.every((one) => this.isWorking(one)))
    this.isSampling = this.overlaps.length > 0
    if (!this.isSampling) return
    this.totalMs += SAMPLE_MS
    for (const run of this.overlaps.flatMap(({ tenures }) => tenures))
      if (run instanceof UnitRun) this.sharedMs.set(`${run.unit} ${run.node.uid}`, this.processes.sim.nowMs)
    for (const exemption of new Set(this.overlaps.map(({ exemption }) => exemption)))
      this.exemptMs.set(exemption, (this.exemptMs.get(exemption) ?? 0) + SAMPLE_MS)
    this.processes.sim.clock.schedule(SAMPLE_MS, () => this.sample())
  }

  private isOver(tenure: Tenure): boolean {
    return tenure instanceof UnitRun ? !this.processes.running.has(tenure) : tenure.isOver
  }

  private isWorking(tenure: Tenure): boolean {
    return tenure.isActive && !this.isOver(tenure)
  }

  private fail(a: Tenure, b: Tenure): never {
    const [rule, what] = a instanceof UnitRun ? [this.name, a.unit] : ['oneLockHolder', `the lock ${a.name}`]
    throw new Violation(
      rule,
      `${a.node.label} and ${b.node.label} both own ${what}, and no exemption applies\n${this.processes.sim.describe()}`,
    )
  }
}

function isSameWork(a: Tenure, b: Tenure): boolean {
  if (a instanceof UnitRun) return b instanceof UnitRun && a.unit === b.unit
  return !(b instanceof UnitRun) && a.name === b.name
}
