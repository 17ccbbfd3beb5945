/**
 * What holds between two histories (docs/internals/rules.md). Except by override or timeout, none starts
 * beside a running cluster that its founder can reach (`noSecondHistory`). If all clocks agree, fencing
 * tokens exceed those of histories that had ended (`fencesRiseAcrossHistories`). A history is one unbroken
 * sequence of authority records.
 */
import type { AuthorityRecord } from '../../../../services/authority/protocol/record.js'
import { hasOneClock } from '../../plan/plan.js'
import type { LockHold } from '../../services/lock-user.js'
import type { SimProcess } from '../../services/process.js'
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import type { UnitRun } from '../../services/unit-run.js'
import type { Truth } from '../../truth.js'
import { Violation } from '../rule.js'
import { recordText } from './quorum.js'

export class SuccessiveHistories implements ServiceRule {
  readonly name = 'noSecondHistory'
  /** For each history, those in which nobody had a lease any more when it started. */
  private readonly predecessors = new Map<string | undefined, readonly (string | undefined)[]>()
  /** The latest fencing token of each unit and lock, by history. */
  private readonly fences = new Map<string, number>()

  constructor(
    private readonly processes: SimProcesses,
    private readonly truth: Truth,
  ) {}

  committed({ member: { node: founder } }: SimProcess, record: AuthorityRecord): void {
    const { id, reason } = record.history
    if (this.predecessors.has(id)) return
    const { sim, byUid, fleet } = this.processes
    const holders = sim.running.flatMap((node) => {
      const authority = byUid.get(node.uid)?.authority
      return authority?.hasLease === true && authority.history !== id
        ? { node, history: authority.history }
        : []
    })
    const ended = [...this.predecessors.keys()].filter((other) =>
      holders.every(({ history }) => history !== other),
    )
    this.predecessors.set(id, ended)
    if (reason === 'override' || reason === 'timeout') return
    const startedMs = fleet.startOf(founder)?.startedMs ?? 0
    const reachableHolder = holders.find(({ node }) => {
      const { standing, sinceMs } = this.truth.of(founder, node.uid)
      return standing === 'sound' && sinceMs <= startedMs
    })
    if (reachableHolder !== undefined)
      throw new Violation(
        this.name,
        `G2: ${recordText(record)} starts a history (${reason}), although ${reachableHolder.node.label} holds a lease, and was always reachable\n${sim.describe()}`,
      )
  }

  started({ unit, history, fence }: UnitRun): void {
    this.expectAbove(unit, history, fence)
  }

  locked({ name, history, fence }: LockHold): void {
    this.expectAbove(`the lock ${name}`, history, fence)
  }

  private expectAbove(what: string, history: string | undefined, fence: number): void {
    const { plan, sim } = this.processes
    this.fences.set(`${what} ${history}`, fence)
    for (const earlier of this.predecessors.get(history) ?? []) {
      const before = this.fences.get(`${what} ${earlier}`) ?? 0
      if (fence <= before && hasOneClock(plan))
        throw new Violation(
          'fencesRiseAcrossHistories',
          `${what} gets fencing token ${fence}, after ${before} in an earlier history, on one clock\n${sim.describe()}`,
        )
    }
  }
}
