/** Adds zones and data centres to a run: their latencies, their nodes and their rules. */

import { zonesOf } from '../../../membership/model/zones.js'
import type { Plan } from '../plan/plan.js'
import { type Rule, type Step, Violation } from '../rules/rule.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isAwake } from '../truth.js'
import { CentersStandApart, KNOWN_WITHIN_MS } from './center-isolation.js'
import { OtherCenters } from './other-centers.js'

export class Sites {
  readonly rules: readonly Rule[]
  private readonly others: OtherCenters
  private readonly isolationRule: CentersStandApart
  private readonly nodesWithLatency = new Set<SimNode>()

  constructor(
    private readonly sim: Simulation,
    private readonly plan: Plan,
  ) {
    this.others = new OtherCenters(sim, plan)
    this.isolationRule = new CentersStandApart(this.others)
    for (const center of this.others.centers.slice(1)) center.rules.push(this.isolationRule)
    this.rules = [
      new ZonesAreTold(sim),
      ...(plan.settings.otherCenters > 0 ? [this.isolationRule] : []),
      { name: 'links', truthChanged: () => this.reapplyLinkFaults() },
    ]
  }

  start(): void {
    this.others.start()
    this.reapplyLinkFaults()
  }

  /** Waits until all centres know each other's members. Called once the plan's nodes have converged. */
  async settle(): Promise<void> {
    if (await this.sim.runner.runUntil(() => this.isolationRule.mistake() === undefined, KNOWN_WITHIN_MS))
      return
    throw new Violation(
      this.isolationRule.name,
      `${KNOWN_WITHIN_MS} ms after convergence, ${this.isolationRule.mistake()}`,
      'liveness',
    )
  }

  /** Also adds `distanceMs` of latency between each new node and the nodes of other zones and centres. */
  private reapplyLinkFaults(): void {
    const { latencyMinMs, latencyMaxMs, distanceMs } = this.plan.settings
    const far = { minMs: latencyMinMs + distanceMs, maxMs: latencyMaxMs + distanceMs }
    for (const node of this.others.centers.flatMap(({ nodes }) => nodes)) {
      if (this.nodesWithLatency.has(node)) continue
      const { zone, dataCenter } = node.machine.self()
      for (const other of this.nodesWithLatency) {
        const there = other.machine.self()
        if (there.zone !== zone || there.dataCenter !== dataCenter) this.sim.latency(node, other, far)
      }
      this.nodesWithLatency.add(node)
    }
    this.others.reapplyLinkFaults()
  }
}

/** A node batches zone events for 2.5 s, on a clock that may be slow. */
const PUBLISHED_WITHIN_MS = 3000

/**
 * Checks zone events against the node's member list. Each loss and each recovery of a zone is published once,
 * promptly, and only while it is true.
 */
class ZonesAreTold implements Rule {
  readonly name = 'zonesAreTold'
  private readonly lost = new Map<SimNode, Set<string>>()
  /** The zones for which each node has yet to publish an event, and since when. */
  private readonly pending = new Map<SimNode, ReadonlyMap<string, number>>()

  constructor(private readonly sim: Simulation) {}

  step({ node, events, before, after }: Step): void {
    const lost = this.lost.get(node) ?? new Set()
    this.lost.set(node, lost)
    for (const event of events) {
      if (event.type !== 'zoneUnreachable' && event.type !== 'zoneReachable') continue
      const isLoss = event.type === 'zoneUnreachable'
      for (const name of event.zones) {
        const isUnreachable =
          zonesOf(after.members).find((zone) => zone.name === name)?.reachability === 'unreachable'
        if (lost.has(name) === isLoss || isUnreachable !== isLoss)
          throw new Violation(
            this.name,
            `${node.nodeId} published a duplicate or false ${event.type} for ${name}`,
          )
        if (isLoss) lost.add(name)
        else lost.delete(name)
      }
    }
    if (after !== before || events.length > 0) this.updatePending(node, lost)
  }

  tick(): void {
    const { nowMs } = this.sim
    for (const [node, pending] of this.pending) {
      if (!isAwake(node)) this.pending.delete(node)
      else
        for (const [name, sinceMs] of pending)
          if (nowMs > sinceMs + PUBLISHED_WITHIN_MS)
            throw new Violation(
              this.name,
              `${node.nodeId} has not published the change of zone ${name} for ${Math.round(nowMs - sinceMs)} ms`,
            )
    }
  }

  private updatePending(node: SimNode, lost: ReadonlySet<string>): void {
    const unpublished = zonesOf(node.state.members).filter(({ name, reachability, members }) =>
      lost.has(name)
        ? members.some((member) => member.status === 'up' && member.reachability !== 'unreachable')
        : reachability === 'unreachable',
    )
    const before = this.pending.get(node)
    this.pending.set(
      node,
      new Map(unpublished.map(({ name }) => [name, before?.get(name) ?? this.sim.nowMs])),
    )
  }
}
