/**
 * While a quorum stays connected, each removal, leave and promotion completes within a fixed time, however they
 * overlap, and no healthy member is downed. The rule applies to plans with quorum steps whose hosts only join,
 * leave, crash, or are cut off one by one. No host returns before the faults end.
 */
import type { Uid } from '../../../base/address.js'
import { countedOf, type Fault, type Plan } from '../plan/plan.js'
import type { SimNode, Simulation } from '../simulation.js'
import { isQuorumAmong } from './leadership.js'
import { type Rule, Violation } from './rule.js'
import { DETECTED_WITHIN_MS } from './verdicts.js'

export class StepsKeepPace implements Rule {
  readonly name = 'stepsKeepPace'
  private applies: boolean
  /** When each departing host goes, by nodeId. */
  private readonly goesAtMs = new Map<string, number>()
  /** When each member was first listed as a joiner. */
  private readonly joinedMs = new Map<Uid, number>()

  constructor(
    private readonly sim: Simulation,
    private readonly plan: Plan,
  ) {
    const { settings, faults } = plan
    const restarts = settings.restartAfterMs > 0 || settings.rejoin
    // A static quorum limits the number of voters, so a joiner may rightly wait longer.
    const isPlain =
      settings.explicitDownAllHosts === 0 && settings.strategy !== 'staticQuorum' && settings.shards === 0
    this.applies = isPlain && !restarts && faults.every(isChurn)
    for (const { kind, nodes, atMs } of faults.toSorted((a, b) => b.atMs - a.atMs))
      if (kind !== 'join') for (const number of nodes) this.goesAtMs.set(`n${number}`, atMs)
  }

  tick(): void {
    const { sim } = this
    if (!this.applies || sim.nowMs >= this.plan.faultsMs) return
    const healthy = sim.nodes.filter(({ nodeId }) => this.goneForMs(nodeId) < 0)
    const members = healthy.filter(({ state }) => state.formed && state.self.upNumber > 0)
    this.applies = members.every((node) => node.machine.stepRules === 'quorum' && this.hasQuorum(node))
    if (this.applies) for (const node of members) this.check(node)
  }

  private hasQuorum({ state }: SimNode): boolean {
    const voters = state.members.filter(({ upNumber }) => upNumber > 0)
    return isQuorumAmong(
      this.sim.downing,
      countedOf(this.plan.settings, voters),
      ({ nodeId }) => this.goneForMs(nodeId) < 0,
    )
  }

  private check(node: SimNode): void {
    const { nowMs } = this.sim
    const limitMs = DETECTED_WITHIN_MS + this.plan.settings.stableAfterMs
    if (node.ended !== undefined)
      this.fail(`${node.nodeId} has ended (${node.ended}), although it is healthy`)
    for (const { uid, nodeId, status, upNumber } of node.state.members) {
      const goneForMs = this.goneForMs(nodeId)
      if (goneForMs > limitMs)
        this.fail(
          `${node.nodeId} still lists ${nodeId} as ${status}, ${Math.round(goneForMs)} ms after it went`,
        )
      if (goneForMs >= 0 || upNumber > 0) continue
      if (!this.joinedMs.has(uid)) this.joinedMs.set(uid, nowMs)
      const waitsMs = nowMs - (this.joinedMs.get(uid) as number)
      if (waitsMs > limitMs)
        this.fail(
          `${node.nodeId} still lists ${nodeId} as ${status}, ${Math.round(waitsMs)} ms after it joined`,
        )
    }
  }

  /** Negative while the host is healthy. */
  private goneForMs(nodeId: string): number {
    return this.sim.nowMs - (this.goesAtMs.get(nodeId) ?? Number.POSITIVE_INFINITY)
  }

  private fail(what: string): never {
    throw new Violation(this.name, `${what}; a quorum has stayed connected`, 'liveness')
  }
}

function isChurn({ kind, forMs, on, nodes, others }: Fault): boolean {
  const isOneCutOff = kind === 'cut' && nodes.length === 1 && others.length === 0
  return (
    forMs === 0 &&
    on === undefined &&
    (isOneCutOff || kind === 'join' || kind === 'leave' || kind === 'crash')
  )
}
