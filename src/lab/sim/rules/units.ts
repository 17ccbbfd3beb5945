/** Selects the rules for a plan with units, and checks at the end that every unit runs and can be located. */

import { sameAddress } from '../../../base/address.js'
import { ownerOf, UNIT_PREFIX } from '../../../services/units/delivery/locate.js'
import { HOLD_MS } from '../services/lock-user.js'
import type { SimProcesses } from '../services/processes.js'
import type { SimNode } from '../sim-node.js'
import type { Truth } from '../truth.js'
import { DiscardsHold } from './authority/discards.js'
import { LeasedOwnership } from './authority/exclusion.js'
import { FaultsStayLocal } from './authority/isolation.js'
import { OneLockHolder } from './authority/lock-exclusion.js'
import { HistoriesHaveReasons } from './authority/new-histories.js'
import { isQuorumOfHeldRecords, QuorumMakesProgress } from './authority/progress.js'
import { RecordsFormOneChain } from './authority/record-chain.js'
import { SuccessiveHistories } from './authority/successive-histories.js'
import { lacksSnapshot } from './missing-snapshots.js'
import type { OneCluster } from './one-cluster.js'
import { type Rule, Violation } from './rule.js'
import { TwoOwners } from './two-owners.js'

/** A converged cluster runs all its units within this time, plus one lease and a detection. */
const OWNED_WITHIN_MS = 10_000
const DETECTION_MS = 10_000
const POLL_MS = 100
const CALL_EVERY_MS = 1000

export class UnitRules {
  readonly rules: readonly Rule[]
  readonly twoOwners: TwoOwners
  private readonly progress: QuorumMakesProgress
  private readonly isolation: FaultsStayLocal

  constructor(
    private readonly processes: SimProcesses,
    truth: Truth,
    clusters: OneCluster,
  ) {
    const mustWait = (unit: string, node: SimNode) => lacksSnapshot(processes, unit, node)
    this.progress = new QuorumMakesProgress(processes, mustWait)
    this.twoOwners = new TwoOwners(processes)
    this.isolation = new FaultsStayLocal(processes, mustWait, (unit, node) =>
      this.twoOwners.lastSharedMs(unit, node),
    )
    const checks = [
      new LeasedOwnership(processes),
      new OneLockHolder(processes),
      new DiscardsHold(processes),
      new RecordsFormOneChain(processes),
      new HistoriesHaveReasons(processes, clusters),
      this.progress,
      ...(processes.has('isolation') ? [this.isolation, new SuccessiveHistories(processes, truth)] : []),
    ]
    processes.rules = [...checks, this.twoOwners]
    this.rules = [processes, ...processes.rules]
  }

  /** A liveness violation that was held back until the end of the run. */
  get deferred(): Violation | undefined {
    return this.isolation.violation ?? this.progress.violation
  }

  /** Waits until every unit runs or rightly waits for a snapshot. Called once the cluster has converged. */
  async settle(): Promise<void> {
    const { sim, plan } = this.processes
    const withinMs = OWNED_WITHIN_MS + plan.settings.stableAfterMs + DETECTION_MS
    for (let waitedMs = 0; this.problem() !== undefined; waitedMs += POLL_MS) {
      if (waitedMs >= withinMs)
        throw (
          this.deferred ??
          new Violation(
            'everyUnitHasAnOwner',
            `G3: ${withinMs} ms after convergence, ${this.problem()}\n${sim.describe()}`,
            'liveness',
          )
        )
      for (const node of sim.running) if (this.needsOperator(node)) this.processes.override(node)
      if (waitedMs % CALL_EVERY_MS === 0) for (const node of sim.running) this.awaitOwners(node)
      await sim.runner.runFor(POLL_MS)
    }
  }

  /** Does what a waiting call does. In a large cluster, only that repairs a lost owner record in time for G3. */
  private awaitOwners(node: SimNode): void {
    const { units, byUid } = this.processes
    const keys = units
      .filter((unit) => this.problemWith(unit, node) !== undefined)
      .map((unit) => UNIT_PREFIX + unit)
    byUid.get(node.uid)?.directory.lookUp(() => keys.splice(0))
  }

  /**
   * Whether the ground truth says that only an override (A7c in docs/internals/rules.md) can end a wait.
   * Elsewhere an override would hide a bug.
   */
  private needsOperator(node: SimNode): boolean {
    const { sim, plan, areVotersDurable } = this.processes
    if (plan.settings.arbiter) return false
    const members = this.processes.membersOf(node)
    if (members.some(({ authority }) => authority.record !== undefined))
      return areVotersDurable && !isQuorumOfHeldRecords(this.processes, members)
    return !members.some(({ member }) => sim.seeds.some((seed) => sameAddress(seed, member.node.address)))
  }

  private problem(): string | undefined {
    const { sim, units, byUid } = this.processes
    // A cluster runs nothing before its first members are up.
    const nodes = sim.running.filter(({ state }) => state.members.some(({ status }) => status === 'up'))
    for (const node of nodes)
      for (const unit of units) {
        const problem = this.problemWith(unit, node)
        if (problem !== undefined) return problem
      }
    for (const { uid, label } of nodes)
      for (const { name, sinceMs } of byUid.get(uid)?.locks.waits ?? [])
        if (sim.nowMs > sinceMs + OWNED_WITHIN_MS + nodes.length * HOLD_MS)
          return `${label} still waits for the lock ${name}`
    return undefined
  }

  private problemWith(unit: string, node: SimNode): string | undefined {
    const { running, byUid } = this.processes
    const members = this.processes.membersOf(node)
    if (!members.some(({ member }) => this.processes.offersUnits(member.node))) return undefined
    const run = [...running].find((one) => one.unit === unit && one.isActive && members.includes(one.process))
    if (run === undefined)
      return lacksSnapshot(this.processes, unit, node)
        ? undefined
        : `the cluster of ${node.nodeId} does not run ${unit}`
    const named = ownerOf(byUid.get(node.uid)?.directory.get(UNIT_PREFIX + unit))
    if (named?.uid === run.node.uid) return undefined
    return `${unit} runs on ${run.owner}, but the directory of ${node.nodeId} names ${named?.nodeId}/${named?.uid.slice(-4)}`
  }
}
