/**
 * Runs additional data centres on the plan's network and clock, with their own crashes, leaves and
 * partitions. The rules for the plan's nodes do not know of these faults, so any effect on those nodes is a
 * violation.
 */
import { createRandom, pick, type Random, randomInteger } from '../../../base/time/random.js'
import type { Plan } from '../plan/plan.js'
import { type SimNode, Simulation } from '../simulation.js'
import { centerHost, siteSettings } from './layout.js'

/** A separate random stream, so that the rest of the run stays the same. */
const SALT = 0xdc
const NODES = 3
const FORMATION_MS = 15_000
/** Long enough for a centre to recover before it loses the next node. */
const RESTART_GAP_MS = [20_000, 30_000] as const
const RESTART_DELAY_MS = 2000
/** The range for the length of a partition, and for the gap between two. */
const CUT_MS = [2000, 70_000] as const

export class OtherCenters {
  /** The plan's own centre comes first. */
  readonly centers: readonly Simulation[]
  /** Nodes that a fault has terminated. */
  readonly affected = new Set<SimNode>()
  private readonly random: Random
  /** For each pair of centres: whether they are partitioned, and since when. */
  private readonly links = new Map<string, { readonly isCut: boolean; readonly sinceMs: number }>()

  constructor(
    private readonly home: Simulation,
    private readonly plan: Plan,
  ) {
    const { seed, settings } = plan
    this.random = createRandom(seed ^ SALT)
    const others = Array.from({ length: settings.otherCenters }, (_, i) => {
      const settingsOf = (nodeId: string) => siteSettings(settings, i + 1, nodeId)
      const centerSeed = randomInteger(this.random, 0, 2 ** 30)
      return new Simulation({
        seed: centerSeed,
        engine: home.engine,
        beside: home,
        host: centerHost(i + 1),
        settingsOf,
      })
    })
    this.centers = [home, ...others]
  }

  start(): void {
    const { clock } = this.home
    for (const center of this.centers.slice(1)) {
      for (let i = 0; i < NODES; i++) center.start()
      const gapMs = () => randomInteger(this.random, ...RESTART_GAP_MS)
      for (let atMs = gapMs(); atMs < this.plan.faultsMs; atMs += gapMs())
        clock.schedule(atMs, () => this.restartRandomNode(center))
    }
    for (let a = 0; a < this.centers.length; a++)
      for (let b = a + 1; b < this.centers.length; b++) this.schedulePartitions(a, b)
  }

  between(a: number, b: number): { readonly isCut: boolean; readonly sinceMs: number } {
    return this.links.get(keyOf(a, b)) ?? { isCut: false, sinceMs: 0 }
  }

  /** Reapplies the partitions between centres, which the injector clears whenever it updates its faults. */
  reapplyLinkFaults(): void {
    this.eachLink((one, other, a, b) => {
      if (this.between(a, b).isCut) this.home.cut(one, other)
    })
  }

  private schedulePartitions(a: number, b: number): void {
    const { faultsMs } = this.plan
    const lengthMs = () => randomInteger(this.random, ...CUT_MS)
    for (let atMs = FORMATION_MS + lengthMs(); atMs < faultsMs; atMs += lengthMs()) {
      this.home.clock.schedule(atMs, () => this.setCut(a, b, true))
      atMs = Math.min(faultsMs, atMs + lengthMs())
      this.home.clock.schedule(atMs, () => this.setCut(a, b, false))
    }
  }

  private setCut(a: number, b: number, isCut: boolean): void {
    this.links.set(keyOf(a, b), { isCut, sinceMs: this.home.nowMs })
    this.eachLink((one, other, from, to) => {
      if (from === a && to === b && !isCut) this.home.heal(one, other)
    })
    this.reapplyLinkFaults()
  }

  private eachLink(visit: (one: SimNode, other: SimNode, a: number, b: number) => void): void {
    for (const [a, here] of this.centers.entries())
      for (const [b, there] of this.centers.entries())
        if (a < b) for (const one of here.nodes) for (const other of there.nodes) visit(one, other, a, b)
  }

  private restartRandomNode(center: Simulation): void {
    const node = pick(this.random, center.running)
    this.affected.add(node)
    if (this.random() < 0.5) center.crash(node)
    else center.command(node, { type: 'leave', uid: node.uid })
    center.clock.schedule(RESTART_DELAY_MS, () => center.start({ nodeId: node.nodeId, ...node.address }))
  }
}

function keyOf(a: number, b: number): string {
  return `${Math.min(a, b)} ${Math.max(a, b)}`
}
