/** Finds members by uid. An optimisation for lookups that are made per message. */
import type { Uid } from '../../base/address.js'

/** Building an index costs about as much as this many scans, and most lists are replaced before that. */
const SCANS_MAX = 16

/** For each list: its index, or how often it has been scanned. */
const indexes = new WeakMap<object, ReadonlyMap<Uid, unknown> | number>()

/** `members` must be immutable, like the list of a cluster state. */
export function memberByUid<M extends { readonly uid: Uid }>(members: readonly M[], uid: Uid): M | undefined {
  const known = indexes.get(members) ?? 0
  if (typeof known !== 'number') return known.get(uid) as M | undefined
  indexes.set(members, known < SCANS_MAX ? known + 1 : new Map(members.map((one) => [one.uid, one])))
  return members.find((member) => member.uid === uid)
}
