/**
 * Entries and deltas, each made in one shape. An object that begins with a spread and gains a field gets a hidden class of
 * its own from V8, and all code that reads a thousand of those is slow.
 */
import type { Uid } from './address.js'
import type { Delta, MemberEntry } from './model.js'

export function stamped(entry: Omit<MemberEntry, 'origin' | 'seq'>, origin: Uid, seq: number): MemberEntry {
  const { uid, nodeId, address, roles, appVersion, site, status, upNumber, cause, downReason } = entry
  if (site !== undefined)
    return { uid, nodeId, address, roles, appVersion, status, upNumber, cause, downReason, origin, seq, site }
  return { uid, nodeId, address, roles, appVersion, status, upNumber, cause, downReason, origin, seq }
}

/** The entries of a delta, with these words on who is settled and on the cluster as a whole. */
export function deltaOf(
  { members, rows, presences, metadata, broadcasts, vector }: Delta,
  { settled, settledTo }: Pick<Delta, 'settled' | 'settledTo'>,
  { lineage, yieldsTo, yieldsBy }: Pick<Delta, 'lineage' | 'yieldsTo' | 'yieldsBy'>,
): Delta {
  const delta: { -readonly [Key in keyof Delta]: Delta[Key] } = {
    members,
    rows,
    presences,
    metadata,
    broadcasts,
    vector,
  }
  if (settled !== undefined && settled.length > 0) delta.settled = settled
  if (settledTo !== undefined) delta.settledTo = settledTo
  if (lineage !== undefined) delta.lineage = lineage
  if (yieldsTo !== undefined) delta.yieldsTo = yieldsTo
  if (yieldsBy !== undefined) delta.yieldsBy = yieldsBy
  return delta
}

/** As nearly all that is said while deaths become known. Code for the other lists is then neither run nor compiled. */
export function hasOnlyRows({ members, presences, metadata, broadcasts, vector, settled }: Delta): boolean {
  const others = members.length + presences.length + metadata.length + broadcasts.length + vector.length
  return others === 0 && settled === undefined
}
