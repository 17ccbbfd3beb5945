/**
 * Runs the services (units, locks, leases, snapshots) on the simulated nodes of a plan with units, with one
 * `SimProcess` per process. It is a `Rule` only to receive each step of the membership machines. The checks
 * are in the `ServiceRule`s, whose hooks it calls.
 */
import type { Uid } from '../../../base/address.js'
import { createRandom, type Random } from '../../../base/time/random.js'
import type { Arbiter } from '../../../cluster/lease/arbiter.js'
import type { AuthorityRecord } from '../../../services/authority/protocol/record.js'
import type { StoredObject } from '../../../services/snapshots/object/object-store.js'
import { type Offer, unitsOf } from '../../../services/units/allocation/offer.js'
import type { SimulatedFleet } from '../fleet.js'
import type { DiskFault } from '../injector.js'
import { type FaultKind, hasDisk, type Plan } from '../plan/plan.js'
import type { Rule, Step } from '../rules/rule.js'
import type { SimNode, Simulation } from '../simulation.js'
import { SimulatedDisk } from './disk.js'
import type { LockHold } from './lock-user.js'
import { type FaultOf, ServiceNetwork } from './network.js'
import { SimProcess } from './process.js'
import type { ScratchWrite } from './scratch-state.js'
import type { UnitRun } from './unit-run.js'

/** A separate random stream, so that the rest of the run stays the same. */
const SALT = 0x0117

export interface ServiceRule extends Rule {
  started?(run: UnitRun): void
  /** `context.ready()` has let the unit take a step. */
  acted?(run: UnitRun): void
  /** A save was acknowledged. */
  saved?(run: UnitRun): void
  saveFailed?(run: UnitRun): void
  scratchRestored?(run: UnitRun, value: string | undefined): void
  locked?(hold: LockHold): void
  /** `lock.ready()` has let the holder take a step. */
  actedUnderLock?(hold: LockHold): void
  /** A unit or a lock was fenced. */
  aborted?(node: SimNode, what: string): void
  committed?(coordinator: SimProcess, record: AuthorityRecord): void
  leaseExpired?(holder: SimProcess): void
}

export class SimProcesses implements Rule {
  readonly name = 'services'
  /** The process of each incarnation. */
  readonly byUid = new Map<Uid, SimProcess>()
  readonly runs: UnitRun[] = []
  /** The runs in progress, including those that are stopping. */
  readonly running = new Set<UnitRun>()
  /** In the order of their start. */
  readonly scratchWrites: ScratchWrite[] = []
  rules: readonly ServiceRule[] = []
  /** The simulated operator has forced a new lease history (rule A7c in docs/internals/rules.md). */
  hasOverridden = false
  readonly areVotersDurable: boolean
  readonly units: readonly string[]
  readonly arbiter: SimulatedArbiter | undefined
  /** The contents of the shared snapshot store. */
  readonly objects = new Map<string, StoredObject>()
  readonly random: Random
  readonly network: ServiceNetwork

  constructor(
    readonly sim: Simulation,
    readonly plan: Plan,
    readonly fleet: SimulatedFleet,
    readonly faultOf: FaultOf,
    readonly diskFaultOf: (node: SimNode) => DiskFault | undefined,
    readonly accessFaultsOf: (node: SimNode) => readonly FaultKind[],
  ) {
    const { arbiter, dataDir } = plan.settings
    this.areVotersDurable = dataDir !== 'none' && !arbiter
    this.units = this.offersOf({ nodeId: 'n1' }).flatMap(unitsOf)
    this.arbiter = arbiter ? new SimulatedArbiter() : undefined
    this.random = createRandom(plan.seed ^ SALT)
    this.network = new ServiceNetwork(sim, plan.settings, faultOf, this.random)
  }

  /** A gateway offers no units, unless it can save them in the shared store. */
  offersUnits(node: Pick<SimNode, 'nodeId'>): boolean {
    const { settings } = this.plan
    return settings.dataDir === 'none' || settings.sharedStore || hasDisk(settings, node)
  }

