/** Who goes down, when, and why. */
import { sameAddress, type Uid } from '../../../core/model/address.js'
import type { ClusterState, Member } from '../../../core/model/model.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import type { Truth } from '../truth.js'
import type { OneCluster } from './one-cluster.js'
import { type Rule, type Step, Violation } from './rule.js'
import { DETECTED_WITHIN_MS, type VerdictsAreTrue } from './verdicts.js'

/** News of a cut is held back until it is whole; the strategy's time runs from what was known before. */
const TOLD_WITHIN_MS = 2000

/**
 * Nobody is downed by a strategy before the reachability of all that count has been quiet for `stableAfterMs`, on the node that decides; nor a newcomer
 * that has not been silent for so long.
 */
export class QuietBeforeDowning implements Rule {
  readonly name = 'quietBeforeDowning'
  private readonly changedMs = new Map<SimNode, number>()
  /** Before the first members are up each newcomer is given up for itself. */
  private readonly silentSinceMs = new Map<SimNode, Map<Uid, number>>()

  /** How long it was quiet when a decision was put down in the lease: from then on it stands, whoever is heard again. */
  private readonly notedAfterMs = new Map<SimNode, number>()

  constructor(private readonly settings: Pick<PlanSettings, 'strategy' | 'stableAfterMs'>) {}

  step({ node, events, effects, before }: Step): void {
    const { strategy, stableAfterMs } = this.settings
    // It judges each member for itself, whatever happens to others.
    if (strategy === 'unsafeAutoDown') return
    const nowMs = node.clock.nowMs()
    if (effects.some(({ type }) => type === 'noteLease'))
      this.notedAfterMs.set(node, nowMs - (this.changedMs.get(node) ?? 0))
    for (const event of events) {
      if (event.type === 'unreachable' || event.type === 'reachable') {
        // Who is down counts as absent already, and newcomers and who has said its last word not at all.
        if (event.members.some((m) => m.status !== 'down' && m.status !== 'exiting' && !isNewcomer(m)))
          this.changedMs.set(node, nowMs)
        for (const { uid } of event.members)
          if (event.type === 'reachable') this.silentSince(node).delete(uid)
          else this.silentSince(node).set(uid, nowMs)
      }
      // Everybody goes down where there is no quiet to be had.
      if (event.type !== 'downingDecision' || event.decision === 'downAll') continue
      // The other side has the lease, or had it, and goes on: this one must not wait.
      if (event.evidence['lease'] === 'refused' || event.evidence['lease'] === 'removed') continue
      const isJudgedAlone = (member: Member): boolean =>
        !before.formed || (event.decision === 'downUnreachable' && isNewcomer(member))
      const silent = event.down
        .filter(isJudgedAlone)
        .map(({ uid }) => this.silentSince(node).get(uid) ?? nowMs)
      const notedAfterMs = event.evidence['leaseToken'] === undefined ? 0 : (this.notedAfterMs.get(node) ?? 0)
      const sinceMs = Math.max(before.formed ? (this.changedMs.get(node) ?? 0) : 0, ...silent)
      const quietMs = Math.max(notedAfterMs, nowMs - sinceMs)
      if (quietMs < stableAfterMs - TOLD_WITHIN_MS)
        throw new Violation(
          this.name,
          `${node.nodeId} decided after ${Math.round(quietMs)} ms of quiet, not ${stableAfterMs}`,
        )
    }
  }

  private silentSince(node: SimNode): Map<Uid, number> {
    const since = this.silentSinceMs.get(node) ?? new Map<Uid, number>()
    this.silentSinceMs.set(node, since)
    return since
  }
}

/** A strategy is shown the truth: it never counts on somebody who is gone, nor against somebody who is well. */
export class DecidesOnTruth implements Rule {
  readonly name = 'decidesOnTruth'

  constructor(private readonly verdicts: VerdictsAreTrue) {}

  step({ node, events, before }: Step): void {
    if (events.some((event) => event.type === 'downingDecision')) this.verdicts.check(node, before)
  }
}

/** An incarnation takes the place of another of the same nodeId or address only when that one is gone. */
export class ReplacesOnlyTheGone implements Rule {
  readonly name = 'replacesOnlyTheGone'
  private readonly told = new Set<Uid>()

  constructor(
    private readonly sim: Simulation,
    private readonly truth: Truth,
  ) {}

