/**
 * Whatever has happened, there is one cluster again soon after the last change: where enough of those that counted hear each other and go on
 * doing so, or where all others are dead, these are one cluster after one quiet time, a restart and a founding.
 */
import { sameAddress, type Uid } from '../../../core/model/address.js'
import type { Member } from '../../../core/model/model.js'
import type { Post, SimulatedFleet } from '../fleet.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isAwake } from '../truth.js'
import type { WayFault } from '../way-faults.js'
import { REFEREE } from './guarantee.js'
import { type Rule, type Step, Violation } from './rule.js'
import { DETECTED_WITHIN_MS } from './verdicts.js'

/** Addresses that refuse for so long have no process. */
const REFUSES_MS = 15_000
/** To agree on a founder, to join and to come up. */
const FORMS_MS = 10_000

export function againWithinMs({ stableAfterMs, restartAfterMs }: PlanSettings): number {
  return DETECTED_WITHIN_MS + stableAfterMs + restartAfterMs + REFUSES_MS + FORMS_MS
}

export class OneClusterAgain implements Rule {
  readonly name = 'oneClusterAgain'
  /** Situations that lasted long enough to be judged. */
  judged = 0
  private lookedAtMs = -1
  /** By member: who has seen it removed. */
  private readonly removedAt = new Map<Uid, Uid[]>()
  /** Who was up anywhere when a fault last began or ended, and not removed: a removed member behind a cut is still up in its own view. */
  private counted: ReadonlySet<Uid> = new Set()
  /** By those of them that had ended: whose last word a cut had kept from them. */
  private unheard: ReadonlyMap<SimNode, readonly Uid[]> = new Map()
  private countedAtMs = -1
  /** When members that had ended were last waiting for a person to say so. */
  private leftToOperatorMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly sim: Simulation,
    private readonly settings: PlanSettings,
    /** Of `staticQuorum`. */
    private readonly quorum: number,
    private readonly fleet: () => SimulatedFleet,
    /** When a fault last began or ended. */
    private readonly struckMs: () => number,
    private readonly faultOf: (from: SimNode, to: SimNode) => WayFault | undefined,
  ) {}

  step({ node, events }: Step): void {
    for (const event of events) {
      if (event.type !== 'memberRemoved') continue
      const witnesses = this.removedAt.get(event.member.uid) ?? []
      witnesses.push(node.uid)
      this.removedAt.set(event.member.uid, witnesses)
    }
  }

  truthChanged(): void {
    const struckMs = this.struckMs()
    if (struckMs === this.countedAtMs) return
    this.countedAtMs = struckMs
    const views = this.sim.running.flatMap(({ state }) => state.members)
    const up = new Set(views.filter(({ status }) => status === 'up').map(({ uid }) => uid))
    const marked = this.sim.running.flatMap((node) => this.markedBehindCut(node))
    this.counted = new Set([...up, ...marked].filter((uid) => !this.isRemoved(uid, up)))
    const ended = this.sim.nodes.filter((node) => node.ended !== undefined && this.counted.has(node.uid))
    const isLeftOut = (uid: Uid) =>
      !this.counted.has(uid) && !this.isRemoved(uid, up) && views.some((member) => member.uid === uid)
    this.unheard = new Map(ended.map((node) => [node, this.upBehindCut(node).filter(isLeftOut)]))
  }

  /** A mark is a proposal: whom it hits counts on where no last word can be heard, and no lease has decided. */
  private markedBehindCut(viewer: SimNode): readonly Uid[] {
    if (this.settings.strategy === 'leaseMajority') return []
    const marked = viewer.state.unreachable.filter(
      ({ status, upNumber }) => status === 'down' && upNumber > 0,
    )
    return this.cutOffFrom(viewer, marked)
  }

  private upBehindCut(viewer: SimNode): readonly Uid[] {
    if (this.settings.strategy === 'leaseMajority') return []
    const up = viewer.state.unreachable.filter(({ status }) => status === 'up')
    return this.cutOffFrom(viewer, up)
  }

  /** A member counts until its last word is heard: for a side of which nobody has, also when all of that side have ended. */
  private countFor(counting: readonly Post[]): number {
    const lives = counting.flatMap((post) => post.lives).filter(({ uid }) => this.counted.has(uid))
    const [first = [], ...rest] = lives.map((node) => this.unheard.get(node) ?? [])
    return this.counted.size + first.filter((uid) => rest.every((uids) => uids.includes(uid))).length
  }

  private cutOffFrom(viewer: SimNode, members: readonly Member[]): readonly Uid[] {
    const nodes = this.sim.nodes.filter((node) => members.some(({ uid }) => uid === node.uid))
    return nodes.filter((node) => this.faultOf(node, viewer) === 'closed').map(({ uid }) => uid)
  }

  /** Not by a minority: where one has taken the lease, the majority that it removes is still owed a cluster. */
  private isRemoved(uid: Uid, up: ReadonlySet<Uid>): boolean {
    const witnesses = this.removedAt.get(uid) ?? []
    return witnesses.filter((witness) => up.has(witness)).length * 2 >= up.size
  }

  tick(): void {
    const struckMs = this.struckMs()
    if (this.isLeftToOperator()) this.leftToOperatorMs = this.sim.nowMs
    const sinceMs = Math.max(struckMs, this.leftToOperatorMs)
    if (struckMs === this.lookedAtMs || this.sim.nowMs < sinceMs + againWithinMs(this.settings)) return
    this.lookedAtMs = struckMs
    // Who stands still is silent, not dead.
    const present = this.fleet().posts.filter(({ isPresent }) => isPresent)
    const awake = present.filter(({ node }) => !node.frozen)
    for (const part of this.partsOf(awake)) this.judge(part, present.length)
  }

  /** Under `manual` nobody else ends a member that has gone, and until then it is in the way of newcomers. */
  private isLeftToOperator(): boolean {
    const isGone = ({ uid }: { readonly uid: Uid }) =>
      this.sim.nodes.some((node) => node.uid === uid && node.ended !== undefined)
    return (
      this.settings.strategy === 'manual' &&
      this.sim.running.some(({ state }) => state.unreachable.some((m) => m.status !== 'down' && isGone(m)))
    )
  }

  private judge(part: readonly Post[], presentCount: number): void {
    const counting = part.filter(({ lives }) => lives.some(({ uid }) => this.counted.has(uid)))
    const nodes = part.map(({ node }) => node)
    const isMost = this.isEnough(counting) && this.fleet().mayFoundTogether(nodes)
    const isAll =
      part.length === presentCount &&
      part.some(({ node }) => this.fleet().mayFound(node)) &&
      this.areDead(part)
    if (!isMost && !isAll) return
    this.judged += 1
    const outside = nodes.find((node) => !isAwake(node) || !nodes.every((other) => knows(node, other)))
    if (outside === undefined || this.fleet().acquaintance.groupsOf(nodes).length > 1) return
    const names = nodes.map(({ nodeId }) => nodeId).join()
    throw new Violation(
      this.name,
      `${names} have heard each other since ${Math.round(this.struckMs())} ms, ${counting.length} of the ${this.countFor(counting)} that counted, and ${outside.nodeId} is not in one cluster with all of them\n${this.sim.describe()}`,
      'liveness',
    )
  }

  /** The hosts of all others answer, and have no process. A copy that counted is one of the others, on a host of its own. */
  private areDead(part: readonly Post[]): boolean {
    const { posts } = this.fleet()
    const isCopy = (node: SimNode) => !posts.some(({ lives }) => lives.includes(node))
    const copies = this.sim.nodes.filter((node) => this.counted.has(node.uid) && isCopy(node))
    const gone = [...posts.filter(({ isPresent }) => !isPresent), ...copies.map((node) => ({ node }))]
    return part.every((one) => gone.every((other) => !this.isClosed(one, other)))
  }

  /** By the strategy. Where it does not say who is enough, the others may go on, however few they are. */
  private isEnough(counting: readonly Post[]): boolean {
    const isMost = counting.length * 2 > this.countFor(counting)
    switch (this.settings.strategy) {
      case 'keepMajority':
      case 'leaseMajority':
        return isMost
      case 'staticQuorum':
        return counting.length >= this.quorum && this.counted.size < 2 * this.quorum
      case 'keepReferee':
        return counting.some(({ node }) => sameAddress(node.address, REFEREE))
      default:
        return false
    }
  }

  /** Those that hear each other well, and nobody else. */
  private partsOf(posts: readonly Post[]): readonly (readonly Post[])[] {
    const left = new Set(posts)
    const parts: Post[][] = []
    for (const first of posts) {
      if (!left.delete(first)) continue
      const part = [first]
      for (const one of part)
        for (const other of left)
          if (!this.isClosed(one, other)) {
            part.push(other)
            left.delete(other)
          }
      const isSound = part.every((one) => part.every((other) => this.isSound(one, other)))
      if (isSound) parts.push(part)
    }
    return parts
  }

  /** Whoever is deaf to the others is not one of them, though they hear it. */
  private isClosed({ node: a }: Post, { node: b }: Pick<Post, 'node'>): boolean {
    return this.faultOf(a, b) === 'closed' || this.faultOf(b, a) === 'closed'
  }

  private isSound({ node: a }: Post, { node: b }: Post): boolean {
    return this.faultOf(a, b) === undefined && this.faultOf(b, a) === undefined
  }
}

function knows({ state }: SimNode, { uid }: SimNode): boolean {
  return state.members.some((member) => member.uid === uid && member.status !== 'down')
}
