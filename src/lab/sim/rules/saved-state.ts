/** The newest kept state always goes on: whoever begins with a unit has every step of which an owner before was told that it is kept. */
import { compareAddress } from '../../../core/model/address.js'
import type { Member } from '../../../core/model/model.js'
import { SNAPSHOT_LIMITS } from '../../../services/snapshots/limits.js'
import type { ShiftWatcher, Workshops } from '../services/process.js'
import { type Shift, stepsIn } from '../services/unit-run.js'
import type { SimNode } from '../sim-node.js'
import type { Truth } from '../truth.js'
import type { Excuse } from './exemptions.js'
import type { OneCluster } from './one-cluster.js'
import { Violation } from './rule.js'

export class KeptStateGoesOn implements ShiftWatcher {
  /** Of each unit, in the order in which they began. */
  private readonly shifts = new Map<string, readonly Shift[]>()
  /** Where a user has chosen two clusters there are two histories of a unit, and one of them ends. */
  private readonly forks: (readonly [earlier: Shift, later: Shift, excuse: Excuse | undefined])[] = []
  private readonly keptAmong = new Map<Shift, readonly Member[]>()

  constructor(
    private readonly shops: Workshops,
    private readonly oneCluster: OneCluster,
    private readonly truth: Truth,
  ) {}

  begins(shift: Shift): void {
    const earlier = this.shifts.get(shift.unit) ?? []
    for (const other of earlier) this.expectGoesOn(other, shift)
    this.shifts.set(shift.unit, [...earlier, shift])
    // Whatever it has waited for explains no later wait.
    for (const { missed } of this.shops.around(shift.node)) missed.delete(shift.unit)
  }

  /** An owner that has been replaced keeps nothing. */
  keeps(shift: Shift): void {
    this.keptAmong.set(shift, shift.node.state.members)
    const all = this.shifts.get(shift.unit) ?? []
    for (const later of all.slice(all.indexOf(shift) + 1)) this.expectGoesOn(shift, later)
  }

  /** No node accepts older snapshots: a unit has said for whose disks it waits, and none of these is in the cluster of this node. */
  mustWait(unit: string, node: SimNode): boolean {
    const shops = this.shops.around(node)
    const marksAt = (nodeIds: readonly string[]) =>
      shops
        .filter(({ member }) => nodeIds.includes(member.node.nodeId))
        .flatMap(({ disk }) => disk.snapshots.get(unit) ?? [])
    return shops
      .flatMap(({ missed }) => missed.get(unit) ?? [])
      .some(({ at, last }) =>
        marksAt(at).every(
          ({ mark, bytes }) =>
            (mark.fence - last.fence || mark.version - last.version) < 0 ||
            this.isBeside(bytes, unit, last.fence, node),
        ),
      )
  }

  /** This state is of a second history, without what an owner in the cluster of `node` has kept under that fence: a higher one does not make it later. */
  private isBeside(snapshot: Uint8Array, unit: string, fence: number, node: SimNode): boolean {
    const awaited = this.shifts.get(unit)?.find((shift) => shift.fence === fence)
    if (awaited === undefined || !this.oneCluster.haveOneFounder(awaited.node, node)) return false
    const steps = stepsIn(snapshot, this.shops.shifts)
    return !steps.has(awaited) && [...steps.keys()].some((shift) => this.haveForked(awaited, shift))
  }

  private expectGoesOn(earlier: Shift, later: Shift): void {
    const steps = later.past.get(earlier) ?? 0
    const { oneCluster } = this
    // A save that was never confirmed may go on as well: the histories part when both run, not when the first step is kept.
    const isBeside = earlier.kept === 0 && steps === 0 && earlier.node.ended === undefined
    const areTwo = earlier.node !== later.node
    const parting = isBeside && areTwo ? oneCluster.excuseOfOwners(earlier.node, later.node) : undefined
    if (parting !== undefined) this.forks.push([earlier, later, parting])
    if (steps >= earlier.kept || this.haveForked(earlier, later)) return
    if (areTwo && this.isQuorumLost(earlier, later)) return void this.forks.push([earlier, later, undefined])
    const excuse =
      oneCluster.excuseOfPair(earlier.node, later.node) ?? oneCluster.excuseOfOwners(earlier.node, later.node)
    if (areTwo && oneCluster.leansOn(excuse)) return void this.forks.push([earlier, later, excuse])
    throw new Violation(
      'keptStateGoesOn',
      `${later.unit} goes on at ${placeOf(later)} with ${steps} of the ${earlier.kept} steps that ${placeOf(earlier)} has kept\n${this.shops.sim.describe()}`,
    )
  }

  /**
   * The chosen strategy says how many members are enough to go on, and so to keep something, without the others. Where as many are lost with all copies of it,
   * nobody is left who could know.
   */
  private isQuorumLost(earlier: Shift, { node, unit }: Shift): boolean {
    const { sim, byUid, shifts } = this.shops
    const disks = new Set(
      sim.running.filter((one) => this.isThere(one, node)).map(({ uid }) => byUid.get(uid)?.disk),
    )
    const stored = [...disks].flatMap((disk) => disk?.snapshots.get(unit) ?? [])
    if (stored.some(({ bytes }) => (stepsIn(bytes, shifts).get(earlier) ?? 0) >= earlier.kept)) return false
    const members = (this.keptAmong.get(earlier) ?? [])
      .filter(({ upNumber, status }) => upNumber > 0 && status !== 'exiting')
      .sort((a, b) => compareAddress(a.address, b.address))
      .map((member) => ({ ...member, reachable: !disks.has(byUid.get(member.uid)?.disk) }))
    const lost = new Set(members.filter(({ reachable }) => reachable).map(({ uid }) => uid))
    const { downing } = sim
    return lost.size === members.length || (downing.isEnough?.(members, lost) ?? downing.name === 'manual')
  }

  /** It is a member beside this node, or could have been asked. */
  private isThere(other: SimNode, node: SimNode): boolean {
    const isMember = node.state.members.some(({ uid, status }) => uid === other.uid && status === 'up')
    const { standing, sinceMs } = this.truth.of(node, other.uid)
    return (
      other === node ||
      isMember ||
      (standing === 'sound' &&
        this.oneCluster.mayFind(node, other) &&
        this.shops.sim.nowMs >= sinceMs + SNAPSHOT_LIMITS.foundedMs)
    )
  }

  private haveForked(a: Shift, b: Shift): boolean {
    const follows = (shift: Shift, from: Shift) => shift === from || shift.past.has(from)
    const forks = this.forks.filter(
      ([earlier, later]) =>
        follows(a, later) !== follows(b, later) && follows(follows(a, later) ? b : a, earlier),
    )
    return forks.some(([, , excuse]) => excuse === undefined) || this.oneCluster.leansOn(forks[0]?.[2])
  }
}

export function placeOf({ node }: Shift): string {
  return `${node.nodeId}/${node.uid.slice(-4)}`
}
