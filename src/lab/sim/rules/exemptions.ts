/**
 * Exemptions: the situations in which membership alone does not promise a single cluster. The time that a run
 * relies on each is reported. The checks of G1 to G3 (docs/guarantees.md) in `authority/` do not use them.
 * `one-cluster.ts` records the facts here. A cluster is identified by its founder, the node that formed it.
 */
import type { Uid } from '../../../base/address.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode } from '../sim-node.js'

/** These names are keys in the JSON output. */
export type Exemption =
  /** `unsafeAutoDown`: both sides of a partition survive. */
  | 'unsafeAutoDown'
  /** An operator downed a running node, which continues until it learns of that. */
  | 'order'
  /** A node founded a cluster while another one existed. Founding is best effort. */
  | 'secondCluster'
  /** Neither cluster knows an address of the other, because its seeds have moved or gone. */
  | 'noAddress'

export class Exemptions {
  /** How long the run has relied on each exemption. */
  readonly usedMs = new Map<Exemption, number>()
  /** Members that an operator has downed. */
  readonly downedByOperator = new Set<Uid>()
  /** Members that were removed while they still considered themselves up. */
  readonly removedWhileUp = new Set<Uid>()
  /** For each founder, the founders of the clusters that its earlier incarnations were in. */
  readonly earlierFounders = new Map<SimNode, readonly SimNode[]>()
  /** Nodes that founded a cluster while another existed. */
  readonly founderExemptions = new Map<SimNode, Exemption>()

  constructor(private readonly settings: Pick<PlanSettings, 'strategy'>) {}

  /** The exemption, if any, that allows these two to be in separate clusters. */
  of(a: Member, b: Member): Exemption | undefined {
    if (this.outlivesDownCommand(a.node) || this.outlivesDownCommand(b.node)) return 'order'
    if (this.settings.strategy === 'unsafeAutoDown') return 'unsafeAutoDown'
    if (a.founder === b.founder) return undefined
    return this.ofFounder(a.founder, b.founder) ?? this.ofFounder(b.founder, a.founder)
  }

  /** A `down` command exempts nothing if the node was dead, or terminated before its removal. */
  private outlivesDownCommand({ uid, ended }: SimNode): boolean {
    return this.downedByOperator.has(uid) && (ended === undefined || this.removedWhileUp.has(uid))
  }

  /** A cluster's exemption does not extend to a cluster that one of its members founds later. */
  private ofFounder(founder: SimNode, other: SimNode): Exemption | undefined {
    return this.earlierFounders.get(other)?.includes(founder)
      ? undefined
      : this.founderExemptions.get(founder)
  }

  use(exemption: Exemption, forMs: number): void {
    this.usedMs.set(exemption, (this.usedMs.get(exemption) ?? 0) + forMs)
  }
}

/** A node, and the founder of the cluster that it joined. */
export interface Member {
  readonly node: SimNode
  readonly founder: SimNode
}
