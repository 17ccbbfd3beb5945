/** Of each unit there is one, and never two. */
import { WORK_LIMITS } from '../../../services/units/limits.js'
import { unitsOf } from '../../../services/units/offer.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import type { WayFault } from '../way-faults.js'
import { type Workshop, Workshops } from '../workshop.js'
import type { OneCluster } from './one-cluster.js'
import { type Rule, type Step, Violation } from './rule.js'

/** A cluster that has come to rest has all its units again within this time, and that of the last removal margin. */
const OWNED_WITHIN_MS = 10_000

interface Owner {
  readonly node: SimNode
  readonly fence: number
  /** Those it was among when it was given the unit. */
  readonly members: ReadonlySet<string>
}

export class OneOwner implements Rule {
  readonly name = 'oneOwner'
  private readonly shops: Workshops
  /** All that each unit has had. */
  private readonly owners = new Map<string, readonly Owner[]>()

  constructor(
    private readonly sim: Simulation,
    private readonly settings: PlanSettings,
    /** Where there may be two clusters, there may be two owners. */
    private readonly oneCluster: OneCluster,
    faultOf: (from: SimNode, to: SimNode) => WayFault | undefined,
    seed: number,
  ) {
    this.shops = new Workshops(
      sim,
      settings,
      faultOf,
      (unit, where) => this.starts(unit, where),
      (unit, where, fence) => this.given(unit, where, fence),
      seed,
    )
  }

  step({ node, inputs, events, before, after }: Step): void {
    const failed = inputs.flatMap((input) => (input.type === 'dialFailed' ? [input] : []))
    if (before === after && events.length === 0 && failed.length === 0) return
    this.sim.clock.schedule(0, () => this.shops.tell(node, events, failed))
  }

  tick(): void {
    for (const shop of this.shops.byUid.values())
      if (shop.works) for (const unit of shop.running) this.starts(unit, shop)
  }

  /** Once the cluster is at rest. Returns how long it took. */
  async settle(): Promise<number> {
    const { sim } = this
    const startMs = sim.nowMs
    const withinMs = OWNED_WITHIN_MS + this.settings.stableAfterMs + WORK_LIMITS.laterMs
    if (!(await sim.pace.runUntil(() => this.missing() === undefined, withinMs)))
      throw new Violation(
        'everyUnitHasAnOwner',
        `not within ${withinMs} ms of rest: ${this.missing()}\n${sim.describe()}`,
        'liveness',
      )
    return sim.nowMs - startMs
  }

  /** Whoever has a unit later has the higher fence, as far as there is anybody who was a member beside both owners. */
  private given(unit: string, { node }: Workshop, fence: number): void {
    const members = new Set(node.state.members.map(({ uid }) => uid))
    const owners = this.owners.get(unit) ?? []
    for (const owner of owners) {
      const isOneCluster = owner.node !== node && [...members].some((uid) => owner.members.has(uid))
      if (fence > owner.fence || !isOneCluster || this.oneCluster.mayBoth(node, owner.node)) continue
      throw new Violation(
        'fencesRise',
        `${unit} goes to ${node.nodeId} with fence ${fence}, after ${owner.node.nodeId} had it with ${owner.fence}\n${this.sim.describe()}`,
      )
    }
    this.owners.set(unit, [...owners, { node, fence, members }])
  }

  private starts(unit: string, where: Workshop): void {
    if (!where.works) return
    for (const other of this.shops.byUid.values()) {
      if (other === where || !other.works || !other.running.has(unit)) continue
      if (this.oneCluster.mayBoth(where.node, other.node)) continue
      throw new Violation(
        this.name,
        `${unit} runs on ${where.node.nodeId}/${where.node.uid.slice(-4)} and on ${other.node.nodeId}/${other.node.uid.slice(-4)}\n${this.sim.describe()}`,
      )
    }
  }

  /** A unit that a cluster lacks. */
  private missing(): string | undefined {
    // Before its first members are up a cluster runs nothing.
    const running = this.sim.running.filter(({ state }) =>
      state.members.some(({ status }) => status === 'up'),
    )
    for (const node of running) {
      const shops = node.state.members.flatMap(({ uid }) => this.shops.byUid.get(uid) ?? [])
      const units = this.shops.offersOf(node).flatMap(unitsOf)
      const missing = units.find((unit) => !shops.some((shop) => shop.running.has(unit)))
      if (missing !== undefined) return `nobody runs ${missing} in the cluster of ${node.nodeId}`
    }
    return undefined
  }
}
