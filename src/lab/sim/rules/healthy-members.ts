/**
 * Crashes and pauses of a minority never down another member, however they are timed. Neither does a short
 * pause down its own node. It applies to plans with no other faults, with the default down-all deadline, and
 * with a strategy listed in `NEEDS_FIRST_NODE`. Node 1 must be spared if the strategy needs it.
 */
import { countedOf, type Fault, type Plan } from '../plan/plan.js'
import { NEEDS_FIRST_NODE } from '../plan/staggered.js'
import { type Rule, type Step, Violation } from './rule.js'

export class HealthyMembersStay implements Rule {
  readonly name = 'healthyMembersStay'
  private readonly healthy: ReadonlySet<string>

  constructor(plan: Plan) {
    const all = sparesQuorum(plan) ? Array.from({ length: plan.nodes }, (_, i) => i + 1) : []
    this.healthy = new Set(all.filter((node) => isHealthy(node, plan)).map((node) => `n${node}`))
  }

  step({ node, events }: Step): void {
    for (const event of events) {
      const isDowned =
        event.type === 'memberDowned' || (event.type === 'memberRemoved' && event.cause === 'downed')
      if (isDowned && this.healthy.has(event.member.nodeId))
        throw new Violation(
          this.name,
          `${node.nodeId} sees ${event.member.nodeId} downed (${event.reason}), although it is healthy and a quorum stayed connected`,
        )
    }
  }
}

function sparesQuorum({ nodes, settings, faults }: Plan): boolean {
  const needsFirst = NEEDS_FIRST_NODE[settings.strategy]
  if (settings.explicitDownAll || settings.explicitDownAllHosts !== 0 || needsFirst === undefined)
    return false
  if (!faults.every(({ kind }) => kind === 'crash' || kind === 'pause')) return false
  const victims = new Set(faults.flatMap((fault) => fault.nodes))
  const counted = countedOf(
    settings,
    Array.from({ length: nodes }, (_, i) => ({ host: i + 1, nodeId: `n${i + 1}` })),
  )
  return (
    counted.filter(({ host }) => victims.has(host)).length * 2 < counted.length &&
    !(needsFirst && victims.has(1))
  )
}

function isHealthy(node: number, { settings, faults }: Plan): boolean {
  const lostMs = ({ kind, forMs }: Fault) => (kind === 'pause' ? forMs : Number.POSITIVE_INFINITY)
  const own = faults.filter(({ nodes }) => nodes.includes(node))
  return own.reduce((sum, fault) => sum + lostMs(fault), 0) < settings.stableAfterMs / 2
}
