/**
 * Records which hosts have failed lately, and whether a majority of the members is healthy. The checks of G3
 * (failover) and G4 (faults stay local) in docs/guarantees.md use it. A stalled member is alive and keeps its
 * units, so it has not failed.
 */
import type { SimProcesses } from '../../services/processes.js'
import type { SimNode } from '../../sim-node.js'

export class MemberFailures {
  /** When a member last crashed, fell silent or got a bad disk. A blocked event loop does not count. */
  beganMs = Number.NEGATIVE_INFINITY
  /** The healthy members that are up, each with the time since when. */
  healthy = new Map<SimNode, number>()
  hasMajority = false
  /** When each host was last seen failing, by nodeId. */
  private readonly failedMs = new Map<string, number>()
  private failing = new Set<SimNode>()
  private readonly ended = new Set<SimNode>()

  constructor(private readonly processes: SimProcesses) {}

  /** The nodeIds of the hosts that have failed at or after this time. */
  failedSince(sinceMs: number): readonly string[] {
    return [...this.failedMs].flatMap(([nodeId, atMs]) => (atMs >= sinceMs ? nodeId : []))
  }

  refresh(): void {
    const { sim } = this.processes
    const { running, nowMs } = sim
    const failing = new Set(running.filter((node) => this.isFailing(node, running)))
    for (const node of sim.nodes) {
      if (node.ended === undefined || this.ended.has(node)) continue
      this.ended.add(node)
      if (node.ended !== 'left' && node.ended !== 'yielded') failing.add(node)
    }
    for (const node of failing) {
      this.failedMs.set(node.nodeId, nowMs)
      if (!this.failing.has(node) && !this.isBlocked(node)) this.beganMs = nowMs
    }
    this.failing = failing
    this.count(running.filter((node) => !failing.has(node)))
  }

  isBlocked({ frozen, ended, address }: SimNode): boolean {
    return frozen && ended === undefined && !this.processes.sim.network.isPaused(address)
  }

  /** The node that has run longest speaks for the cluster, because a restarted seed may form a second one. */
  private count(sound: readonly SimNode[]): void {
    const { sim, faultOf } = this.processes
    const members = sound.find(({ state }) => state.self.status === 'up')?.state.members ?? []
    const counted = members.filter(({ status }) => status === 'up' || status === 'leaving')
    const present = sound.filter((node) => counted.some(({ uid }) => uid === node.uid))
    const areConnected = present.every((a) => present.every((b) => faultOf(a, b) === undefined))
    const staying = present.filter(({ state }) => state.self.status === 'up')
    this.hasMajority = areConnected && 2 * present.length > counted.length
    this.healthy = new Map(staying.map((node) => [node, this.healthy.get(node) ?? sim.nowMs]))
  }

  private isFailing(node: SimNode, running: readonly SimNode[]): boolean {
    const { faultOf, diskFaultOf } = this.processes
    const cutOff = running.filter((other) => (faultOf(node, other) ?? faultOf(other, node)) !== undefined)
    return node.frozen || diskFaultOf(node) !== undefined || 2 * cutOff.length >= running.length
  }
}
