/**
 * Records which hosts have failed lately, and whether a majority of the members is healthy. `isolation.ts`
 * uses it to check G3 (failover) and G4 (faults stay local) of docs/guarantees.md.
 *
 * A member with a blocked event loop counts as failing, but does not advance `lastFailureAtMs`: it is alive
 * and keeps its units, so it must not postpone the failover of another member.
 */
import { countedOf, hasDisk } from '../../plan/plan.js'
import type { SimProcesses } from '../../services/processes.js'
import type { SimNode } from '../../sim-node.js'

export class MemberFailures {
  /** When a member last crashed, fell silent or got a bad disk. A blocked event loop does not count. */
  lastFailureAtMs = Number.NEGATIVE_INFINITY
  /** The healthy members that are up, each with the time since when. */
  healthy = new Map<SimNode, number>()
  hasMajority = false
  /** When each host was last seen failing, by nodeId. */
  private readonly lastFailingMsByHost = new Map<string, number>()
  private failing = new Set<SimNode>()
  private readonly seenEnded = new Set<SimNode>()

  constructor(private readonly processes: SimProcesses) {}

  /** The nodeIds of the hosts that have failed at or after this time. */
  failedSince(sinceMs: number): readonly string[] {
    return [...this.lastFailingMsByHost].flatMap(([nodeId, atMs]) => (atMs >= sinceMs ? nodeId : []))
  }

  refresh(): void {
    const { sim } = this.processes
    const { running, nowMs } = sim
    const failing = new Set(running.filter((node) => this.isFailing(node, running)))
    for (const node of sim.nodes) {
      if (node.ended === undefined || this.seenEnded.has(node)) continue
      this.seenEnded.add(node)
      if (node.ended !== 'left' && node.ended !== 'yielded') failing.add(node)
    }
    for (const node of failing) {
      this.lastFailingMsByHost.set(node.nodeId, nowMs)
      if (!this.failing.has(node) && !this.isEventLoopBlocked(node)) this.lastFailureAtMs = nowMs
    }
    this.failing = failing
    this.updateMajority(running.filter((node) => !failing.has(node)))
  }

  /** `frozen` also covers a paused process, which the network tells apart from a blocked event loop. */
  isEventLoopBlocked({ frozen, ended, address }: SimNode): boolean {
    return frozen && ended === undefined && !this.processes.sim.network.isPaused(address)
  }

  /** The node that has run longest speaks for the cluster, because a restarted seed may form a second one. */
  private updateMajority(notFailing: readonly SimNode[]): void {
    const { sim, plan, faultOf } = this.processes
    const members = notFailing.find(({ state }) => state.self.status === 'up')?.state.members ?? []
    const counted = members.filter(({ status }) => status === 'up' || status === 'leaving')
    const present = notFailing.filter((node) => counted.some(({ uid }) => uid === node.uid))
    const areConnected = present.every((a) => present.every((b) => faultOf(a, b) === undefined))
    const staying = present.filter(({ state }) => state.self.status === 'up')
    const voters = countedOf(plan.settings, counted)
    const votes = voters.filter(({ uid }) => present.some((node) => node.uid === uid))
    // V4: the last disks take their votes with them.
    const haveDisksLeft =
      plan.settings.dataDir !== 'none' && !voters.some((one) => hasDisk(plan.settings, one))
    this.hasMajority = areConnected && !haveDisksLeft && 2 * votes.length > voters.length
    this.healthy = new Map(staying.map((node) => [node, this.healthy.get(node) ?? sim.nowMs]))
  }

  /**
   * A node fails while it is frozen, has a disk fault, lacks the snapshot store, or has faulty links to at least
   * half of the running nodes. The loss of the arbiter is no failure: it must not even delay the node's own work.
   */
  private isFailing(node: SimNode, running: readonly SimNode[]): boolean {
    const { faultOf, diskFaultOf, accessFaultsOf } = this.processes
    if (accessFaultsOf(node).some((kind) => kind === 'storeRefuses' || kind === 'storeSilent')) return true
    const faultyPeers = running.filter(
      (other) => (faultOf(node, other) ?? faultOf(other, node)) !== undefined,
    )
    return node.frozen || diskFaultOf(node) !== undefined || 2 * faultyPeers.length >= running.length
  }
}
