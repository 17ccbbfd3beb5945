/**
 * A lineage distinguishes clusters of the same name and ranks them for a merge. When two clusters meet, the
 * one with the smaller peak size yields.
 *
 * Current sizes would be unsafe: each cluster could hold a stale size of the other, and both would yield. A
 * peak only rises, and stops rising once its cluster yields, so only one of the two does. `shouldYield`
 * breaks ties.
 */
import type { Uid } from '../../base/address.js'
import type { Lineage } from '../model/model.js'

/**
 * Merges two versions of one cluster's lineage: the higher generation wins, then the lower founder, then the
 * higher peak.
 */
export function mergeLineages(a: Lineage | undefined, b: Lineage | undefined): Lineage | undefined {
  if (a === undefined || b === undefined) return a ?? b
  if (a.generation !== b.generation) return a.generation > b.generation ? a : b
  if (a.founder !== b.founder) return a.founder < b.founder ? a : b
  return a.peak >= b.peak ? a : b
}

/**
 * Returns the lineage of a cluster that continues without members that may also continue. That happens on an
 * operator's command, or under a strategy without a quorum rule.
 */
export function nextGeneration(before: Lineage | undefined, founder: Uid, peak: number): Lineage {
  return { generation: (before?.generation ?? 0) + 1, founder, peak }
}

export function isSameCluster(a: Lineage | undefined, b: Lineage | undefined): boolean {
  return a?.generation === b?.generation && a?.founder === b?.founder
}

/** Given two lineages that shared a member, whether `b` descends from `a`. False if unknown. */
export function precedes(a: Lineage, b: Lineage | undefined): boolean {
  return b !== undefined && a.generation < b.generation && (a.generation === 0 || a.founder === b.founder)
}

/**
 * Whether the cluster with lineage `own` yields to the one with lineage `other`. With equal peaks, the later
 * founder yields, and with the same founder the lower generation.
 */
export function shouldYield(own: Lineage, other: Lineage): boolean {
  if (own.peak !== other.peak) return own.peak < other.peak
  return own.founder === other.founder ? own.generation < other.generation : own.founder > other.founder
}
