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
  private readonly apart: CentersStandApart
  private readonly placed = new Set<SimNode>()

  constructor(
    private readonly sim: Simulation,
    private readonly plan: Plan,
  ) {
    this.others = new OtherCenters(sim, plan)
    this.apart = new CentersStandApart(this.others)
    for (const center of this.others.centers.slice(1)) center.rules.push(this.apart)
    this.rules = [
      new ZonesAreTold(sim),
      ...(plan.settings.otherCenters > 0 ? [this.apart] : []),
      { name: 'links', truthChanged: () => this.reapplyLinkFaults() },
    ]
  }

  start(): void {
    this.others.start()
    this.reapplyLinkFaults()
  }

  /** Waits until all centres know each other's members. Called once the plan's nodes have converged. */
  async settle(): Promise<void> {
    if (await this.sim.runner.runUntil(() => this.apart.mistake() === undefined, KNOWN_WITHIN_MS)) return
    throw new Violation(
      this.apart.name,
      `${KNOWN_WITHIN_MS} ms after convergence, ${this.apart.mistake()}`,
      'liveness',
    )
  }

  private reapplyLinkFaults(): void {
    const { latencyMinMs, latencyMaxMs, distanceMs } = this.plan.settings
    const far = { minMs: latencyMinMs + distanceMs, maxMs: latencyMaxMs + distanceMs }
    for (const node of this.others.centers.flatMap(({ nodes }) => nodes)) {
      if (this.placed.has(node)) continue
      const { zone, dataCenter } = node.machine.self()
      for (const other of this.placed) {
        const there = other.machine.self()
        if (there.zone !== zone || there.dataCenter !== dataCenter) this.sim.latency(node, other, far)
      }
      this.placed.add(node)
    }
    this.others.reapplyLinkFaults()
  }
}
