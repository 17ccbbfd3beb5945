/**
 * Recognises the effects of a merge of two histories (A8 in docs/internals/rules.md), which G4 excepts.
 * `isolation.ts` uses it. Other rules check that the second history had a reason to start.
 */
import type { Uid } from '../../../../base/address.js'
import { type AuthorityRecord, holdersOf } from '../../../../services/authority/protocol/record.js'
import type { SimProcess } from '../../services/process.js'
import type { SimProcesses } from '../../services/processes.js'
import type { SimNode } from '../../sim-node.js'
import { isQuorumOfHeldRecords } from './progress.js'

export class HistoryMerges {
  /** The latest committed term of each history. */
  private readonly terms = new Map<string, number>()
  /** The term in which each holder's fencing tokens began. */
  private readonly sinceTerms = new Map<Uid, number>()
  private readonly supersededAtMs = new Map<Uid, number>()

  constructor(private readonly processes: SimProcesses) {}

  committed(record: AuthorityRecord): void {
    this.terms.set(record.history.id, record.term)
    const otherTerms = [...this.terms].flatMap(([id, term]) => (id === record.history.id ? [] : term))
    for (const { uid, since } of holdersOf(record)) {
      const before = this.sinceTerms.get(uid) ?? since
      if (otherTerms.some((term) => before <= term && term < since))
        this.supersededAtMs.set(uid, this.processes.sim.nowMs)
      this.sinceTerms.set(uid, since)
    }
  }

  /** Whether a record has moved this holder above the fencing tokens of another history, at or after this time. */
  hasSuperseded({ uid }: SimNode, sinceMs: number): boolean {
    return (this.supersededAtMs.get(uid) ?? Number.NEGATIVE_INFINITY) >= sinceMs
  }

  /** Whether these members hold several histories, and are no quorum of one of them. Work waits if that one wins. */
  mayLackQuorum(members: readonly SimProcess[]): boolean {
    const histories = new Set(members.flatMap(({ authority }) => authority.history ?? []))
    return histories.size > 1 && !isQuorumOfHeldRecords(this.processes, members)
  }
}
