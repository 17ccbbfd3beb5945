/**
 * Liveness under leases. If a quorum stays connected in one cluster, work resumes in time (`workResumes`, G3)
 * and none of its leases expires (`leasesAreRenewed`, "check 4" in messages). The first violation is thrown
 * only at the end of the run, so that it cannot hide a later safety violation. See docs/guarantees.md.
 */
import { type AuthorityRecord, leaseLimitMs } from '../../../../services/authority/protocol/record.js'
import type { SimProcess } from '../../services/process.js'
import type { ServiceRule, SimProcesses } from '../../services/processes.js'
import type { SimNode } from '../../sim-node.js'
import { isAwake } from '../../truth.js'
import { Violation } from '../rule.js'
import { DETECTED_WITHIN_MS } from '../verdicts.js'
import { hasQuorum, oldestFirst } from './quorum.js'

export class QuorumMakesProgress implements ServiceRule {
  readonly name = 'workResumes'
  violation: Violation | undefined
  /** Since when each node has been part of a connected quorum. */
  private quorumSinceMs = new Map<SimNode, number>()
  /** When each unit last ran, by history. */
  private readonly lastActiveMs = new Map<string, number>()
  private lastDisturbedMs = 0

  constructor(
    private readonly processes: SimProcesses,
    /** Whether the unit rightly waits for a snapshot that no member of the node's cluster holds. */
    private readonly lacksSnapshot: (unit: string, node: SimNode) => boolean,
  ) {}

  truthChanged(): void {
    this.lastDisturbedMs = this.processes.sim.nowMs
    this.refresh()
  }

  tick(): void {
    const { sim, running, byUid } = this.processes
    // A unit cannot start while a full disk refuses its claim. Leases do not depend on free space.
    if (sim.running.some(({ uid }) => byUid.get(uid)?.isDiskFull)) this.lastDisturbedMs = sim.nowMs
    this.refresh()
    for (const run of running)
      if (run.isActive) this.lastActiveMs.set(`${run.unit} ${run.history}`, sim.nowMs)
    for (const [node, sinceMs] of this.quorumSinceMs)
      this.expectWork(node, Math.max(sinceMs, this.lastDisturbedMs))
  }

  leaseExpired({ member: { node }, authority }: SimProcess): void {
    this.refresh()
    const { nowMs } = this.processes.sim
    // A clock jump is a suspend, during which the node was not connected.
    const forMs = nowMs - Math.max(this.quorumSinceMs.get(node) ?? nowMs, node.clock.jumpedAtMs)
    const leaseMs = authority.record?.leaseMs
    if (leaseMs !== undefined && forMs >= leaseMs)
      this.report('leasesAreRenewed', `check 4: the ${leaseMs} ms lease of ${node.nodeId} expired`, forMs)
  }

  private expectWork(node: SimNode, sinceMs: number): void {
    const { sim, plan, byUid, units } = this.processes
    const { record } = (byUid.get(node.uid) as SimProcess).authority
    // Units keep their owner until it is down, and under `manual` that takes an operator.
    if (record === undefined || plan.settings.strategy === 'manual') return
    if (!node.state.members.some((member) => this.processes.offersUnits(member))) return
    // W4: a quorum of the voters need not contain most of a sample of them.
    const limitMs = record.witnesses?.some(({ isSample }) => isSample) ? leaseLimitMs(record) : 0
    const withinMs = DETECTED_WITHIN_MS + Math.max(plan.settings.stableAfterMs + record.leaseMs, limitMs)
    if (sim.nowMs < sinceMs + withinMs) return
    // A stalled owner is not dead, so detection takes until `maxLoopStallMs`.
    if (
      sim.running.some(({ frozen, address }) => frozen && !sim.network.isPaused(address)) &&
      sim.nowMs < sinceMs + withinMs + plan.settings.maxLoopStallMs
    )
      return
    for (const unit of units) {
      const idleMs = sim.nowMs - (this.lastActiveMs.get(`${unit} ${record.history.id}`) ?? 0)
      if (idleMs >= withinMs && !this.lacksSnapshot(unit, node))
        this.report(this.name, `G3: the cluster of ${node.nodeId} does not run ${unit}`, sim.nowMs - sinceMs)
    }
  }

  private report(rule: string, what: string, forMs: number): void {
    const { sim } = this.processes
    this.violation ??= new Violation(
      rule,
      `${what} at ${Math.round(sim.nowMs)} ms, after ${Math.round(forMs)} ms with a connected quorum\n${sim.describe()}`,
      'liveness',
    )
  }

  private refresh(): void {
    const { sim, byUid } = this.processes
    const next = new Map<SimNode, number>()
    const awake = sim.nodes.filter(isAwake)
    for (const node of awake) {
      if (next.has(node) || node.state.self.status !== 'up') continue
      const members = this.sideOf(node, awake).flatMap(({ uid }) => byUid.get(uid) ?? [])
      if (!isQuorumOfHeldRecords(this.processes, members)) continue
      for (const { member } of members)
        next.set(member.node, this.quorumSinceMs.get(member.node) ?? sim.nowMs)
    }
    this.quorumSinceMs = next
  }

  /** The members that are up and connected to this one. Empty unless all links among them are fault-free. */
  private sideOf(node: SimNode, awake: readonly SimNode[]): readonly SimNode[] {
    const { faultOf } = this.processes
    const side = new Set([node])
    for (const a of side)
      for (const b of awake) if (faultOf(a, b) !== 'closed' || faultOf(b, a) !== 'closed') side.add(b)
    for (const a of side) for (const b of side) if (faultOf(a, b) !== undefined) return []
    const isListed = (other: SimNode) =>
      node.state.members.some(({ uid, status }) => uid === other.uid && status === 'up')
    return [...side].filter((other) => other.state.self.status === 'up' && isListed(other))
  }
}

/** Whether the processes hold a record, and are a quorum of the newest one of every history that they hold. */
export function isQuorumOfHeldRecords(
  { plan, byUid }: SimProcesses,
  members: readonly SimProcess[],
): boolean {
  const held = members.flatMap(({ authority }) => authority.record ?? []).sort(oldestFirst)
  const newest = new Map(held.map((record) => [record.history.id, record]))
  const isMet = (record: AuthorityRecord) =>
    hasQuorum(plan, record, ({ uid }) =>
      members.some(
        ({ disk, authority }) => disk === byUid.get(uid)?.disk && authority.history === record.history.id,
      ),
    )
  return newest.size > 0 && [...newest.values()].every(isMet)
}
