/**
 * Decides why a unit or lock may have two owners at once. Each exemption is an exception of G2 in
 * docs/guarantees.md. Rule numbers refer to docs/internals/rules.md.
 */
import type { AuthorityRecord, HistoryReason } from '../../../services/authority/protocol/record.js'
import type { SimProcesses } from '../services/processes.js'

/** These names are keys in the JSON output. */
export type OwnerExemption = 'override' | 'noDataDir' | 'lostDataDir' | 'unstoredHistory'

export interface Owner {
  readonly history: string | undefined
}

export class OwnerExemptions {
  /** In the order of their start. */
  private readonly histories = new Map<string, HistoryReason>()

  constructor(private readonly processes: SimProcesses) {}

  committed({ history }: AuthorityRecord): void {
    this.histories.set(history.id, history.reason)
  }

  /** `authority/new-histories.ts` checks that the reason of each history is true. */
  of(a: Owner, b: Owner): OwnerExemption | undefined {
    const { arbiter, dataDir } = this.processes.plan.settings
    if (arbiter || a.history === b.history) return undefined
    const [, reason] = [...this.histories].findLast(([id]) => id === a.history || id === b.history) ?? []
    if (reason === 'override') return 'override'
    if (dataDir === 'none') return 'noDataDir'
    const isDiskLost = dataDir === 'lost' || this.processes.sim.nodes.some(({ hasLostDisk }) => hasLostDisk)
    return isDiskLost ? 'lostDataDir' : 'unstoredHistory'
  }
}