  /** One singleton, one group of shards, and a unit each on n1 and n2, with all others as backup owners. */
  offersOf({ nodeId }: Pick<SimNode, 'nodeId'>): readonly Offer[] {
    const { shards } = this.plan.settings
    const homes = ['n1', 'n2'].map((home): Offer => {
      const standBy = home === nodeId ? undefined : { afterMs: 1000, handsBack: true }
      return { group: `home-${home}`, placement: 'home', shards: 0, standBy }
    })
    return [
      { group: 'singleton', placement: 'oldest', shards: 0, standBy: undefined },
      { group: 'shards', placement: 'spread', shards, standBy: undefined },
      ...homes,
    ]
  }

  step(step: Step): void {
    const { node } = step
    const known = this.byUid.get(node.uid)
    if (known !== undefined) return known.step(step)
    // The first step happens before the fleet has registered the node.
    this.sim.clock.schedule(0, () => {
      const process = this.byUid.get(node.uid) ?? this.processFor(node)
      this.byUid.set(node.uid, process)
      process.step(step)
    })
  }

  tick(): void {
    for (const run of this.running) if (run.node.ended !== undefined) this.running.delete(run)
    for (const { disk, authority, member } of this.byUid.values())
      if (!this.areVotersDurable || !hasDisk(this.plan.settings, member.node)) disk.noteVote(authority.record)
  }

  truthChanged(): void {
    this.network.linksChanged()
    for (const process of this.byUid.values()) process.diskChanged()
  }

  has(setting: 'locks' | 'discards' | 'exits' | 'isolation'): boolean {
    return this.plan.settings[setting]
  }

  /** Does what `skein found` does on a member. */
  override({ uid }: SimNode): void {
    if (this.byUid.get(uid)?.authority.force() !== true) return
    this.hasOverridden = true
    this.sim.runner.notePromises()
  }

  /** The processes of the members in the node's view. */
  membersOf({ state }: SimNode): readonly SimProcess[] {
    return state.members.flatMap(({ uid }) => this.byUid.get(uid) ?? [])
  }

  /**
   * Whether an unplanned fault with this probability happens. None does after the fault phase, or in a plan
   * that checks `isolation`.
   */
  chance(share: number): boolean {
    return this.random() < share && this.sim.nowMs < this.plan.faultsMs && !this.has('isolation')
  }

  /** Calls a hook of each rule. A violation goes to the runner, so the code under test cannot catch it. */
  notify(hook: (rule: ServiceRule) => void): void {
    try {
      for (const rule of this.rules) hook(rule)
    } catch (error) {
      this.sim.runner.fail(error)
    }
  }

  /** A rejoin continues the host's process. A restart gets a new one, with the old disk if that survived. */
  private processFor(node: SimNode): SimProcess {
    const { fleet } = this
    const incarnations = fleet.posts.find((host) => host.lives.includes(node))?.lives ?? []
    const previous = incarnations[incarnations.indexOf(node) - 1]
    const previousProcess = this.byUid.get(previous?.uid ?? '')
    if (previousProcess === undefined) return new SimProcess(this, node, new SimulatedDisk(this.sim))
    if (fleet.startOf(node)?.isComeback === true) {
      previousProcess.member.moveTo(node)
      return previousProcess
    }
    previousProcess.member.isOver = true
    const keepsDisk =
      this.plan.settings.dataDir === 'kept' &&
      hasDisk(this.plan.settings, node) &&
      previous?.hasLostDisk === false
    return new SimProcess(this, node, keepsDisk ? previousProcess.disk : new SimulatedDisk(this.sim))
  }
}

/**
 * An external store with compare-and-swap (rule A9 in docs/internals/rules.md). Every node reaches it, on
 * both sides of a partition.
 */
class SimulatedArbiter {
  private stored: { readonly revision: string; readonly value: string } | undefined
  private writes = 0

  /** `roundTrip` delays the request and the response, and waits while the calling process is paused. */
  connect(roundTrip: <T>(operation: () => T) => Promise<T>): Arbiter {
    return {
      description: 'the simulated arbiter',
      read: () => roundTrip(() => this.stored),
      compareAndSwap: (expected, value) =>
        roundTrip(() => {
          if (expected !== this.stored?.revision) return undefined
          this.stored = { revision: String(++this.writes), value }
          return this.stored.revision
        }),
    }
  }
}
