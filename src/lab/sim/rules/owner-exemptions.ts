/**
 * Decides why a unit or lock may have two owners at once. Each exemption belongs to one row of the table of
 * configurations in docs/guarantees.md, and applies to no other. Rule numbers refer to docs/internals/rules.md.
 */
import { sameAddress } from '../../../core/model/address.js'
import type { AuthorityRecord, HistoryReason } from '../../../services/authority/protocol/record.js'
import type { SimProcesses } from '../services/processes.js'
import type { SimNode } from '../sim-node.js'
import { usesLeases } from './authority/quorum.js'
import type { Exemption } from './exemptions.js'
import type { OneCluster } from './one-cluster.js'

/** These names are keys in the JSON output. `Exemption` applies without leases, and the others with them. */
export type OwnerExemption =
  | Exemption
  | 'override'
  | 'foundAlone'
  | 'noDataDir'
  | 'lostDataDir'
  | 'unstoredHistory'

export interface Owner {
  readonly node: SimNode
  readonly history: string | undefined
}

/** F6: a dial may still wait for its timeout this long after a fault. */
const DIAL_MS_MAX = 10_000
/** F6: above this latency, a cluster may reach a restarted seed too late. */
const LATENCY_MS_MAX = 20

export class OwnerExemptions {
  /** In the order of their start. */
  private readonly histories = new Map<string, HistoryReason>()
  private isDisturbed = false
  private lastDisturbedMs = Number.NEGATIVE_INFINITY

  constructor(
    private readonly processes: SimProcesses,
    private readonly clusters: OneCluster,
  ) {}

  committed({ history }: AuthorityRecord): void {
    this.histories.set(history.id, history.reason)
  }

  truthChanged(): void {
    const { sim, faultOf } = this.processes
    const { running } = sim
    if (this.isDisturbed) this.lastDisturbedMs = sim.nowMs
    this.isDisturbed = running.some((a) => a.frozen || running.some((b) => faultOf(a, b) !== undefined))
  }

  of(a: Owner, b: Owner): OwnerExemption | undefined {
    return usesLeases(this.processes.plan) ? this.ofHistories(a, b) : this.ofClusters(a.node, b.node)
  }

  /** `authority/new-histories.ts` checks that the reason of each history is true. */
  private ofHistories(a: Owner, b: Owner): OwnerExemption | undefined {
    const { arbiter, dataDir } = this.processes.plan.settings
    if (arbiter || a.history === b.history) return undefined
    const [, reason] = [...this.histories].findLast(([id]) => id === a.history || id === b.history) ?? []
    if (reason === 'override') return 'override'
    if (reason === 'timeout') return 'foundAlone'
    if (dataDir === 'none') return 'noDataDir'
    const isDiskLost = dataDir === 'lost' || this.processes.sim.nodes.some(({ hasLostDisk }) => hasLostDisk)
    return isDiskLost ? 'lostDataDir' : 'unstoredHistory'
  }

  /** A second cluster is always legal, but it may run units only if the first could not reach it. */
  private ofClusters(a: SimNode, b: SimNode): Exemption | undefined {
    const exemption = this.clusters.exemptionOfOwners(a, b)
    return exemption === 'secondCluster' && this.wasAlwaysReachable(a, b) ? undefined : exemption
  }

  /** F6: a seed formed the later cluster, and no partition, pause or slow network has hidden it since its start. */
  private wasAlwaysReachable(...owners: readonly SimNode[]): boolean {
    const { sim, fleet, plan } = this.processes
    const founders = owners.map((node) => this.clusters.founderOf(node))
    const founder = sim.nodes.findLast((node) => founders.includes(node)) as SimNode
    return (
      sim.seeds.some((seed) => sameAddress(seed, founder.address)) &&
      plan.settings.latencyMaxMs + plan.settings.distanceMs <= LATENCY_MS_MAX &&
      !this.isDisturbed &&
      this.lastDisturbedMs + DIAL_MS_MAX < (fleet.startOf(founder)?.startedMs ?? 0)
    )
  }
}
