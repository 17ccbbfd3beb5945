/**
 * Rules about when and why members are downed. `../truth.ts` defines the ground truth, in which `sound` means
 * running and connected without faults.
 */
import { sameAddress, type Uid, type UniqueAddress } from '../../../base/address.js'
import type { ClusterState, Member } from '../../../membership/model/model.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import type { Truth } from '../truth.js'
import type { OneCluster } from './one-cluster.js'
import { type Rule, type Step, Violation } from './rule.js'
import { DETECTED_WITHIN_MS, type VerdictsAreTrue } from './verdicts.js'

/** `unreachable` events are batched for up to this long, while the strategy's timer already runs. */
const PUBLISHED_WITHIN_MS = 2000

/**
 * A strategy decides only after the reachability of all voting members has been stable for `stableAfterMs` on
 * the deciding node. It downs a joiner, or any member while reachability is unstable, only after that one has
 * been unreachable for as long. `unsafeAutoDown`, `downAll` decisions and the side that loses the lease are not
 * checked.
 */
export class QuietBeforeDowning implements Rule {
  readonly name = 'quietBeforeDowning'
  private readonly reachabilityChangedMs = new Map<SimNode, number>()
  /** When each member became unreachable. Joiners are timed individually. */
  private readonly silentSinceMs = new Map<SimNode, Map<Uid, number>>()

  /** Each node's verdicts, and when each `unreachable` among them began. */
  private readonly verdicts = new Map<SimNode, { of: unknown; sinceMs: ReadonlyMap<Uid, number> }>()

  /** The stable time when a decision was noted in the lease. The decision is final from then on. */
  private readonly notedAfterMs = new Map<SimNode, number>()

  constructor(private readonly settings: Pick<PlanSettings, 'strategy' | 'stableAfterMs'>) {}

  step({ node, events, effects, before }: Step): void {
    const { strategy, stableAfterMs } = this.settings
    // This strategy times each member separately.
    if (strategy === 'unsafeAutoDown') return
    const nowMs = node.clock.nowMs()
    if (effects.some(({ type }) => type === 'noteLease'))
      this.notedAfterMs.set(node, nowMs - (this.reachabilityChangedMs.get(node) ?? 0))
    const unreachableSinceMs = this.verdicts.get(node)?.sinceMs
    this.noteVerdicts(node, nowMs)
    for (const event of events) {
      if (event.type === 'unreachable' || event.type === 'reachable') {
        // Members that are down, exiting or joining do not restart the timer.
        if (event.members.some((m) => m.status !== 'down' && m.status !== 'exiting' && !isJoiner(m)))
          this.reachabilityChangedMs.set(node, nowMs)
        for (const { uid } of event.members)
          if (event.type === 'reachable') this.silentSince(node).delete(uid)
          else this.silentSince(node).set(uid, nowMs)
      }
      // `downAll` is the response to a cluster that does not become stable.
      if (event.type !== 'downingDecision' || event.decision === 'downAll') continue
      // The other side won the lease and survives, so this side must not wait.
      if (event.evidence['lease'] === 'refused' || event.evidence['lease'] === 'removed') continue
      if (event.evidence['unstable'] === true && event.evidence['leaseToken'] === undefined) {
        for (const member of event.down)
          this.checkOwnTimer(node, member, nowMs - (unreachableSinceMs?.get(member.uid) ?? nowMs))
        continue
      }
      const timesEachMember = !before.formed || event.evidence['unstable'] === true
      const isTimedIndividually = (member: Member): boolean =>
        timesEachMember || (event.decision === 'downUnreachable' && isJoiner(member))
      const silent = event.down
        .filter(isTimedIndividually)
        .map(({ uid }) => this.silentSince(node).get(uid) ?? nowMs)
      const notedAfterMs = event.evidence['leaseToken'] === undefined ? 0 : (this.notedAfterMs.get(node) ?? 0)
      const sinceMs = Math.max(timesEachMember ? 0 : (this.reachabilityChangedMs.get(node) ?? 0), ...silent)
      const stableMs = Math.max(notedAfterMs, nowMs - sinceMs)
      if (stableMs < stableAfterMs - PUBLISHED_WITHIN_MS)
        throw new Violation(
          this.name,
          `${node.nodeId} decided after ${Math.round(stableMs)} ms of stable reachability; stableAfterMs is ${stableAfterMs}`,
        )
    }
  }

  /** Such a decision can come as soon as the time is up, so it is timed from the verdict, with no allowance. */
  private checkOwnTimer(node: SimNode, { nodeId }: Member, unreachableMs: number): void {
    const { stableAfterMs } = this.settings
    if (unreachableMs >= stableAfterMs) return
    throw new Violation(
      this.name,
      `${node.nodeId} downed ${nodeId}, which was unreachable for ${Math.round(unreachableMs)} ms; stableAfterMs is ${stableAfterMs}`,
    )
  }

  private noteVerdicts(node: SimNode, nowMs: number): void {
    const verdicts = node.machine.verdicts()
    const known = this.verdicts.get(node)
    if (known?.of === verdicts) return
    const unreachable = [...verdicts.keys()].filter((uid) => verdicts.get(uid) === 'unreachable')
    const sinceMs = new Map(unreachable.map((uid) => [uid, known?.sinceMs.get(uid) ?? nowMs]))
    this.verdicts.set(node, { of: verdicts, sinceMs })
  }

  private silentSince(node: SimNode): Map<Uid, number> {
    const since = this.silentSinceMs.get(node) ?? new Map<Uid, number>()
    this.silentSinceMs.set(node, since)
    return since
  }
}

/** Checks `verdictsAreTrue` at the moment of each downing decision. */
export class DecidesOnTruth implements Rule {
  readonly name = 'decidesOnTruth'

