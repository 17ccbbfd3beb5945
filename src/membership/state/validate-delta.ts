/**
 * Semantic validation of a received delta. The wire layer has already checked shapes and bounds. These checks
 * ensure that merging the delta cannot break an invariant of the state.
 */
import { NO_UID, sameAddress, type Uid } from '../../base/address.js'
import { hasOnlyRows } from '../model/entry-factories.js'
import { CORE_LIMITS } from '../model/limits.js'
import type { Delta, MemberEntry } from '../model/model.js'
import type { ReadonlyState } from './readonly-state.js'

type IsStamp = (origin: Uid, seq: number) => boolean

export function isValidDelta(state: ReadonlyState, delta: Delta): boolean {
  if (delta.members.length > CORE_LIMITS.membersMax + CORE_LIMITS.tombstonesMax) return false
  // A peer cannot hold a stamp of this node that this node has not issued.
  const own = state.vector.get(state.self) ?? 0
  const isStamp: IsStamp = (origin, seq) =>
    origin !== NO_UID && seq > 0 && seq <= (origin === state.self ? own : CORE_LIMITS.sequenceMax)
  return (
    areRowsValid(delta.rows, isStamp) && (hasOnlyRows(delta) || areOtherEntriesValid(state, delta, isStamp))
  )
}

function areRowsValid(entries: Delta['rows'], isStamp: IsStamp): boolean {
  for (let i = 0; i < entries.length; i++) {
    const { observer, seq, rows } = entries[i]!
    if (!isStamp(observer, seq)) return false
    for (let j = 0; j < rows.length; j++) if (rows[j]!.subject === observer) return false
  }
  return true
}

function areOtherEntriesValid(state: ReadonlyState, delta: Delta, isStamp: IsStamp): boolean {
  return (
    delta.vector.every(([, seq]) => seq <= CORE_LIMITS.sequenceMax) &&
    delta.members.every((entry) => isStamp(entry.origin, entry.seq) && isValidMember(state, entry)) &&
    delta.presences.every((entry) => isStamp(entry.uid, entry.seq)) &&
    delta.metadata.every((entry) => isStamp(entry.uid, entry.seq)) &&
    delta.broadcasts.every((entry) => isStamp(entry.uid, entry.seq))
  )
}

/**
 * An entry has a cause exactly if it is a tombstone, and an incarnation never changes its nodeId or address.
 */
function isValidMember(state: ReadonlyState, entry: MemberEntry): boolean {
  if ((entry.status === 'removed') !== (entry.cause !== 'none')) return false
  const known = state.members.get(entry.uid)
  return (
    known === undefined ||
    known === entry ||
    (known.nodeId === entry.nodeId && sameAddress(known.address, entry.address))
  )
}
