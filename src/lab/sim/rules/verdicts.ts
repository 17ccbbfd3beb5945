/** What nodes say of each other's reachability is true, once it has been true for long enough to be found out. */
import type { ClusterState, Member, RowStatus } from '../../../core/model/model.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isAwake, type Truth } from '../truth.js'
import { type Rule, Violation } from './rule.js'

/**
 * Time to find out: silence that phi takes for a failure, a roll call, a dial or two. Measured over the swarm it takes up to
 * 7 s after a change, most of it the detector's; an observer that has been in trouble itself is more patient by up to 4 s.
 */
export const DETECTED_WITHIN_MS = 12_000

/** Who has come and gone again and again is believed only after having been heard for up to so long. */
const HELD_MS_MAX = 30_000
const FLAPPED_WITHIN_MS = 180_000

export class VerdictsAreTrue implements Rule {
  readonly name = 'verdictsAreTrue'

  constructor(
    private readonly sim: Simulation,
    private readonly truth: Truth,
    private readonly settings: Pick<PlanSettings, 'maxLoopStallMs' | 'aggregation' | 'driftPpmMax'>,
  ) {}

  tick(): void {
    for (const node of this.sim.nodes) if (isAwake(node)) this.check(node, node.state)
  }

  check(node: SimNode, { members, leader, self }: ClusterState): void {
    if (self.status === 'joining' || self.status === 'down') return
    for (const member of members) {
      if (member.uid === node.uid || !isExpected(member)) continue
      const expected = this.expected(node, member, members)
      if (expected === undefined || !this.hasKnownLong(node, member)) continue
      if (expected !== member.reachability && !(expected === 'reachable' && this.mayBeHeld(node, member)))
        throw new Violation(
          this.name,
          `${node.nodeId} calls ${member.nodeId} ${member.reachability}, which has been ${expected} for ${this.age(node, member)} s`,
        )
      if (expected !== 'reachable' && leader?.uid === member.uid)
        throw new Violation(
          this.name,
          `${node.nodeId} follows ${member.nodeId} as leader, which has been ${expected} for ${this.age(node, member)} s`,
        )
    }
  }

  /** Undefined where the truth is too young, or not clear. */
  private expected(node: SimNode, member: Member, members: readonly Member[]): RowStatus | undefined {
    const { standing } = this.truth.of(node, member.uid)
    if (!this.truth.has(node, member.uid, standing, DETECTED_WITHIN_MS)) return undefined
    if (standing === 'sound') return this.isBelieved(node, member, members) ? 'reachable' : undefined
    if (standing === 'silent') return 'unreachable'
    if (standing !== 'stalled' || !this.isBelieved(node, member, members)) return undefined
    // By the clock of whoever judges, which may be fast.
    const stillMs = this.truth.stillForMs(member.uid) * (1 + (2 * this.settings.driftPpmMax) / 1e6)
    if (stillMs >= this.settings.maxLoopStallMs + DETECTED_WITHIN_MS) return 'unreachable'
    return stillMs < this.settings.maxLoopStallMs ? 'stalled' : undefined
  }

  /** Whoever has just been let in has as long as others for those that it hears of then. */
  private hasKnownLong(node: SimNode, { uid }: Member): boolean {
    const heardOf = node.events.find(({ event }) => 'member' in event && event.member.uid === uid)
    return heardOf !== undefined && this.sim.nowMs >= heardOf.atMs + DETECTED_WITHIN_MS
  }

  /** Told to be unreachable more than once lately, and heard for less than the longest time that this may cost it. */
  private mayBeHeld(node: SimNode, { uid }: Member): boolean {
    const { nowMs } = this.sim
    const falls = node.events.filter(
      ({ atMs, event }) =>
        event.type === 'unreachable' &&
        atMs > nowMs - FLAPPED_WITHIN_MS &&
        event.members.some((member) => member.uid === uid),
    )
    return falls.length > 1 && !this.truth.has(node, uid, 'sound', HELD_MS_MAX + DETECTED_WITHIN_MS)
  }

  /** Under `any` the last word of whoever has gone counts until it is down, and that of whoever is stalled until that is found out. */
  private isBelieved(node: SimNode, subject: Member, members: readonly Member[]): boolean {
    if (this.settings.aggregation === 'quorum') return true
    return members.every(({ uid, status }) => {
      const { standing } = this.truth.of(node, uid)
      if (uid === node.uid || status === 'down' || standing === 'sound') return true
      return (
        standing === 'stalled' &&
        (uid === subject.uid || this.truth.has(node, uid, 'stalled', DETECTED_WITHIN_MS))
      )
    })
  }

  private age(node: SimNode, member: Member): number {
    return Math.round((this.sim.nowMs - this.truth.of(node, member.uid).sinceMs) / 1000)
  }
}

/** Who is on its way out may close before it is removed. */
function isExpected({ status }: Member): boolean {
  return status === 'joining' || status === 'weaklyUp' || status === 'up'
}
