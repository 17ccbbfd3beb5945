/** Selects the rules for a plan with units, and checks at the end that every unit runs and can be located. */
import type { AuthorityRecord } from '../../../services/authority/protocol/record.js'
import { ownerOf, UNIT_PREFIX } from '../../../services/units/delivery/locate.js'
import { hasOneClock } from '../plan/plan.js'
import { HOLD_MS, type LockHold } from '../services/lock-user.js'
import type { SimProcess } from '../services/process.js'
import type { ServiceRule, SimProcesses } from '../services/processes.js'
import { stepsIn, UnitRun } from '../services/unit-run.js'
import type { SimNode } from '../sim-node.js'
import type { Truth } from '../truth.js'
import { LeasedOwnership } from './authority/exclusion.js'
import { FaultsStayLocal } from './authority/isolation.js'
import { HistoriesHaveReasons } from './authority/new-histories.js'
import { isQuorumOfHeldRecords, QuorumMakesProgress } from './authority/progress.js'
import { RecordsFormOneChain } from './authority/record-chain.js'
import { BusyIsNotDead, isOnlySlow } from './authority/slowness.js'
import { SuccessiveHistories } from './authority/successive-histories.js'
import type { OneCluster } from './one-cluster.js'
import { type OwnerExemption, OwnerExemptions } from './owner-exemptions.js'
import { type Rule, Violation } from './rule.js'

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
      ...(processes.has('isolation') && isOnlySlow(processes.plan) ? [new BusyIsNotDead(processes)] : []),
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
    // U2: a disk was downed before the first history, and has not returned.
    const isAway = ({ nodeId }: SimNode) => !members.some(({ member }) => member.node.nodeId === nodeId)
    if (areVotersDurable && sim.downing.isEnough === undefined && sim.nodes.some(isAway)) return true
    return !members.some(({ member }) => sim.isSeed(member.node))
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

// Tells a unit that rightly waits for a snapshot from one that is stuck. A run is one owner's tenure of a unit. The
// unit's state counts the steps that each run has made, so a snapshot shows whose saves it contains.

/** Whether the unit has reported a missing snapshot that indeed no member of the node's cluster holds. */
function lacksSnapshot(all: SimProcesses, unit: string, node: SimNode): boolean {
  const processes = all.membersOf(node)
  const marksAt = (nodeIds: readonly string[]) =>
    processes
      .filter(({ member }) => nodeIds.includes(member.node.nodeId))
      .flatMap(({ disk }) => disk.versionsOf(unit))
  /** Whether the snapshot is from another branch than the awaited one. A higher token does not make it newer. */
  const isForked = (snapshot: Uint8Array, fence: number): boolean => {
    const awaited = all.runs.find((run) => run.unit === unit && run.fence === fence)
    const runs = [...stepsIn(snapshot, all.runs).keys()]
    if (awaited === undefined || runs.includes(awaited)) return false
    // Only a later save of the same history, or one of the winner (A8), supersedes the awaited snapshot.
    const savedIn = runs.at(-1)?.history
    return savedIn !== awaited.history && savedIn !== all.byUid.get(node.uid)?.authority.history
  }
  return processes
    .flatMap(({ missingSnapshots }) => missingSnapshots.get(unit) ?? [])
    .some(({ at, last }) =>
      marksAt(at).every(
        ({ mark, bytes }) =>
          (mark.fence - last.fence || mark.version - last.version) < 0 || isForked(bytes, last.fence),
      ),
    )
}

/** An overlap is measured in steps of this time, and rounded up. */
const SAMPLE_MS = 50

type Tenure = UnitRun | LockHold

interface Overlap {
  readonly tenures: readonly [Tenure, Tenure]
  readonly exemption: OwnerExemption
}

/**
 * Measures the time for which a unit or lock has two working owners, across all clusters and histories. The
 * other rules compare only within one of those. Two owners without an exemption are a violation.
 */
class TwoOwners implements ServiceRule {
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

/**
 * G1 (docs/guarantees.md) for discarded snapshots: the next owner restores the last acknowledged write, or
 * one that was attempted after it. `services/scratch-state.ts` makes the writes; one without a value is a
 * discard. Only writes of the same history (unbroken sequence of lease decisions) are compared.
 */
class DiscardsHold implements ServiceRule {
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

/**
 * G1 (docs/guarantees.md) for locks. Within one history, a lock has at most one holder with a valid lease
 * (`oneLockHolder`), and its fencing tokens rise (`lockFencesRise`, except in the case of `mayForgetTokens`).
 * A history is one unbroken sequence of lease decisions.
 */
class OneLockHolder implements ServiceRule {
  readonly name = 'oneLockHolder'
  /** The latest holder of each lock in each history. */
  private readonly latest = new Map<string, LockHold>()
  /** Earlier holders whose process still runs. A later lease must not revive them. */
  private readonly replaced = new Set<LockHold>()

  constructor(private readonly processes: SimProcesses) {}

  tick(): void {
    for (const hold of this.replaced) {
      if (hold.isOver) this.replaced.delete(hold)
      else if (!hold.node.frozen && hold.hasLease) this.expectLatest(hold)
    }
  }

  locked(hold: LockHold): void {
    const earlier = this.latest.get(keyOf(hold))
    this.latest.set(keyOf(hold), hold)
    this.actedUnderLock(hold)
    if (earlier === undefined) return
    if (earlier.hasLease) this.expectLatest(earlier)
    this.replaced.add(earlier)
    if (hold.fence <= earlier.fence && !this.mayForgetTokens(earlier))
      this.fail(
        'lockFencesRise',
        `the lock ${hold.name} goes to ${hold.node.label} with fencing token ${hold.fence}, after ${earlier.fence} on ${earlier.node.label}`,
      )
  }

  actedUnderLock(hold: LockHold): void {
    if (!hold.hasLease) this.fail(this.name, `${hold.node.label} uses the lock ${hold.name} without a lease`)
    this.expectLatest(hold)
  }

  /** An arbiter does not store the tokens of locks. Once their holders are gone, only wall clocks order them. */
  private mayForgetTokens({ node }: LockHold): boolean {
    const { plan } = this.processes
    return plan.settings.arbiter && node.ended !== undefined && !hasOneClock(plan)
  }

  private expectLatest(hold: LockHold): void {
    const latest = this.latest.get(keyOf(hold)) as LockHold
    if (latest !== hold)
      this.fail(
        this.name,
        `the lock ${hold.name} has gone to ${latest.node.label}, and ${hold.node.label} still holds it with a valid lease`,
      )
  }

  private fail(rule: string, detail: string): never {
    throw new Violation(rule, `G1: ${detail}\n${this.processes.sim.describe()}`)
  }
}

function keyOf({ name, history }: LockHold): string {
  return `${name} ${history}`
}
