/** Adds zones and data centres to a run: their latencies, their nodes and their rules. */
import type { Plan } from '../plan/plan.js'
import { type Rule, Violation } from '../rules/rule.js'
import type { SimNode, Simulation } from '../simulation.js'
import { CentersStandApart, KNOWN_WITHIN_MS } from './center-isolation.js'
import { OtherCenters } from './other-centers.js'
import { ZonesAreTold } from './zone-events.js'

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
