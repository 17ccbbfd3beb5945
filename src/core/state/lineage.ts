/**
 * Which cluster of its name this is. Two that meet compare their lineages, and both find the same one that gives way: the one that was
 * smaller at its largest. By their present size both could: each may have heard of the other before it lost a member. A peak only rises, and
 * cannot once its cluster gives way, so of two that know each other's present numbers exactly one does.
 */
import type { Uid } from '../model/address.js'
import type { Lineage } from '../model/model.js'

/** Two words on one cluster: the newer generation as a whole, else the higher peak. */
export function mergeLineages(a: Lineage | undefined, b: Lineage | undefined): Lineage | undefined {
  if (a === undefined || b === undefined) return a ?? b
  if (a.generation !== b.generation) return a.generation > b.generation ? a : b
  if (a.founder !== b.founder) return a.founder < b.founder ? a : b
  return a.peak >= b.peak ? a : b
}

/** Of a cluster that goes on without members that may go on, too: by an order, or by a strategy that promises nothing. */
export function begunAnew(before: Lineage | undefined, founder: Uid, peak: number): Lineage {
  return { generation: (before?.generation ?? 0) + 1, founder, peak }
}

export function isSameCluster(a: Lineage | undefined, b: Lineage | undefined): boolean {
  return a?.generation === b?.generation && a?.founder === b?.founder
}

/** Of two lineages that had a member in common: whether the second has come of the first, and not beside it. False where that cannot be told. */
export function precedes(a: Lineage, b: Lineage | undefined): boolean {
  return b !== undefined && a.generation < b.generation && (a.generation === 0 || a.founder === b.founder)
}

/** Whether the first of two clusters gives way to the second. */
export function givesWay(own: Lineage, other: Lineage): boolean {
  if (own.peak !== other.peak) return own.peak < other.peak
  return own.founder === other.founder ? own.generation < other.generation : own.founder > other.founder
}
