/**
 * Builds entries and deltas with a fixed property order. An optimisation: V8 gives an object built by
 * spreading and adding a field its own hidden class, which slows down all code that reads many of them.
 */
import type { Uid } from '../../base/address.js'
import type { Handled } from './handled.js'
import type { Delta, MemberEntry } from './model.js'

type Writable<T> = { -readonly [Key in keyof T]: T[Key] }

export const EMPTY_DELTA: Delta = {
  members: [],
  rows: [],
  presences: [],
  metadata: [],
  broadcasts: [],
  vector: [],
}

type Unstamped = Handled<
  Omit<MemberEntry, 'origin' | 'seq'>,
  | 'uid'
  | 'nodeId'
  | 'address'
  | 'roles'
  | 'appVersion'
  | 'site'
  | 'hasDisk'
  | 'unknownLabels'
  | 'knowsQuorumSteps'
  | 'status'
  | 'upNumber'
  | 'cause'
  | 'downReason'
>

export function stamped(entry: Unstamped, origin: Uid, seq: number): MemberEntry {
  const { uid, nodeId, address, roles, appVersion, status, upNumber, cause, downReason } = entry
  const copy: Writable<MemberEntry> = {
    uid,
    nodeId,
    address,
    roles,
    appVersion,
    status,
    upNumber,
    cause,
    downReason,
    origin,
    seq,
  }
  if (entry.knowsQuorumSteps) copy.knowsQuorumSteps = true
  if (entry.hasDisk !== undefined) copy.hasDisk = entry.hasDisk
  if (entry.site !== undefined) copy.site = entry.site
  if (entry.unknownLabels !== undefined) copy.unknownLabels = entry.unknownLabels
  return copy
}

type CopiedDelta = Handled<
  Delta,
  | 'members'
  | 'rows'
  | 'presences'
  | 'metadata'
  | 'broadcasts'
  | 'vector'
  | 'settled'
  | 'settledTo'
  | 'lineage'
  | 'yieldsTo'
  | 'yieldsBy'
>

/**
 * Combines the entries of the first argument, the committed members of the second and the cluster identity of
 * the third.
 */
export function deltaOf(
  { members, rows, presences, metadata, broadcasts, vector }: CopiedDelta,
  { settled, settledTo }: Pick<Delta, 'settled' | 'settledTo'>,
  { lineage, yieldsTo, yieldsBy }: Pick<Delta, 'lineage' | 'yieldsTo' | 'yieldsBy'>,
): Delta {
  const delta: Writable<Delta> = {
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

/**
 * Whether the delta holds only suspicions, as most do during a failure. Callers use it to take a fast path.
 */
export function hasOnlyRows({ members, presences, metadata, broadcasts, vector, settled }: Delta): boolean {
  const others = members.length + presences.length + metadata.length + broadcasts.length + vector.length
  return others === 0 && settled === undefined
}
