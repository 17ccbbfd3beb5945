/** Of each unit there is one, and never two; all know where it is, and each owner has a higher fence than those before. */

import { unitsOf } from '../../../services/units/allocation/offer.js'
import { ownerOf, UNIT_PREFIX } from '../../../services/units/delivery/locate.js'
import { WORK_LIMITS } from '../../../services/units/limits.js'
import type { SimulatedFleet } from '../fleet.js'
import type { Plan } from '../plan/plan.js'
import type { FaultOf } from '../services/network.js'
import { type ShiftWatcher, Workshops } from '../services/process.js'
import type { Shift } from '../services/unit-run.js'
import type { SimNode, Simulation } from '../simulation.js'
import type { Truth } from '../truth.js'
import type { OneCluster } from './one-cluster.js'
import { type Rule, type Step, Violation } from './rule.js'
import { KeptStateGoesOn, placeOf } from './saved-state.js'

/** A cluster that has come to rest has all its units again within this time, and that of the last removal margin. */
const OWNED_WITHIN_MS = 10_000
const LOOK_MS = 100

interface Owner {
  readonly shift: Shift
  /** Those it was among when it began. */
  readonly members: ReadonlySet<string>
}

export class OneOwner implements Rule, ShiftWatcher {
  readonly name = 'oneOwner'
  private readonly shops: Workshops
  private readonly kept: KeptStateGoesOn
  /** All that each unit has had. */
  private readonly owners = new Map<string, readonly Owner[]>()

  constructor(
    private readonly sim: Simulation,
    truth: Truth,
    plan: Plan,
    /** Where there may be two clusters, there may be two owners. */
    private readonly oneCluster: OneCluster,
    faultOf: FaultOf,
    fleet: () => SimulatedFleet,
  ) {
    this.shops = new Workshops(sim, plan, fleet, faultOf)
    this.kept = new KeptStateGoesOn(this.shops, oneCluster, truth)
    this.shops.watchers.push(this, this.kept)
  }

  step(step: Step): void {
    this.shops.step(step)
  }

  truthChanged(): void {
    this.shops.post.waysChanged()
  }

  tick(): void {
    const { running } = this.shops
    for (const shift of running)
      if (shift.node.ended === undefined) this.expectAlone(shift)
      else running.delete(shift)
  }

  /** Whoever has a unit later has the higher fence, as far as anybody can know of the earlier one. */
  begins(shift: Shift): void {
    this.expectAlone(shift)
    const { unit, node, fence } = shift
    const members = new Set(node.state.members.map(({ uid }) => uid))
    const owners = this.owners.get(unit) ?? []
    for (const owner of owners) {
      const before = owner.shift
      if (fence > before.fence || !this.isKnownAround(node, owner)) continue
      if (node !== before.node && this.oneCluster.mayBoth(node, before.node)) continue
      throw new Violation(
        'fencesRise',
        `${unit} goes to ${placeOf(shift)} with fence ${fence}, after ${placeOf(before)} had it with ${before.fence}\n${this.sim.describe()}`,
      )
    }
    this.owners.set(unit, [...owners, { shift, members }])
  }

  /** Somebody was a member beside both; or a member has the disk of that owner, or members have those of most of its cluster. */
  private isKnownAround(node: SimNode, { shift, members }: Owner): boolean {
    if (node.state.members.some(({ uid }) => members.has(uid))) return true
    const { byUid } = this.shops
    const disks = new Set([...members].map((uid) => byUid.get(uid)?.disk))
    const witnesses = node.state.members
      .filter(({ status }) => status === 'up')
      .flatMap(({ uid }) => byUid.get(uid) ?? [])
      .filter(({ disk }) => disks.has(disk))
    const areEnough = (shops: typeof witnesses) =>
      shops.some(({ disk }) => disk === shift.shop.disk) || shops.length * 2 > members.size
    if (!areEnough(witnesses)) return false
    // Two clusters that a user has chosen are still becoming one.
    const settled = witnesses.filter(({ member }) => !this.oneCluster.hasJustCome(member.node))
    return areEnough(settled) || !this.oneCluster.leansOn(this.oneCluster.excuseOfPair(node, shift.node))
  }

  keeps(shift: Shift): void {
    this.expectAlone(shift)
  }

  /** Once the cluster is at rest. */
  async settle(): Promise<void> {
    const { sim } = this
    const withinMs = OWNED_WITHIN_MS + this.shops.plan.settings.stableAfterMs + WORK_LIMITS.laterMs
    for (let waitedMs = 0; this.lack() !== undefined; waitedMs += LOOK_MS) {
      if (waitedMs >= withinMs)
        throw new Violation(
          'everyUnitHasAnOwner',
          `not within ${withinMs} ms of rest: ${this.lack()}\n${sim.describe()}`,
          'liveness',
        )
      await sim.pace.runFor(LOOK_MS)
    }
  }

  private expectAlone(shift: Shift): void {
    if (!shift.works) return
    for (const other of this.shops.running) {
      if (other === shift || other.unit !== shift.unit || !other.works) continue
      if (shift.node !== other.node && this.oneCluster.mayBoth(shift.node, other.node)) continue
      throw new Violation(
        this.name,
        `${shift.unit} runs on ${placeOf(shift)} and on ${placeOf(other)}\n${this.sim.describe()}`,
      )
    }
  }

  /** Of any unit in any cluster. */
  private lack(): string | undefined {
    // Before its first members are up a cluster runs nothing.
    const nodes = this.sim.running.filter(({ state }) => state.members.some(({ status }) => status === 'up'))
    for (const node of nodes)
      for (const unit of this.shops.offersOf(node).flatMap(unitsOf)) {
        const lack = this.lackOf(unit, node)
        if (lack !== undefined) return lack
      }
    return undefined
  }

  private lackOf(unit: string, node: SimNode): string | undefined {
    const { running, byUid } = this.shops
    const shops = this.shops.around(node)
    const shift = [...running].find((one) => one.unit === unit && one.works && shops.includes(one.shop))
    if (shift === undefined)
      return this.kept.mustWait(unit, node)
        ? undefined
        : `nobody runs ${unit} in the cluster of ${node.nodeId}`
    const named = ownerOf(byUid.get(node.uid)?.directory.get(UNIT_PREFIX + unit))
    if (named?.uid === shift.node.uid) return undefined
    return `${unit} runs on ${placeOf(shift)}, and the directory of ${node.nodeId} names ${named?.nodeId}/${named?.uid.slice(-4)}`
  }
}
