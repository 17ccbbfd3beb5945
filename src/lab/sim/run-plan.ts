/** Runs a plan under all rules: injects its faults, heals them, and requires the cluster to converge. */
import { formatAddress, type Uid } from '../../base/address.js'
import { changesLastMembers } from '../../cluster/founding/last-members.js'
import { strategyOf } from '../../membership/downing/by-name.js'
import type { DowningStrategy } from '../../membership/model/downing-strategy.js'
import { MACHINE_DEFAULTS } from '../../membership/model/settings.js'
import type { WorkCounters } from '../../membership/work-counts.js'
import { Injector } from './injector.js'
import { hasDisk, type Plan, type PlanSettings } from './plan/plan.js'
import { LeavingIsNoFault } from './rules/departures.js'
import { DecidesOnTruth, EndsHaveCauses, QuietBeforeDowning, ReplacesOnlyTheGone } from './rules/downing.js'
import type { Exemption } from './rules/exemptions.js'
import { HealthyMembersStay } from './rules/healthy-members.js'
import { NewcomersComeIn } from './rules/joining.js'
import { LeaderActsOnAgreement } from './rules/leadership.js'
import { OneCluster } from './rules/one-cluster.js'
import type { OwnerExemption } from './rules/owner-exemptions.js'
import { StepsKeepPace } from './rules/pace.js'
import { OneSideGoesOn, quorumOf, REFEREE } from './rules/partition-survivors.js'
import { type Rule, Violation, violationOf } from './rules/rule.js'
import { PrunesOnlyKnownRemovals } from './rules/tombstones.js'
import { UnitRules } from './rules/units.js'
import { VerdictsAreTrue } from './rules/verdicts.js'
import { SimProcesses } from './services/processes.js'
import { type SimNode, Simulation } from './simulation.js'
import { siteSettings } from './sites/layout.js'
import { Sites } from './sites/sites.js'
import { Truth } from './truth.js'

export interface RunResult {
  readonly plan: Plan
  readonly violation: Violation | undefined
  /** Steps of all machines. */
  readonly steps: number
  readonly work: WorkCounters
  /** Distinct nodeIds that were started. */
  readonly nodesStarted: number
  /** Faults that did not happen as written, each with the reason. */
  readonly skippedFaults: readonly string[]
  readonly virtualMs: number
  /** The number of nodes, and of clusters, at the end of the run. */
  readonly survivors: number
  readonly clusters: number
  /** Time with more than one cluster, sampled every second. */
  readonly twoClustersMs: number
  /** Time during which a rule relied on an exemption, by reason. */
  readonly excuses: ReadonlyMap<Exemption, number>
  /** Time during which a rule relied on any exemption. */
  readonly excusedMs: number
  /** Time during which a unit or lock had two owners, in total and by exemption. */
  readonly twoOwnersMs: number
  readonly twoOwners: ReadonlyMap<OwnerExemption, number>
}

const TICK_MS = 1000
/** A converged cluster must stay converged for this long. */
const STAY_CONVERGED_MS = 10_000

/** Allows for one more epoch at the end: the leader starts one whenever it prunes tombstones. */
const LAST_EPOCH_MS = 3000

/** The time after the last fault within which all running nodes must converge. */
export function restWithinMs({ stableAfterMs }: PlanSettings): number {
  return 60_000 + 2 * stableAfterMs
}

export async function runPlan(plan: Plan): Promise<RunResult> {
  const run = new Run(plan)
  const violation = await run.go().then(() => undefined, violationOf)
  const { sim, oneCluster, units } = run
  return {
    plan,
    violation,
    steps: sim.steps,
    work: sim.work,
    nodesStarted: new Set(sim.nodes.map(({ nodeId }) => nodeId)).size,
    skippedFaults: run.injector.skipped,
    virtualMs: sim.nowMs,
    survivors: sim.running.length,
    clusters: new Set(sim.running.filter(hasJoined).map(({ state }) => uidsText(state.members))).size,
    twoClustersMs: oneCluster.twoClustersMs,
    excuses: oneCluster.exemptions.usedMs,
    excusedMs: oneCluster.excusedMs,
    twoOwnersMs: units?.twoOwners.totalMs ?? 0,
    twoOwners: units?.twoOwners.exemptMs ?? new Map(),
  }
}

export class Run {
  readonly sim: Simulation
  readonly oneCluster: OneCluster
  private readonly truth: Truth
  readonly injector: Injector
  private readonly rules: Rule[]
  readonly processes: SimProcesses | undefined
  readonly units: UnitRules | undefined
  private readonly sites: Sites | undefined

