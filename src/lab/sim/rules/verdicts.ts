/**
 * Checks that each node's reachability verdicts match the ground truth, after the detection time.
 * `../truth.ts` defines the standings `sound`, `stalled` and `silent`.
 */
import type { ClusterState, Member, RowStatus } from '../../../membership/model/model.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isAwake, type Truth } from '../truth.js'
import { type Rule, Violation } from './rule.js'

/**
 * Bounds detection: the phi timeout, a roll call and a few dials. Swarm runs need up to 7 s, and up to 4 s
 * more if the observer was itself disturbed.
 */
export const DETECTED_WITHIN_MS = 12_000

/** Flap damping keeps a recovered member unreachable for up to this long. */
const FLAP_DAMPING_MAX_MS = 30_000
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
      if (member.uid === node.uid || !isStaying(member)) continue
      const expected = this.expectedReachability(node, member, members)
      if (expected === undefined || !this.hasKnownForDetectionTime(node, member)) continue
      if (
        expected !== member.reachability &&
        !(expected === 'reachable' && this.mayBeFlapDamped(node, member))
      )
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

  /** Returns undefined if the ground truth is unclear or has changed too recently. */
  private expectedReachability(
    node: SimNode,
    member: Member,
    members: readonly Member[],
  ): RowStatus | undefined {
    const { standing } = this.truth.of(node, member.uid)
    if (!this.truth.has(node, member.uid, standing, DETECTED_WITHIN_MS)) return undefined
    if (standing === 'sound')
      return this.isFreeOfStaleSuspicions(node, member, members) ? 'reachable' : undefined
    if (standing === 'silent') return 'unreachable'
    if (standing !== 'stalled' || !this.isFreeOfStaleSuspicions(node, member, members)) return undefined
    // The observer's clock may run fast.
    const blockedMs = this.truth.stillForMs(member.uid) * (1 + (2 * this.settings.driftPpmMax) / 1e6)
    if (blockedMs >= this.settings.maxLoopStallMs + DETECTED_WITHIN_MS) return 'unreachable'
    return blockedMs < this.settings.maxLoopStallMs ? 'stalled' : undefined
  }

  /** The detection time starts when the node first learns of the member. */
  private hasKnownForDetectionTime(node: SimNode, { uid }: Member): boolean {
    const heardOf = node.events.find(({ event }) => 'member' in event && event.member.uid === uid)
    return heardOf !== undefined && this.sim.nowMs >= heardOf.atMs + DETECTED_WITHIN_MS
  }

  /** Whether flap damping may still apply to the member. */
  private mayBeFlapDamped(node: SimNode, { uid }: Member): boolean {
    const { nowMs } = this.sim
    const unreachableEvents = node.events.filter(
      ({ atMs, event }) =>
        event.type === 'unreachable' &&
        atMs > nowMs - FLAPPED_WITHIN_MS &&
        event.members.some((member) => member.uid === uid),
    )
    return (
      unreachableEvents.length > 1 &&
      !this.truth.has(node, uid, 'sound', FLAP_DAMPING_MAX_MS + DETECTED_WITHIN_MS)
    )
  }

  /** With `any`, a dead observer's suspicions count until it is down, and a stalled one's until detected. */
  private isFreeOfStaleSuspicions(node: SimNode, subject: Member, members: readonly Member[]): boolean {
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

/** A departing member may close its links before it is removed. */
function isStaying({ status }: Member): boolean {
  return status === 'joining' || status === 'weaklyUp' || status === 'up'
}
