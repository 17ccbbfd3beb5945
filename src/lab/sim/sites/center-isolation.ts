/**
 * Checks that data centres are isolated. No node lists a member of another centre as its own, or terminates
 * because of a fault there. Allowing for delays, a partitioned centre is reported as unreachable, and a
 * connected one is not, unless it is the plan's own. At the end, each node knows the members of every centre.
 */
import type { Member } from '../../../membership/model/model.js'
import { type Rule, type Step, Violation } from '../rules/rule.js'
import type { SimNode } from '../simulation.js'
import { isAwake } from '../truth.js'
import { centerName } from './layout.js'
import type { OtherCenters } from './other-centers.js'

/** The detector's timeout after a disturbance, plus a search of 3 s. */
const DETECTED_WITHIN_MS = 16_000

/** A partition may still be reported this long after it has healed. */
const HEALED_WITHIN_MS = 15_000

/** After the plan's nodes have converged, all centres must know each other's members within this time. */
export const KNOWN_WITHIN_MS = 30_000

export class CentersStandApart implements Rule {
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