  constructor(private readonly plan: Plan) {
    const { settings } = plan
    this.sim = simulationOf(plan)
    const { sim } = this
    this.truth = new Truth(sim, (from, to) => this.injector.faultOf(from, to))
    this.injector = new Injector(sim, plan, () => this.truthChanged())
    const verdicts = new VerdictsAreTrue(sim, this.truth, settings)
    const fleet = () => this.injector.fleet
    this.oneCluster = new OneCluster(sim, this.truth, settings, fleet)
    if (settings.shards > 0) this.processes = this.createProcesses()
    this.units = this.processes && new UnitRules(this.processes, this.truth, this.oneCluster)
    if (settings.zones + settings.otherCenters > 0) this.sites = new Sites(sim, plan)
    this.rules = [
      this.injector.fleet.knownAddresses,
      verdicts,
      new OneSideGoesOn(sim, this.truth, plan),
      this.oneCluster,
      new DecidesOnTruth(verdicts),
      new QuietBeforeDowning(settings),
      new HealthyMembersStay(plan),
      new StepsKeepPace(sim, plan),
      new LeaderActsOnAgreement(sim, settings),
      new ReplacesOnlyTheGone(sim, this.truth),
      new NewcomersComeIn(sim, this.truth, settings),
      new EndsHaveCauses(sim, this.oneCluster),
      new LeavingIsNoFault(sim, settings.tombstoneKeepMs / 2),
      new PrunesOnlyKnownRemovals(sim),
      ...(this.units?.rules ?? []),
      ...(this.sites?.rules ?? []),
      {
        name: 'triggers',
        step: ({ node, events }) => {
          for (const event of events) this.injector.heard(event)
          if (events.some(changesLastMembers)) fleet().noteMembers(node)
        },
      },
      {
        name: 'ends',
        step: ({ node, effects }) => {
          const end = effects.find((effect) => effect.type === 'terminate')
          if (end !== undefined) this.injector.ending(node, end)
        },
      },
    ]
    sim.rules.push(...this.rules)
  }

  /** Adds an observer ahead of the rules, so that it also sees the step that breaks one. */
  watch(watcher: Rule): void {
    this.rules.unshift(watcher)
    this.sim.rules.unshift(watcher)
  }

  async go(): Promise<void> {
    const { sim, plan } = this
    this.tick()
    this.injector.start()
    this.sites?.start()
    await sim.runner.runFor(plan.faultsMs)
    this.injector.healAll()
    const withinMs = restWithinMs(plan.settings)
    // Under `manual`, only an operator downs the dead members that block convergence.
    if (plan.settings.strategy === 'manual') new Operator(sim).start()
    // Messages that a partition has delayed must arrive first.
    const { latencyMaxMs } = plan.settings
    await sim.runner.runFor(latencyMaxMs)
    if (!(await sim.runner.runUntil(() => this.hasConverged(), withinMs - latencyMaxMs)))
      throw new Violation(
        'comesToRest',
        `the cluster did not converge within ${withinMs} ms after the last fault\n${sim.describe()}`,
        'liveness',
      )
    await this.units?.settle()
    await this.sites?.settle()
    await sim.runner.runFor(STAY_CONVERGED_MS)
    if (!this.haveCompleteViews() || !(await sim.runner.runUntil(() => this.hasConverged(), LAST_EPOCH_MS)))
      throw new Violation(
        'comesToRest',
        `the cluster converged, and then changed again\n${sim.describe()}`,
        'liveness',
      )
    if (this.units?.deferred !== undefined) throw this.units.deferred
  }

  private createProcesses(): SimProcesses {
    const { sim, plan, injector } = this
    return new SimProcesses(
      sim,
      plan,
      injector.fleet,
      (from, to) => injector.faultOf(from, to),
      (node) => injector.diskFaultOf(node),
      (node) => injector.accessFaultsOf(node),
    )
  }

  private tick(): void {
    for (const rule of this.rules) rule.tick?.()
    this.sim.clock.schedule(TICK_MS, () => this.tick())
  }

  private truthChanged(): void {
    this.truth.refresh()
    for (const rule of this.rules) rule.truthChanged?.()
  }

  /** All members have the same view, and it has converged. */
  private hasConverged(): boolean {
    return (
      this.sim.running.every((node) => !hasJoined(node) || node.state.converged) && this.haveCompleteViews()
    )
  }

