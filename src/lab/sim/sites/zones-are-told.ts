/**
 * Events on zones add up to what the node's own members say, which other rules hold against the truth: a zone is told as lost once, only while none of it
 * is reached, and soon after that is so; and the same for its return.
 */
import { zonesOf } from '../../../core/model/zones.js'
import { type Rule, type Step, Violation } from '../rules/rule.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isAwake } from '../truth.js'

/** A node gathers for 2.5 s, by a clock that may be slow. */
const TOLD_WITHIN_MS = 3000

export class ZonesAreTold implements Rule {
  readonly name = 'zonesAreTold'
  private readonly lost = new Map<SimNode, Set<string>>()
  /** Zones of which a node owes a word, and since when. */
  private readonly owed = new Map<SimNode, ReadonlyMap<string, number>>()

  constructor(private readonly sim: Simulation) {}

  step({ node, events, before, after }: Step): void {
    const lost = this.lost.get(node) ?? new Set()
    this.lost.set(node, lost)
    for (const event of events) {
      if (event.type !== 'zoneUnreachable' && event.type !== 'zoneReachable') continue
      const isLoss = event.type === 'zoneUnreachable'
      for (const name of event.zones) {
        const isSo = zonesOf(after.members).find((zone) => zone.name === name)?.reachability === 'unreachable'
        if (lost.has(name) === isLoss || isSo !== isLoss)
          throw new Violation(
            this.name,
            `${node.nodeId} told ${event.type} of ${name}, which is no news, or not so`,
          )
        if (isLoss) lost.add(name)
        else lost.delete(name)
      }
    }
    if (after !== before || events.length > 0) this.reckon(node, lost)
  }

  tick(): void {
    const { nowMs } = this.sim
    for (const [node, owed] of this.owed) {
      if (!isAwake(node)) this.owed.delete(node)
      else
        for (const [name, sinceMs] of owed)
          if (nowMs > sinceMs + TOLD_WITHIN_MS)
            throw new Violation(
              this.name,
              `${node.nodeId} has owed a word on ${name} for ${Math.round(nowMs - sinceMs)} ms`,
            )
    }
  }

  private reckon(node: SimNode, lost: ReadonlySet<string>): void {
    const untold = zonesOf(node.state.members).filter(({ name, reachability, members }) =>
      lost.has(name)
        ? members.some((member) => member.status === 'up' && member.reachability !== 'unreachable')
        : reachability === 'unreachable',
    )
    const before = this.owed.get(node)
    this.owed.set(node, new Map(untold.map(({ name }) => [name, before?.get(name) ?? this.sim.nowMs])))
  }
}
