/**
 * Why there may be two clusters for a while: only what a user chose. An excuse is for two clusters that a cut keeps apart, and ends soon after
 * they can hear each other. How long runs lean on it is counted.
 */
import type { Uid } from '../../../core/model/address.js'
import type { PlanSettings } from '../plan/plan.js'
import type { SimNode } from '../sim-node.js'

/** What a user chose, each as it stands in the docs. */
export type Excuse =
  /** `unsafeAutoDown`: both sides of any cut go on. */
  | 'unsafeAutoDown'
  /** An operator downed a node that ran, and that node goes on where it does not hear of it. */
  | 'order'
  /** A node founded a cluster while another one existed. Founding is best effort. */
  | 'secondCluster'
  /** All seeds of a cluster were moved or taken away, and neither it nor the other one was given an address of a member. */
  | 'noAddress'

export class Excuses {
  /** How long runs have leaned on each. */
  readonly usedMs = new Map<Excuse, number>()
  /** Named by an operator. */
  private readonly ordered = new Set<Uid>()
  /** Removed while they ran, and took themselves for members. */
  private readonly unaware = new Set<Uid>()
  /** For each founder, those of the clusters that its host had been in. */
  private readonly pasts = new Map<SimNode, readonly SimNode[]>()
  /** Founders of clusters beside others. */
  private readonly founded = new Map<SimNode, Excuse>()

  constructor(private readonly settings: Pick<PlanSettings, 'strategy'>) {}

  noteOrder(uid: Uid): void {
    this.ordered.add(uid)
  }

  noteUnaware(uid: Uid): void {
    this.unaware.add(uid)
  }

  notePast(founder: SimNode, earlier: readonly SimNode[]): void {
    this.pasts.set(founder, earlier)
  }

  noteFounder(node: SimNode, excuse: Excuse): void {
    this.founded.set(node, excuse)
  }

  /** Why one of these is in a cluster of its own beside the other. */
  of(a: Member, b: Member): Excuse | undefined {
    if (this.outlivesOrder(a.node) || this.outlivesOrder(b.node)) return 'order'
    if (this.settings.strategy === 'unsafeAutoDown') return 'unsafeAutoDown'
    if (a.founder === b.founder) return undefined
    return this.ofFounder(a.founder, b.founder) ?? this.ofFounder(b.founder, a.founder)
  }

  /** An order excuses nothing where the node was dead, or has ended in time. */
  private outlivesOrder({ uid, ended }: SimNode): boolean {
    return this.ordered.has(uid) && (ended === undefined || this.unaware.has(uid))
  }

  /** Whoever has been in that cluster, and founds another one, needs an excuse of its own. */
  private ofFounder(founder: SimNode, other: SimNode): Excuse | undefined {
    return this.pasts.get(other)?.includes(founder) ? undefined : this.founded.get(founder)
  }

  use(excuse: Excuse, forMs: number): void {
    this.usedMs.set(excuse, (this.usedMs.get(excuse) ?? 0) + forMs)
  }
}

/** A node, and who founded the cluster that it came into. */
export interface Member {
  readonly node: SimNode
  readonly founder: SimNode
}