  constructor(private readonly verdicts: VerdictsAreTrue) {}

  step({ node, events, before }: Step): void {
    if (events.some((event) => event.type === 'downingDecision')) this.verdicts.check(node, before)
  }
}

/**
 * An incarnation replaces another with the same nodeId or address only if that one is gone, or has not been
 * reachable throughout the last `DETECTED_WITHIN_MS`.
 */
export class ReplacesOnlyTheGone implements Rule {
  readonly name = 'replacesOnlyTheGone'
  private readonly seen = new Set<Uid>()

  constructor(
    private readonly sim: Simulation,
    private readonly truth: Truth,
  ) {}

  step({ node, events, after }: Step): void {
    for (const event of events) {
      const member = replacedIn(event)
      if (member === undefined || this.seen.has(member.uid)) continue
      this.seen.add(member.uid)
      const { uid, nodeId } = member
      // If two nodes join with one nodeId at the same time, the younger is removed.
      if (member.upNumber === 0 && hasOlderWithSameId(after, member)) continue
      const { standing, sinceMs } = this.truth.of(node, uid)
      if (standing !== 'sound' || this.sim.nowMs < sinceMs + DETECTED_WITHIN_MS) continue
      throw new Violation(this.name, `${node.nodeId} replaced ${nodeId}, which is running and reachable`)
    }
  }
}

/** Includes a member that leaves before it was up. */
function isJoiner({ status, upNumber }: Member): boolean {
  return status === 'joining' || status === 'weaklyUp' || (status === 'leaving' && upNumber === 0)
}

function hasOlderWithSameId({ members }: ClusterState, { nodeId, uid }: Member): boolean {
  return members.some((m) => m.nodeId === nodeId && m.uid < uid)
}

/** Whether two incarnations cannot both be members. */
function areRivals(a: UniqueAddress, b: UniqueAddress): boolean {
  return a.uid !== b.uid && (a.nodeId === b.nodeId || sameAddress(a.address, b.address))
}

/** A member that is downed and removed in one step produces only `memberRemoved`. */
function replacedIn(event: Step['events'][number]): Member | undefined {
  const isOut = event.type === 'memberDowned' || event.type === 'memberRemoved'
  return isOut && event.reason === 'replaced' ? event.member : undefined
}

/**
 * A membership ends only through a command, a downing decision, a successor, a merge or a failed join. A
 * successor has the same nodeId or address, and is a member or has asked to join. It may be admitted later.
 */
export class EndsHaveCauses implements Rule {
  readonly name = 'endsHaveCauses'
  private readonly expectedToEnd = new Set<Uid>()
  /** Incarnations whose nodeId or address another one has claimed in a join request. */
  private readonly contested = new Set<Uid>()
  /** Members that have announced that their cluster yields to another. */
  private readonly yielding = new Set<Uid>()

  constructor(
    private readonly sim: Simulation,
    private readonly oneCluster: OneCluster,
  ) {}

  step({ node, inputs, events, effects, before, after }: Step): void {
    for (const input of inputs) {
      if (input.type === 'down' || input.type === 'leave') this.expectedToEnd.add(input.uid)
      if (input.type === 'message' && input.message.type === 'join') this.noteJoinRequest(input.from)
    }
    for (const event of events) {
      if (event.type === 'otherCluster' && event.outcome === 'yields') this.yielding.add(node.uid)
      if (event.type === 'downingDecision') for (const { uid } of event.down) this.expectedToEnd.add(uid)
      const replaced = replacedIn(event)
      if (replaced !== undefined && this.hasSuccessor(replaced, after)) this.expectedToEnd.add(replaced.uid)
      // Before the cluster has formed, silent joiners are removed without a decision.
      if (event.type === 'memberRemoved' && !before.formed && event.member.upNumber === 0)
        this.expectedToEnd.add(event.member.uid)
    }
    for (const effect of effects) {
      if (effect.type !== 'terminate' || this.expectedToEnd.has(node.uid)) continue
      if (effect.reason === 'joinRefused' || effect.reason === 'joinTimeout') continue
      // Any member may have announced the merge, including one that this step's welcome introduces.
      const welcomedMembers = inputs.flatMap((input) =>
        input.type === 'message' && input.message.type === 'welcome' ? input.message.state.members : [],
      )
      const fellowMembers = [...before.members, ...welcomedMembers].map(({ uid }) => uid)
      if (effect.reason === 'yielded' && fellowMembers.some((uid) => this.yielding.has(uid))) continue
      // Two clusters can admit the same joiner, and one of them then quarantines it.
      if (effect.reason === 'quarantined' && this.isExempt(node, events)) continue
      throw new Violation(
        this.name,
        `${node.nodeId} ended at ${Math.round(this.sim.nowMs)} ms as ${effect.reason} (${effect.detail}) without a command, decision or successor`,
      )
    }
  }

  private noteJoinRequest(from: Uid): void {
    const { nodes } = this.sim
    const joiner = nodes.find(({ uid }) => uid === from)
    if (joiner === undefined) return
    for (const other of nodes) if (areRivals(joiner, other)) this.contested.add(other.uid)
  }

  private hasSuccessor(member: Member, { members }: ClusterState): boolean {
    return this.contested.has(member.uid) || members.some((other) => areRivals(member, other))
  }

  private isExempt(node: SimNode, events: Step['events']): boolean {
    const seen = events.find((event) => event.type === 'thisNodeQuarantined')
    const by = this.sim.nodes.find(({ uid }) => seen?.type === 'thisNodeQuarantined' && uid === seen.by.uid)
    return by !== undefined && this.oneCluster.reliesOn(this.oneCluster.exemptionOfPair(node, by))
  }
}
