/** Adds zones and data centres to a run: their latencies, their nodes and their rules. */

import type { Member } from '../../../membership/model/model.js'
import { zonesOf } from '../../../membership/model/zones.js'
import type { Plan } from '../plan/plan.js'
import { type Rule, type Step, Violation } from '../rules/rule.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isAwake } from '../truth.js'
import { centerName } from './layout.js'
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

/** The detector's timeout after a disturbance, plus a search of 3 s. */
const DETECTED_WITHIN_MS = 16_000

/** A partition may still be reported this long after it has healed. */
const HEALED_WITHIN_MS = 15_000

/** After the plan's nodes have converged, all centres must know each other's members within this time. */
const KNOWN_WITHIN_MS = 30_000

/**
 * Checks that data centres are isolated. No node lists a member of another centre as its own, or terminates
 * because of a fault there. Allowing for delays, a partitioned centre is reported as unreachable, and a
 * connected one is not, unless it is the plan's own. At the end, each node knows the members of every centre.
 */
class CentersStandApart implements Rule {
  readonly name = 'centersStandApart'
  /** When each node last started or resumed. */
  private readonly awakeMs = new Map<SimNode, number>()

  constructor(private readonly world: OtherCenters) {}

  step({ node, events, effects, before, after }: Step): void {
    const { centers, affected } = this.world
    const own = centers.findIndex(({ nodes }) => nodes.includes(node))
    const foreignMember =
      after === before ? undefined : after.members.find((m) => m.dataCenter !== centerName(own))
    if (foreignMember !== undefined)
      this.fail(node, `has ${foreignMember.nodeId} of ${foreignMember.dataCenter} as a member`)
    if (own > 0 && !affected.has(node) && effects.some(({ type }) => type === 'terminate'))
      this.fail(node, 'terminated without a fault')
    for (const event of events) {
      if (event.type !== 'dataCenterUnreachable') continue
      const other = numberOf(event.dataCenter)
      const { isCut, sinceMs } = this.world.between(own, other)
      // The plan's own centre may really have lost all its nodes.
      if (other > 0 && !isCut && (sinceMs === 0 || this.nowMs > sinceMs + HEALED_WITHIN_MS))
        this.fail(node, `reports ${event.dataCenter} as unreachable, although it is connected`)
    }
  }

  tick(): void {
    for (const [own, { nodes }] of this.world.centers.entries())
      for (const node of nodes) {
        if (isAwake(node)) this.checkPartitionsDetected(node, own)
        else this.awakeMs.delete(node)
      }
  }

  /**
   * Describes a wrong view of another centre, if any. If that centre is split, any of its clusters counts.
   */
  mistake(): string | undefined {
    const members = this.world.centers.map(({ running }) =>
      running.filter(({ state }) => state.self.upNumber > 0),
    )
    for (const [own, nodes] of members.entries())
      for (const [other, there] of members.entries())
        for (const node of own === other ? [] : nodes) {
          const seen = node.state.dataCenters?.find(({ name }) => name === centerName(other))
          const reported = seen?.reachability === 'reachable' ? listOf(seen.members) : undefined
          const isRight =
            there.length === 0
              ? reported === undefined
              : there.some(({ state }) => listOf(state.members) === reported)
          if (!isRight)
            return `${nameOf(node)} has ${centerName(other)} as ${reported ?? 'unreachable'}; there: ${listOf(there[0]?.state.members ?? [])}`
        }
    return undefined
  }

  private get nowMs(): number {
    return this.world.centers[0]?.nowMs ?? 0
  }

  private checkPartitionsDetected(node: SimNode, own: number): void {
    const awakeMs = this.awakeMs.get(node) ?? this.nowMs
    this.awakeMs.set(node, awakeMs)
    for (const { name, reachability } of node.state.dataCenters ?? []) {
      const { isCut, sinceMs } = this.world.between(own, numberOf(name))
      if (
        isCut &&
        reachability === 'reachable' &&
        this.nowMs > Math.max(sinceMs, awakeMs) + DETECTED_WITHIN_MS
      )
        this.fail(
          node,
          `calls ${name} reachable, which has been cut off for ${Math.round(this.nowMs - sinceMs)} ms`,
        )
    }
  }

  private fail(node: SimNode, what: string): never {
    throw new Violation(this.name, `${nameOf(node)} ${what}`)
  }
}

function numberOf(center: string): number {
  return Number(center.slice(2))
}

function nameOf({ nodeId, state }: SimNode): string {
  return `${nodeId} of ${state.self.dataCenter}`
}

function listOf(members: readonly Member[]): string {
  const up = members.filter(({ upNumber }) => upNumber > 0)
  return `[${up.map(({ nodeId, uid, status, reachability }) => `${nodeId}/${uid.slice(-4)}:${status}:${reachability}`).join(' ')}]`
}