  /** Running nodes that can find each other list exactly each other, as up and reachable. */
  private haveCompleteViews(): boolean {
    const { running } = this.sim
    const { returning, knownAddresses } = this.injector.fleet
    if (returning.size === 0 && this.formOneCluster(running)) return true
    const groups = knownAddresses.groupsOf([...running, ...returning])
    return groups.length > 1 && groups.every((group) => this.formOneCluster(group))
  }

  /** The nodes form one cluster; or none, if they include no seed and no former member. */
  private formOneCluster(nodes: readonly SimNode[]): boolean {
    const members = nodes.filter((node) => node.ended === undefined && hasJoined(node))
    if (members.length === 0) return !nodes.some((node) => this.injector.fleet.mayFound(node))
    if (
      members.length < nodes.length ||
      !members.every((node) => seesAllUpAndReachable(node, this.plan.settings))
    )
      return false
    const uids = uidsText(members)
    return members.every(({ state }) => uidsText(state.members) === uids)
  }
}

/** The strategy of a host in `explicitDownAllHosts`. Host N has the nodeId `nN`. */
function deadlineSettings(plan: Plan, nodeId: string): { readonly downing?: DowningStrategy } {
  const bit = 1 << ((Number(nodeId.slice(1)) - 1) % 16)
  return (plan.settings.explicitDownAllHosts & bit) === 0 ? {} : { downing: downingOf(plan, true) }
}

function downingOf({ settings, nodes }: Plan, isExplicit = settings.explicitDownAll): DowningStrategy {
  return strategyOf({
    name: settings.strategy,
    stableAfterMs: settings.stableAfterMs,
    downAllWhenUnstableMs: isExplicit ? settings.downAllWhenUnstableMs : undefined,
    quorumSize: quorumOf(nodes),
    referee: formatAddress(REFEREE),
  })
}

function hasJoined({ state }: SimNode): boolean {
  return state.members.length > 0
}

function seesAllUpAndReachable({ state }: SimNode, { minMembers }: PlanSettings): boolean {
  // Members legitimately stay `joining` until `minMembers` is reached.
  const waits = !state.formed && state.members.length > 0 && state.members.length < minMembers
  return state.members.every((m) => (m.status === 'up' || waits) && m.reachability === 'reachable')
}

/** Equal for the same incarnations in any order. */
function uidsText(nodes: readonly { readonly uid: Uid }[]): string {
  const uids = nodes.map(({ uid }) => uid)
  return uids.sort().join()
}

function simulationOf(plan: Plan): Simulation {
  const { settings, seed } = plan
  return new Simulation({
    seed,
    engine: settings.engine,
    latency: { minMs: settings.latencyMinMs, maxMs: settings.latencyMaxMs },
    driftPpmMax: settings.driftPpmMax,
    seeds: settings.seeds,
    settingsOf: (nodeId) => ({
      ...siteSettings(settings, 0, nodeId),
      ...deadlineSettings(plan, nodeId),
      hasDisk: hasDisk(settings, { nodeId }),
    }),
    downing: downingOf(plan),
    settings: {
      aggregation: settings.aggregation,
      observersMax: settings.observersMax,
      minMembers: settings.minMembers,
      weaklyUpAfterMs: settings.weaklyUpAfterMs,
      isWeaklyUpExplicit: settings.weaklyUpAfterMs !== MACHINE_DEFAULTS.weaklyUpAfterMs,
      maxLoopStallMs: settings.maxLoopStallMs,
      joinTimeoutMs: settings.joinTimeoutMs,
      tombstoneKeepMs: settings.tombstoneKeepMs,
      foundAloneAfterMs: settings.foundAloneAfterMs,
      mayBeSought: !settings.loopback,
      sizes: settings,
      holdExit: settings.shards > 0,
    },
  })
}

const POLL_MS = 5000
const DOWN_AFTER_MS = 15_000

/**
 * A simulated operator for `manual()`. It polls each node, and downs the members that have been unreachable
 * there for 15 s. It has no access to the ground truth.
 */
class Operator {
  private readonly missingSince = new Map<SimNode, Map<Uid, number>>()

  constructor(private readonly sim: Simulation) {}

  start(): void {
    for (const node of this.sim.running) this.poll(node)
    this.sim.clock.schedule(POLL_MS, () => this.start())
  }

  private poll(node: SimNode): void {
    const { nowMs } = this.sim
    const before = this.missingSince.get(node)
    const missing = new Map(node.state.unreachable.map(({ uid }) => [uid, before?.get(uid) ?? nowMs]))
    this.missingSince.set(node, missing)
    for (const [uid, sinceMs] of missing)
      if (nowMs >= sinceMs + DOWN_AFTER_MS) this.sim.command(node, { type: 'down', uid })
  }
}