  step({ node, events, after }: Step): void {
    for (const event of events) {
      const member = replacedIn(event)
      if (member === undefined || this.told.has(member.uid)) continue
      this.told.add(member.uid)
      const { uid, nodeId } = member
      // Of two that came in at once, the second is the copy, and goes.
      if (member.upNumber === 0 && hasElder(after, member)) continue
      const { standing, sinceMs } = this.truth.of(node, uid)
      if (standing !== 'sound' || this.sim.nowMs < sinceMs + DETECTED_WITHIN_MS) continue
      throw new Violation(this.name, `${node.nodeId} lets another take the place of ${nodeId}, which lives`)
    }
  }
}

/** Also one that leaves before it was up. */
function isNewcomer({ status, upNumber }: Member): boolean {
  return status === 'joining' || status === 'weaklyUp' || (status === 'leaving' && upNumber === 0)
}

function hasElder({ members }: ClusterState, { nodeId, uid }: Member): boolean {
  return members.some((m) => m.nodeId === nodeId && m.uid < uid)
}

function hasSuccessor({ members }: ClusterState, { nodeId, address, uid }: Member): boolean {
  return members.some((m) => m.uid > uid && (m.nodeId === nodeId || sameAddress(m.address, address)))
}

/** Of a member that is marked and removed in one step only the removal is told. */
function replacedIn(event: Step['events'][number]): Member | undefined {
  const isOut = event.type === 'memberDowned' || event.type === 'memberRemoved'
  return isOut && event.reason === 'replaced' ? event.member : undefined
}

/** No membership ends without somebody having ended it: an operator, a strategy, a successor. */
export class EndsHaveCauses implements Rule {
  readonly name = 'endsHaveCauses'
  private readonly condemned = new Set<Uid>()
  /** Members that have said that their cluster gives way to another one. */
  private readonly yielding = new Set<Uid>()

  constructor(
    private readonly sim: Simulation,
    private readonly oneCluster: OneCluster,
  ) {}

  step({ node, inputs, events, effects, before, after }: Step): void {
    for (const input of inputs) {
      if (input.type === 'down' || input.type === 'leave') this.condemned.add(input.uid)
    }
    for (const event of events) {
      if (event.type === 'otherCluster' && event.outcome === 'yields') this.yielding.add(node.uid)
      if (event.type === 'downingDecision') for (const { uid } of event.down) this.condemned.add(uid)
      if (event.type === 'memberDowned' && event.reason === 'replaced') this.condemned.add(event.member.uid)
      // Before the first members are up whoever falls silent goes after the quiet time.
      if (event.type === 'memberRemoved' && !before.formed && event.member.upNumber === 0)
        this.condemned.add(event.member.uid)
      // Downed and removed in one step: only the last of it is told.
      if (event.type === 'memberRemoved' && hasSuccessor(after, event.member))
        this.condemned.add(event.member.uid)
    }
    for (const effect of effects) {
      if (effect.type !== 'terminate' || this.condemned.has(node.uid)) continue
      if (effect.reason === 'joinRefused' || effect.reason === 'joinTimeout') continue
      // With all who are members by then: also with those among whom it has just been welcomed.
      const hosts = inputs.flatMap((input) =>
        input.type === 'message' && input.message.type === 'welcome' ? input.message.state.members : [],
      )
      const companions = [...before.members, ...hosts].map(({ uid }) => uid)
      if (effect.reason === 'yielded' && companions.some((uid) => this.yielding.has(uid))) continue
      // Where a user's choice makes two clusters, both can let in whoever has asked at both, and one of them gives it up again.
      if (effect.reason === 'quarantined' && this.isExcused(node, events)) continue
      throw new Violation(
        this.name,
        `${node.nodeId} ended at ${Math.round(this.sim.nowMs)} ms as ${effect.reason} (${effect.detail}), and nobody had wanted it`,
      )
    }
  }

  private isExcused(node: SimNode, events: Step['events']): boolean {
    const told = events.find((event) => event.type === 'thisNodeQuarantined')
    const by = this.sim.nodes.find(({ uid }) => told?.type === 'thisNodeQuarantined' && uid === told.by.uid)
    return by !== undefined && this.oneCluster.leansOn(this.oneCluster.excuseOfPair(node, by))
  }
}
