/**
 * Selects the part of the replicated state that a peer lacks. Gossip pushes select by position in the change
 * log (`deltaSince`), and syncs by version vector (`deltaFor`). A *stamp* is the origin and sequence number
 * of a change. The *floor* is the uid up to which tombstones may be pruned (`replicated-state.ts`).
 */
import { NO_UID, type Uid } from '../../base/address.js'
import { deltaOf } from '../model/entry-factories.js'
import type {
  BroadcastsEntry,
  Delta,
  MemberEntry,
  MetadataEntry,
  PresenceEntry,
  RowsEntry,
} from '../model/model.js'
import { ADMISSION_SEQ, type ReplicatedState, type VectorComponent } from './replicated-state.js'
import type { VectorLookup } from './version-vector.js'

/**
 * Returns the changes at or after `cursor` that did not come from `peer`, or undefined if there are none.
 * The delta does not include the cluster identity.
 */
export function deltaSince(state: ReplicatedState, cursor: number, peer: Uid): Delta | undefined {
  const members: MemberEntry[] = []
  const rows: RowsEntry[] = []
  const presences: PresenceEntry[] = []
  const metadata: MetadataEntry[] = []
  const broadcasts: BroadcastsEntry[] = []
  const vector: VectorComponent[] = []
  const committed: Uid[] = []
  let isEmpty = true
  state.log.since(cursor, peer, (kind, slot) => {
    isEmpty = false
    const uid = state.slots.uidIndex.uids[slot] as Uid
    if (kind === 'member') members.push(state.members.at(slot) as MemberEntry)
    else if (kind === 'presence') presences.push(state.presences.at(slot) as PresenceEntry)
    else if (kind === 'vector') vector.push([uid, state.vector.at(slot)])
    else if (kind === 'rows') rows.push(state.rows.get(uid) as RowsEntry)
    else if (kind === 'metadata') metadata.push(state.metadata.get(uid) as MetadataEntry)
    else if (kind === 'settled') committed.push(uid)
    else broadcasts.push(state.broadcasts.get(uid) as BroadcastsEntry)
  })
  if (isEmpty) return undefined
  const entries = { members, rows, presences, metadata, broadcasts, vector }
  return deltaOf(entries, { settled: committed }, {})
}

/** Returns everything that a node with this version vector and floor may lack. */
export function deltaFor(state: ReplicatedState, vector: VectorLookup, floor: Uid = NO_UID): Delta {
  // Cache the last lookup: most entries have the same origin, the leader.
  let lastOrigin: Uid | undefined
  let peerSeq: number | undefined
  const lacks = (origin: Uid, seq: number): boolean => {
    if (origin !== lastOrigin) peerSeq = vector.get(origin)
    lastOrigin = origin
    if (peerSeq !== undefined) return seq > peerSeq
    // If the peer pruned the origin, it has all of that origin's changes.
    return origin > floor || state.currentMember(origin) !== undefined
  }
  const committed = state.committed.unknownTo(lacks)
  const stamps = state.vector.above(ADMISSION_SEQ).filter(([origin, seq]) => lacks(origin, seq))
  // Fast path: most neighbours lack nothing. Compare floors too, since pruned origins are not in the
  // vector.
  const isUpToDate = stamps.length === 0 && floor >= state.floor
  // A joiner admitted behind a partition may become known only after the member that admitted it was
  // pruned. The vector cannot show that gap, so always send such entries.
  const isAdmittedByPruned = ({ status, origin }: MemberEntry) =>
    status === 'joining' && origin <= floor && !vector.has(origin)
  const isLacked = (e: MemberEntry) => isAdmittedByPruned(e) || (!isUpToDate && lacks(e.origin, e.seq))
  const entries = {
    members: isUpToDate && floor === NO_UID ? [] : state.members.values().filter(isLacked),
    rows: [...state.rows.values()].filter((e) => lacks(e.observer, e.seq)),
    presences: isUpToDate ? [] : state.presences.values().filter((e) => lacks(e.uid, e.seq)),
    metadata: [...state.metadata.values()].filter((e) => lacks(e.uid, e.seq)),
    broadcasts: [...state.broadcasts.values()].filter((e) => lacks(e.uid, e.seq)),
    vector: stamps,
  }
  return deltaOf(entries, { settled: committed }, state.clusterIdentity())
}

/** Returns the full state, for a joiner. */
export function wholeState(state: ReplicatedState): Delta {
  return deltaFor(state, new Map())
}

/** Omits the stamps that the receiver takes from the entries. After a partition they are half of a delta. */
export function withoutCarriedStamps(delta: Delta): Delta {
  if (delta.vector.length === 0) return delta
  const stamps = new Map(delta.vector)
  const omit = (origin: Uid, seq: number) => stamps.get(origin) === seq && stamps.delete(origin)
  for (const { observer, seq } of delta.rows) omit(observer, seq)
  for (const { uid, seq } of [...delta.presences, ...delta.metadata, ...delta.broadcasts]) omit(uid, seq)
  return deltaOf({ ...delta, vector: [...stamps] }, delta, delta)
}
