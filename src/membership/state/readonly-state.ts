/** The replicated state without its mutators, for components that only read it. */

import type { Uid } from '../../base/address.js'
import type { SlotMap } from '../collections/slot-map.js'
import type { Digest, MemberEntry, MetadataEntry, PresenceEntry, RowsEntry } from '../model/model.js'
import type { ChangeLog } from './change-log.js'
import type { CommittedMembers } from './committed-members.js'
import type { ReplicatedState } from './replicated-state.js'
import type { VectorLookup } from './version-vector.js'

type ReadonlySlotMap<T extends object> = Pick<SlotMap<T>, 'size' | 'get' | 'has' | 'at' | 'values' | 'keys'>

/** Listed explicitly, so that a new method of the state is hidden until it is known to be a query. */
type Queries =
  | 'self'
  | 'floor'
  | 'largeFromMembers'
  | 'lineage'
  | 'yieldsTo'
  | 'yieldsBy'
  | 'ownPresence'
  | 'rowCount'
  | 'currentMember'
  | 'answeredBy'
  | 'tombstones'
  | 'isForgotten'
  | 'version'
  | Extract<keyof ReplicatedState, `${string}Version`>

export interface ReadonlyState extends Readonly<Pick<ReplicatedState, Queries>> {
  readonly members: ReadonlySlotMap<MemberEntry>
  readonly presences: ReadonlySlotMap<PresenceEntry>
  readonly rows: ReadonlyMap<Uid, RowsEntry>
  readonly metadata: ReadonlyMap<Uid, MetadataEntry>
  readonly vector: VectorLookup
  readonly digest: Digest
  readonly log: Pick<ChangeLog, 'end' | 'urgentEnd'>
  readonly committed: Pick<CommittedMembers, 'size' | 'has'>
  readonly newest: Readonly<Omit<ReplicatedState['newest'], 'note' | 'noteRows' | 'noteRollCall'>>
  readonly suspicionCounts: {
    readonly bySuspect: ReadonlyMap<Uid, number>
  }
}
